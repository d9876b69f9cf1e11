"""On-call drills: a trainee is paged for an incident in a running service, and is scored on the response.

The service runs its workload repeatedly, and each run is a *batch*. A typical drill:

1. Batches 1 and 2 are healthy *baseline* batches.
2. The incident starts with batch 3. This and all later batches are *affected*. An alert pages the trainee.
3. The trainee diagnoses the root cause, *pins* log lines as evidence, and changes settings to mitigate the incident.
4. Batches 6 and 7 are *clean*: they have no violations and serve enough requests. The service has recovered.

Other terms:
- *Unmitigated* batch: an affected batch that ran without any of the trainee's changes.
- *Release*: a setting change that the drill makes itself, to simulate a deployment by another team.
- *Detail*: the answer to a question that only the logs can settle, such as "w1" for "Which worker was paused?".
- *Target time*: the time within which the trainee should complete a response, such as acknowledging the page.

`model` has the plan, the actions and the log. `engine` runs the drill, `trainee` and `prompt` show it to the trainee,
`scoring` grades it, `saved` stores it and `report` explains it. `lab` is the drill on a Raft cluster, `servers` the one
on real servers, and `launch` builds any of them.

Saved drills keep the words of earlier faultline versions. Where a stored word differs from the name in the code, it
appears only in a constant (such as `actions.Verb`) or in `msgspec.field(name=...)`.
"""
