"""The parts of the supervisor that run a server file. They extend those for message nodes, in `own`.

A *server file* is a TOML file that describes real servers, such as etcd, for a lab to run. *Message nodes* are
user-supplied programs that exchange Maelstrom messages over standard input and output.
"""
