"""`Network`: finds the socket behind an address, opens connections to it, and carries datagrams."""

import errno
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import NamedTuple

from cluster.commands.targets import without_port
from cluster.faults.plan import LinkFault
from cluster.user_systems.proxy.links import Link
from cluster.user_systems.sim.servers.networking.addresses import EPHEMERAL_PORTS, Address, is_unix_socket, port_of
from cluster.user_systems.sim.servers.networking.routing import Aliases, Route, Routes
from cluster.user_systems.sim.servers.networking.tcp import Endpoint, Receiver
from cluster.user_systems.sim.servers.networking.wires import OBSERVER, Wires
from cluster.user_systems.sim.servers.verdicts.reconnects import ReconnectWatch

_TIMEOUT_CHECK_S = 0.25  # keepalive times are whole seconds
_NO_ALIASES = Aliases()


class Binding(NamedTuple):
    """A listener, which has `accept`, or a UDP socket. `accept` takes the links, and the local and remote address."""

    machine: str
    address: Address
    receiver: Receiver
    accept: Callable[[tuple[Link, Link], Address, Address], Endpoint] | None = None
    remote: Address = 0  # the only sender that a connected UDP socket accepts


class Network:
    """The sockets of one run. `ports` has the name of each declared port, such as "n1.peer"."""

    def __init__(self, wires: Wires, ports: Mapping[int, str], aliases: Aliases = _NO_ALIASES) -> None:
        self.wires = wires
        self._ports = ports
        self._bindings = defaultdict[tuple[str, Address, bool], list[Binding]](list)  # True for TCP
        self.routes = Routes(ports, aliases, self._bindings.__contains__)
        self.reconnects = ReconnectWatch()
        self._endpoints: list[Endpoint] = []
        self.on_connect: Callable[[Endpoint], None] = lambda _: None  # for the calling end of each connection
        self._check_timeouts()

    def bind(self, binding: Binding) -> None:
        is_tcp = binding.accept is not None
        self._bindings[binding.machine, binding.address, is_tcp].append(binding)
        self.routes.record_binding(binding.machine, binding.address, is_tcp=is_tcp)

    def unbind(self, binding: Binding) -> None:
        key = (binding.machine, binding.address, binding.accept is not None)
        self._bindings[key].remove(binding)
        if not self._bindings[key] and port_of(binding.address) in EPHEMERAL_PORTS:  # another machine can get it next
            del self._bindings[key]

    def list_ports(self, machine: str, protocol: str = "tcp") -> set[int]:
        """Return the ports on which a machine listens."""
        return {
            port_of(address)
            for (owner, address, is_tcp), bindings in self._bindings.items()
            if owner == machine and is_tcp == (protocol == "tcp") and bindings and not is_unix_socket(address)
        }

    def _find_binding(self, link: Link, source: Address, route: Route, *, is_tcp: bool) -> Binding | None:
        for address in route.bindings:
            bindings = self._bindings.get((link.counters.target, address, is_tcp), ())
            for remote in (source, 0):
                if matches := [binding for binding in bindings if binding.remote == remote]:
                    return matches[source % len(matches)]  # there are several with SO_REUSEPORT
        return None

    def connect(
        self, machine: str, source: Address, destination: Address, receiver: Receiver, probed: str = ""
    ) -> Endpoint:
        """Open a connection. If it is a probe's, `probed` is its server."""
        route = self.routes.find(machine, destination, is_tcp=True, probed=probed if machine == OBSERVER else "")
        links = self.wires.links.get_both(machine, route.target)
        endpoint = Endpoint(self.wires, links, receiver)
        self._endpoints.append(endpoint)
        self.on_connect(endpoint)
        target = links[0].counters.target
        self.reconnects.record_attempt(machine, target, self.wires.loop.clock.lab_us)
        on_refusal = partial(self.reconnects.record_refusal, machine, target)
        endpoint.connect(partial(self._accept, links, source, route), on_refusal)
        return endpoint

    def _accept(self, links: tuple[Link, Link], source: Address, route: Route) -> Endpoint | None:
        listener = self._find_binding(links[0], source, route, is_tcp=True)
        if listener is None or listener.accept is None:
            return None
        self._endpoints.append(listener.accept(links[::-1], route.destination, source))
        return self._endpoints[-1]

    def send_datagram(self, sender: Binding, destination: Address, data: bytes) -> None:
        route = self.routes.find(sender.machine, destination, is_tcp=False)
        source = self.routes.find_udp_source(sender.machine, sender.address, destination, route)
        # A link has one named port. That is the sender's, if it responds to a port without a name.
        port = self._ports.get(port_of(sender.address)) if route.target == without_port(route.target) else None
        link = self.wires.links.get(port or sender.machine, route.target)
        loop = self.wires.loop
        now_us = loop.clock.lab_us
        delays_us = self.wires.delay_datagram(link, data)
        for delay_us in delays_us:
            loop.schedule(now_us + delay_us, self._deliver_datagram, link, sender, source, route, data, now_us)

    def _deliver_datagram(
        self, link: Link, sender: Binding, source: Address, route: Route, data: bytes, sent_us: int
    ) -> None:
        if self.wires.is_blocked(link):
            self.wires.record(link, "udp", data, sent_us)
            return
        if binding := self._find_binding(link, source, route, is_tcp=False):
            binding.receiver(b"datagram", source, data=data)
        else:
            sender.receiver(b"error", errno.ECONNREFUSED)
        self.wires.record(link, "udp", data, sent_us, "" if binding else "closed")

    def set_faults(self, faults: Iterable[LinkFault], powered_off: set[str]) -> None:
        self.wires.links.set_faults(faults)
        self.wires.powered_off = powered_off
        for endpoint in self._endpoints:
            endpoint.apply_faults()
            if endpoint.machine in powered_off:
                endpoint.lose_power()

    def _check_timeouts(self) -> None:
        """Send keepalives, and give up on unreachable peers."""
        self.wires.loop.call_later(_TIMEOUT_CHECK_S, self._check_timeouts)
        self._endpoints = [endpoint for endpoint in self._endpoints if not endpoint.is_finished]
        for endpoint in self._endpoints:
            endpoint.check_timeouts()
