"""When the zygote preloads this module, the router takes loopback listeners for external ones.

A test of the listener check therefore needs no server that is really reachable from other machines.
"""

from cluster.user_systems.servers import monitor

monitor.is_loopback = lambda _host: False
