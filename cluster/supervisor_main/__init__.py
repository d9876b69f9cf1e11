"""The supervisor's entry point. It runs a built-in lab (`cluster.supervisor`) or a user's (`cluster.external.lab`)."""
