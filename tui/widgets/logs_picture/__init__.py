"""Draws Raft logs one above the other, from a plain description (`description`) that needs no lab.

                 1–56     57       58       59–117   118
    ★ n4 LEADER  term 1 ✓ term 2 ✓ term 2 ✓ term 2 ✓ y=2
                               committed up to 117 ↑
    ● n1         term 1 ✓ x=3    ✗ y=9    ✗ ← will be overwritten
                          ↑ the logs diverge at 57

A *column* is a range of indexes. It is *folded* if it has more than one. A *cell* is one log's part of a column.
"""
