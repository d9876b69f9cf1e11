"""The supervisor's entry point, for a built-in lab (`cluster.lab.supervisor`) or a user's (`cluster.systems.live`)."""
