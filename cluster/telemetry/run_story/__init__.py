"""The *story* of a run, which the EVENTS pane shows: each action, such as a fault or its repair, with its effects.

A line gets onto the screen in these steps. Suppose that the leader n1 is partitioned, and n2 is elected 153 ms later.

1. n2 sends a `RoleReported` event. `fold` applies it to the view, and passes it to `builder`.
2. `builder` turns the event into an effect, and asks `causes` which action explains it.
3. `causes` finds that the partition cost n1 its quorum, so the effect joins the partition's entry.
4. `ClusterView.story` now holds that entry, in the types of `model`. It has no sentences yet.
5. `wording` describes the action and the effect, and the pane (`tui/modes/lab/panes/story.py`) draws them:

       00:02 partition n1 | rest
        └ +153 ms ★ n2 becomes leader of term 2

This story covers a whole run as it happens, whereas `cluster.failure_story` afterwards selects the few
events that show one failed check.

An *entry* is one action and its effects. An effect joins an entry only if the ground truth links the two. Otherwise it
*stands alone*, in an entry without an action. A violation always does, because only a rerun can establish its cause.
The messages of real servers are opaque, so their effects are only known to follow a fault that could explain them.

An *obstacle* is what one fault did to the cluster: the processes that it stopped, or the links that it blocked.
"""
