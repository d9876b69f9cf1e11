"""The mode-independent part of the dashboard: the `Mode` interface, store, key dispatch, footer, prompts and help."""
