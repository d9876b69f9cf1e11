"""Draws Raft logs one above the other, from a plain description (`description`) that needs no lab.

                 1–56     57       58       59–117   118
    ★ n4 LEADER  t1 ×56 ✓ term 2 ✓ term 2 ✓ t2 ×59 ✓ y=2
                           committed up to 117 ↑
    ● n1         t1 ×56 ✓ x=3    ✗ y=9    ✗ will be overwritten
                          ↑ the logs diverge here

A *column* is a range of indexes. It is *folded* if it has more than one. A *cell* is one log's part of a column.
"""
