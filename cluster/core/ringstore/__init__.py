"""A leaderless replicated store modelled on Dynamo and Cassandra.

Any node can coordinate a request, a token ring determines the replicas of each key, and conflicts are resolved per
column by last-write-wins. Start with `machine`, which dispatches to the read and write coordinators, hinted handoff
(`hints`), anti-entropy (`repair`) and ring changes (`topology`).
"""
