"""Finds what a server drill has left changed, by comparing listings from before and after it. Commands play no part.

- A *listing* is a script that prints one line for each *item* of the servers' state: `NAME`, `VALUE` and `HIDDEN`,
  separated by tabs. The hidden part is compared, and never shown or saved.
- The item `table cards, column id` is a *part* of `table cards`, and `tls/ca.key` is a part of `tls/`.
- A *lister* is a bash function that a listing can call, such as `list_postgres`. `listers.sh` defines them.
"""
