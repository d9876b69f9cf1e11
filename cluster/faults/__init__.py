"""Active faults: the table that tracks each fault's owner and deadline, and the fault plan that nodes apply.

The *fault plan* is the versioned combination of all active link, clock and disk faults.
`cluster/scripts/fault_lifecycle.py` begins and ends the faults in every runtime.

A new fault that drops, copies or delays messages needs two files. These steps add `spike T 10%`, which delays that
share of the messages by 700 ms. `tests/e2e/test_fault_recipe.py` applies them as written, and runs the result.

1. In `cluster/commands/verbs/network.py`, append to `VERBS`:

       Verb(
           verb="spike",
           read=_parse_random_link_fault,
           usage="spike T 10% · spike A>B 10%",
           group="network",
           lasts=True,
           words=(ANY_TARGET,),
           help="Delay this percentage of messages by 700 ms.",
           undo="stop delaying messages",
           example="spike all 10%",
           labs=EVERY_LAB,
           random_in=EVERY_LAB,
           message_effect="delay",
           fault=FaultDisplay("^", "^", "latency spike"),
       ),

2. In `cluster/faults/plan.py`, append to `LinkFault` a probability that is named after the verb. It must be the last
   field, because recordings decode fields by position:

       spike: float = 0.0

3. In `cluster/faults/plan.py`, append to `MESSAGE_RULES`:

       "spike": lambda delays_us, fault, rng: tuple(each + 700 * MS for each in delays_us),

Parsing, help, completion, the legend, `--faults` and the error in a lab that `labs` omits derive from these. The fault
may count as effective once its rule has run, so test that the rule changes something. Between servers, a rule applies
to UDP and TCP. TCP turns a drop into a delay and discards copies, so servers reject a fault whose `message_effect` is
"copy". Default sweeps of users' systems use only the faults with `default_in`, and `own --nemesis` has its own list.

Then regenerate the manual's tables and the golden screens, as CONTRIBUTING.md describes, and update the tests that list
the faults, such as `tests/tui/modes/lab/test_fault_menus.py`. `random_in` adds the fault to `--faults all`, and so
changes those seeds' runs, but no saved repro. `all` is the built-in simulator's default, on which many tests depend.

Other faults need more:

- Further arguments: subclass `RandomLinkFault` beside the verb, with its own `canonical` and parser, and append fields
  of exactly the same names to `LinkFault`, where the rule reads them. They must default to zero there, because the
  larger of two overlapping values applies. If the last argument is a time, set `ends_with_time`, or it is read as the
  fault's duration. Use every argument in `example`: `tests/cluster/commands/test_verbs.py` checks that `canonical`
  keeps them. If the fault is random, either make these arguments optional or generate them in
  `cluster/sim/faults/schedule.py` and `cluster/user_systems/sim/plan.py`.
- A change to a message's body: follow `corrupt` in `cluster/user_systems/maelstrom/network.py`.
- A clock or disk fault: add its command to `Fault` in `cluster/commands/model.py`, its field to `NodeFault`, and its
  case to `cluster/faults/fault_table.py`. Apply it wherever `skew_us` or `disk_delay_us` is read, and declare only
  those runtimes in `labs` and `simulated_in`.
- A fault in an incident's spec: describe it in `scenarios/spec/fault_types.py`, and apply it in `scenarios/faults/`.
"""

from cluster.faults.plan import FaultPlan, NodeFault

__all__ = ["FaultPlan", "NodeFault"]
