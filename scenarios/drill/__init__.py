"""On-call drills: a service processes batches of work, and an incident affects every batch until the trainee fixes it.

`plan` defines the batches and the candidate root causes, `actions` parses the trainee's commands, `session` runs the
drill, `scoring` grades it and `debrief` explains it. A baseline batch runs before the incident starts; an affected
batch runs after.

Saved drills and specs store some fields under older names: `struck` means affected, `deed` an action, `harm` customer
impact, `cure` a fix, `toggle` a setting, `untouched` unmitigated, and `par` a target time. The stored verbs `take`,
`set` and `over` are the commands `ack`, `mitigate` and `resolve`.
"""
