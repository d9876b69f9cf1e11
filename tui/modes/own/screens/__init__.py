"""The screens for user-supplied nodes."""
