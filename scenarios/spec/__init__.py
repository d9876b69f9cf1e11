"""The incident spec (`incident.toml`): its schema and validation, with one module per table. Start with `model`.

A struct field has the name of its TOML key, unless it declares another name for the key.

A function named `*_errors` yields validation errors. Its `key` parameter is the path of the table or key being
validated, such as `fault[0]`, and each error starts with that path.
"""
