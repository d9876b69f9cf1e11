"""A simulated node's storage: which changes are durable, and what a crash or a power loss leaves. Start at `model`."""
