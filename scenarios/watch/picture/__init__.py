"""Builds an incident's picture from its records, as `scenarios.spec.picture` declares it.

How a step gets onto the screen, with a second charge as the example:

1. The payment service writes `charged` to its ledger. `records` keeps that line, because a rule has it as its source.
2. `rules` applies the rules to all kept records in time order. This one matches the rule for a repeated charge, and
   becomes an `Event` of its order. When the run is over, `verdict` adds any harm that the rules missed.
3. `builder` chooses the order to follow, adds the faults of that time (`faults`), and returns a `Sequence`.
4. `tui.widgets.sequence` draws it, or `tui.widgets.sequence_pair` if both runs must share a small screen.

`default` supplies the rules of an incident that declares none. `figure` fills in the rows above a chart or a diagram.

Invariants:
- Every step is a record, a fault or a violation, except a lease's expiry, which follows from its record and its length.
- A picture depends only on the records, the verdict and the settings, never on which variant the run is.
"""
