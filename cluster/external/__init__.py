"""Everything for the systems that users bring to `faultline own`.

*Message nodes* are programs that exchange Maelstrom messages over standard input and output. *Servers* are real
servers, such as etcd, which a *server file* describes. The *router* is the process that carries the traffic of either
kind, injects the network faults and runs the workload.
"""
