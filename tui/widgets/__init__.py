"""Building blocks shared by all modes: row panes, drawing primitives, themes and shared panes.

A *span* is a (text, style name) pair, and a *row* is one screen line of spans. A *pane* is a box on a screen, such as
NODES, whose rows a pure function computes. Widths are in terminal *cells*, and heights in lines.
"""
