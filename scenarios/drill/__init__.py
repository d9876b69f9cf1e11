"""On-call drills: a service processes batches of work, and an incident affects every batch until the trainee fixes it.

`plan` defines the batches and the candidate root causes, `actions` parses the trainee's commands, `session` runs the
drill, `scoring` grades it and `debrief` explains it. A baseline batch runs before the incident starts; an affected
batch (`struck`) runs after.
"""
