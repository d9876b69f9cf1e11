"""The supervisor's entry point, for a built-in lab (`lab.supervisor`) or a user's (`user_systems.live`)."""
