"""What every simulated run has, whatever its target: phases, operations, commands and an outcome.

`messages` and `servers` each subclass `phases.Run`, and implement the interfaces in `parts`.
"""
