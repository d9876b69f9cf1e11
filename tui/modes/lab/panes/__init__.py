"""The lab's panes, as pure functions: `rows(view, ui, width, height) -> list[Row]`.

Invariants, which hold for the panes of every mode:
- The rows depend only on the view and the UI state: no clock, randomness, memory or Textual.
- There are at most `height` rows, none wider than `width` cells. A pane that needs more room shows less and says so.
- The supervisor's ground truth and the nodes' beliefs are shown side by side, and never mixed.
"""
