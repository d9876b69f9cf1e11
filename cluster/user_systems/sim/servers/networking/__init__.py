"""The simulated TCP and UDP between servers. Start with `network`."""
