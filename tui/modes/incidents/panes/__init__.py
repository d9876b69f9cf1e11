"""The panes of the incident screens: the catalog, the incident details and the runs.

A *lane* is one line of a timeline, in which time runs from left to right.

A run's table, counters and charts are defined by the [view] section of the incident spec (see `scenarios.spec.view`).
In `drawings`, `run_panel` arranges them, and `run_table` draws the table. The modules `editor_texts`, `node_grid`,
`ring`, `servers`, `strips` and `tiles` draw the same table as a diagram instead.
"""
