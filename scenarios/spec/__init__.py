"""The incident spec (`incident.toml`): its schema and validation, with one module per table. Start with `model`.

A struct field has the name of its TOML key, unless it declares another name for the key.
"""
