"""On-call drills: a service processes batches of work, and an incident affects every batch until the trainee fixes it.

A batch is one run of the service's workload. Baseline batches run before the incident starts, and affected batches
after it. The trainee acknowledges the page, diagnoses the root cause, applies mitigations and resolves the incident.

`plan` defines the batches and the candidate root causes, `actions` parses the trainee's commands, `session` runs the
drill, `scoring` grades it and `debrief` explains it.

Saved drills keep the words of earlier releases. Where a stored word differs from the name in the code, it appears only
in a constant (such as `actions.Verb`) or in `msgspec.field(name=...)`.
"""
