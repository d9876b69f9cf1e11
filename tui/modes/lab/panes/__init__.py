"""The lab's panes, as pure functions: `rows(view, ui, width, height) -> list[Row]`.

Invariants, which hold for the panes of every mode:
- The rows depend only on the view and the UI state: a pane uses no clock, randomness, stored state or Textual API.
- There are at most `height` rows, none wider than `width` cells. A pane indicates when it omits content.
- The actual state of the cluster, as the supervisor knows it, is shown separately from the state that nodes report.
"""
