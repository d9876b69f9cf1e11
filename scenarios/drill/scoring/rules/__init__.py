"""The versions of the scoring rules. A drill is always scored by the version that its log names.

`v1` is self-contained. `stopgaps` and `communication` belong to `v3`, which shares the other modules with `v2`.
"""
