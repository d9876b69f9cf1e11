"""Talks: scripted presentations of a live or simulated cluster. The shipped talks are the TOML files in this folder.

Terms:
- *Step*: commands, the event at which to stop, and a caption. The lab is frozen between steps.
- *Part*: consecutive steps that start from a newly reset cluster.
- *Value*: a name or number from the run, such as `{leader}`, for use in captions, commands and conditions.
- *Take*: the period in which a step ran.
- *Scene*: what the audience sees of a take.

Invariant: a caption is shown only if all of its step's expectations hold, whether live, recorded or simulated.
"""
