"""The algorithms that decide whether the history of one key is linearizable, and that explain a violation."""
