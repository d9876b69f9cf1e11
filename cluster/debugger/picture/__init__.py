"""Turns a trace into the frames of a moving picture. `tui.modes.picture` draws them.

Terms:
- *Focus*: what a picture is about: Raft, one rumor, the suspicion of one node, or a user's messages.
- *Detailed* picture: a picture of Raft that also shows the client, the entries' contents, snapshots and voters.
- *Clip*: a range of steps, each with a *screen time*: the second of the animation in which it is shown.
- *Flight*: a message's journey on screen.
- *Note*: a line of text about an important event in a clip.
- *Frame*: the nodes, flights and notes at one screen time.

Invariant: a frame contains only what the trace recorded, and a clip never changes the order of the steps.
"""
