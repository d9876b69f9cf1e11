"""The story of a failure: a headline, and the few events that could have caused it, in time order.

How a line gets onto the screen, with "1.6 s  n0 loses power" as the example:

1. The run emits `FaultBegan` and `CrashObserved`, and `records` keeps them with the history.
2. `proofs` describes the operations or states that violate a check: the *proof*. `processes` does so for exits,
   and the package `applications` for an application's check, with what else can explain such a check.
3. `context` replays the events, and makes a line of each fault and restart. `roles` does so for roles and states.
4. `suspects` rates each fault against the proof. This one destroyed data of n0 after n0 had acknowledged the write.
5. `selection` chooses the best-rated faults, and `role_choice` the roles. `builder` orders their lines, `fault_lines`
   marks the causes that reruns have found, and `remarks` counts what is left out. `milestones` adds the rare states
   that the accused server has logged.
6. `layout` formats the `FailureStory` (see `model`) for the terminal and `why violation`. The page and the debugger
   draw it themselves, and `cluster.debugger.user_systems.steps` finds the debugger's step for each line.

`cluster.telemetry.run_story` is different: it lists every action of a run with its effects, while the run continues.

Invariants:
- Every line comes from a record of the run. Only a rerun (see `diagnosis`) marks a line as a cause.
- A plausible fault is shown or counted, and no fault that follows the violation is either.
- Times are lab times since the lab opened, wherever the story is shown.
"""
