"""The panes of the incident screens: the catalog, the incident details and the runs.

A pane is a pure function that returns rows of (text, style) spans. Widths are in terminal cells, heights in lines.
"""
