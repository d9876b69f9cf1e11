"""Watches and controls an incident run from another process: the protocol, both of its ends, and the client's view.

Terms:
- *Update*: a message from the run to a client (`RunUpdate`). Most updates carry records.
- *Snapshot*: what the dashboard shows of a run (`RunView`), including a table, counters and curves.
- *Counter*: a single value for the whole run. A *curve* is a value over time.
- *Rating*: whether a table cell or a counter is bad, neutral or good.
"""
