"""Incident 9: after a full shutdown, the cluster cannot start because its only seed node is still down."""
