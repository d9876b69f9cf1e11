"""The *story* of a run: each action, such as a fault or its repair, with the effects that it had.

An *entry* is one action and its effects. An effect joins an entry only if the ground truth links the two. Otherwise it
*stands alone*, in an entry without an action. A violation always does, because only a rerun can establish its cause.
The messages of real servers are opaque, so their effects are only known to follow a fault that could explain them.

An *obstacle* is what one fault did to the cluster: the processes that it stopped, or the links that it blocked.

- `model`: the types. `ClusterView.story` holds the story so far.
- `causes`: finds the action that explains an effect.
- `builder`: applies an event to the story.
- `wording`: describes actions and effects.
"""
