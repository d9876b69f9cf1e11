"""The incident spec (`incident.toml`), with one module per table. Start with `model`, and then `parser`.

Terms:
- *Source*: a selection of records, such as `ledger/payd:charged` (see `sources`).
- *Backend*: a group of servers of one kind that the incident depends on: `kv` consists of `kv1`, `kv2` and so on.
- *Link*: the network path from one process or server to another.
- *Failpoint*: a named place in a process's code, where it can inject a fault itself. Each pass through it is a *hit*.

A struct field declares its TOML key with `name=` if the two differ. The JSON form of a spec has other names for
some keys (see `json_names`).

A function named `*_errors` yields validation errors. Its `key` parameter is the path of the table or key being
validated, such as `fault[0]`, and each error starts with that path.
"""
