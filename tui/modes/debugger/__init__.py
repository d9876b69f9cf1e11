"""The debugger mode: the message timeline of a simulated, recorded or live run.

In the sequence diagram, each node has a vertical *lifeline*. A *fold* is one row that stands for many repetitive
messages, such as heartbeats.
"""
