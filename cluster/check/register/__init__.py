"""The algorithms that decide whether the history of one key is linearizable, and that explain a violation.

Terms:
- *Configuration*: one way to linearize the history so far: the register's value, and the pending operations that have
  already taken effect.
- *Excerpt*: a short part of a key's history, in which the key may start with any value.
- *Observer*: an operation that observes a value.
"""
