"""The incident spec (`incident.toml`), with one module per table. Start with `model`, and then `parser`.

A struct field declares its TOML key with `name=` if the two differ. Some of those keys also have a newer spelling,
which the manual uses and `aliases` converts: the table `toggle` is usually written `setting`.

A function named `*_errors` yields validation errors. Its `key` parameter is the path of the table or key being
validated, such as `fault[0]`, and each error starts with that path.
"""
