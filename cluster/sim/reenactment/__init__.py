"""Re-enacts a live run of the built-in cluster in the simulator, so that the debugger can ask "what if".

Replaying the commands is not enough, because chance decides who wins an election. Suppose that an operator pauses the
leader n1, and n3 takes over:

1. `live_run` puts the lab's events on one clock, and `live_commands` finds `pause n1 for 2s` in them.
   `live_places` adds changes of distances and nodes' settings, and `live_service` finds what its clients experienced.
2. `window` chooses the part of the run to simulate, and `start` finds the cluster's state at its beginning.
3. `election_cues` notes when n3 timed out, and when its votes arrived. `gossip_cues` does the same for gossip.
4. The simulator runs the commands (`scripting.steered_script`). Its timers (`machines.steered_host`) and its network
   (`machines.steered_link`) follow those *cues*.
5. `fidelity` compares the result with the live run. `search` tries several seeds, and keeps the closest.

The result is an ordinary `Setup`, which holds the `reenactment_plan`. `script` saves only the commands.

Invariants:
- Only chance is steered: timer values, delays, gossip peers, and which messages a loss fault hits. The protocols decide
  everything else.
- Steering ends where a branch begins. Otherwise the live winner would also win every "what if".
"""
