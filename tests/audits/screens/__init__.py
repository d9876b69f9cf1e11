"""The audit of the dashboard's screens.

A *statement* is a phrase on a screen that a *rule* recognizes. `reading` renders the panes, `rules` has each screen's
patterns, the `*_claims` modules judge them, and `truth` records what the simulator really did.
"""
