"""Runs a server file in virtual time: `faultline sim etcd.toml`.

Each server, adapter, setup step and probe command runs in the native runtime. The probes and the built-in clients are
those of `faultline own`, on an event loop with a virtual clock.

A *host* owns sockets: it is one such program with its children, or the code on the event loop. A *machine* is what a
fault names: a server's node, `CLIENT`, or `OBSERVER`, which no fault can name.
"""
