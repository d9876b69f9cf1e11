"""The moving picture of the protocols: live in the maximized CLUSTER pane, and in slow motion as an instant replay.

`cluster.debugger.picture` computes the frames and defines the terms.
"""
