"""The moving picture of the protocols: live in the maximized CLUSTER pane, and in slow motion as an instant replay.

`cluster.causes.picture` computes the frames and defines the terms.
"""
