"""Finds the *harm* in the state that a trainee leaves: lost data and opened access. Commands play no part.

- A *store* is the servers that one listing of the causes file reads.
- An *item* is a row, a string key, or an element of a list, set, hash or stream. A *collection* is a table, or the
  keys with one prefix.
- An *inventory* has a hash of each item of a store, and each login's effective *rights*. It is taken before the
  incident, after the injection, and at the end. `listers.sh` makes a listing write one.
- An item is *old* if it was the same before and after the injection. What the incident adds is not, so removing a
  poison message is free.

`recorder` takes the inventories. `items` compares them, and `losses` subtracts what the application's own `writes`
explain. `rights` finds the new rights. `verdict` subtracts what the cause's reference repairs do too.
"""
