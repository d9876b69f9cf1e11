"""The panes of the incident screens: the catalog, the incident details and the runs.

A pane is a pure function that returns rows of (text, style) spans. Widths are in terminal cells, heights in lines.

A run's table, counters and charts are defined by the [view] section of the incident spec (see `scenarios.spec.view`).
`run_panel` arranges them, and `run_table` draws the table. The modules `editor_texts`, `node_grid`, `ring`, `servers`,
`strips` and `tiles` draw the same table as a diagram instead.
"""
