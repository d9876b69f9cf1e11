"""Runs the systems that users bring, in real time (`faultline own`) or in virtual time (`faultline sim` and `app`).

*Message nodes* are programs that exchange Maelstrom messages over standard input and output. *Servers* are real
servers, such as etcd, which a *server file* describes. Either kind is a *target*. An *adapter* is a user's program that
translates the workload's requests for one server. The *router* is the process that carries a target's traffic, injects
the network faults and runs the workload.
"""
