"""The versions of the scoring rules. A drill is always scored by the version that its log names.

`v1` is self-contained. All other modules implement parts of `v2`.
"""
