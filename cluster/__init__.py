"""Runs, breaks, checks and explains distributed systems. docs/internals/architecture.md maps the packages.

Terms:
- *Lab*: a running local cluster of real processes, with its workload.
- *Node*: one member of the cluster. Its *epoch* increases each time its process starts.
- *Supervisor*: the process that controls a lab.
- *Workload*: the operations that *workload clients* send to the nodes.
- *Fault*: an injected failure of a process, link, clock or disk. A *link* is one direction between two nodes.
- *Attached client*: a process, such as the dashboard, that receives a lab's events. An *operator* may also send
  commands, and an *observer* may not.
"""

# It installs the finder for the compiled modules of this package.
from cluster.runtime import native  # noqa: F401

__version__ = "0.12.0"
