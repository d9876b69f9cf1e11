"""The incident spec (`incident.toml`): its schema and validation, with one module per table."""
