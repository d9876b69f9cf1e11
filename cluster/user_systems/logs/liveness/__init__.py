"""Explains a failed test that violated no invariant, from its state lines alone.

`history` records the nodes' progress. At the end of the test, `elections` or `replication` looks for a *finding*: a
lack of progress that lasted too long to be a normal delay. `search` chooses between them, and `wording` has the text.

The lines show neither messages nor partitions, and tests disconnect nodes on purpose. A finding therefore names a part
of the code only if a disconnected node would have behaved differently. For example, a follower that lags and keeps
starting elections is probably disconnected, but one that lags and never starts an election is receiving heartbeats.
"""
