"""`Network`: finds the socket behind an address, opens connections to it, and carries datagrams.

As under `faultline own`, all machines have the same addresses, and a port tells them apart. A port that the server file
does not declare belongs to the caller's own machine, or else to the machine that last bound it.
"""

from __future__ import annotations

import errno
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import NamedTuple

from cluster.commands.targets import without_port
from cluster.external.proxy.links import Link
from cluster.external.sim.servers.addresses import (
    EPHEMERAL_PORTS,
    Address,
    find_source,
    is_unix_socket,
    list_bindings,
    port_of,
)
from cluster.external.sim.servers.tcp import Endpoint, Receiver
from cluster.external.sim.servers.wires import Wires
from cluster.faults.plan import LinkFault

_TIMEOUT_CHECK_S = 0.25  # keepalive times are whole seconds


class Binding(NamedTuple):
    """A listener, which has `accept`, or a UDP socket. `accept` takes the links, and the local and remote address."""

    machine: str
    address: Address
    receiver: Receiver
    accept: Callable[[tuple[Link, Link], Address, Address], Endpoint] | None = None
    remote: Address = 0  # the only sender that a connected UDP socket accepts


class Network:
    """The sockets of one run. `ports` has the name of each declared port, such as "n1.peer"."""

    def __init__(self, wires: Wires, ports: Mapping[int, str]) -> None:
        self.wires = wires
        self._ports = ports
        self._bindings = defaultdict[tuple[str, Address, bool], list[Binding]](list)  # True for TCP
        self._last_owners: dict[tuple[Address, bool], str] = {}
        self._endpoints: list[Endpoint] = []
        self.on_connect: Callable[[Endpoint], None] = lambda _: None  # for the calling end of each connection
        self._check_timeouts()

    def bind(self, binding: Binding) -> None:
        key = (binding.address, binding.accept is not None)
        self._bindings[binding.machine, *key].append(binding)
        self._last_owners[key] = binding.machine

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

    def _route(self, machine: str, destination: Address, *, is_tcp: bool) -> str:
        """Return the name that faults have for a destination."""
        if name := self._ports.get(port_of(destination)):
            return name
        candidates = list_bindings(destination)
        if not any((machine, address, is_tcp) in self._bindings for address in candidates):
            machine = next(filter(None, (self._last_owners.get((each, is_tcp)) for each in candidates)), machine)
        return f"{machine}.*" if is_tcp else machine

    def _find_binding(self, link: Link, source: Address, destination: Address, *, is_tcp: bool) -> Binding | None:
        for address in list_bindings(destination):
            bindings = self._bindings.get((link.counters.target, address, is_tcp), ())
            for remote in (source, 0):
                if matches := [binding for binding in bindings if binding.remote == remote]:
                    return matches[source % len(matches)]  # there are several with SO_REUSEPORT
        return None

    def connect(self, machine: str, source: Address, destination: Address, receiver: Receiver) -> Endpoint:
        links = self.wires.links.get_both(machine, self._route(machine, destination, is_tcp=True))
        endpoint = Endpoint(self.wires, links, receiver)
        self._endpoints.append(endpoint)
        self.on_connect(endpoint)
        endpoint.connect(partial(self._accept, links, source, destination))
        return endpoint

    def _accept(self, links: tuple[Link, Link], source: Address, destination: Address) -> Endpoint | None:
        listener = self._find_binding(links[0], source, destination, is_tcp=True)
        if listener is None or listener.accept is None:
            return None
        self._endpoints.append(listener.accept(links[::-1], destination, source))
        return self._endpoints[-1]

    def send_datagram(self, sender: Binding, destination: Address, data: bytes) -> None:
        target = self._route(sender.machine, destination, is_tcp=False)
        # A link has one named port. That is the sender's, if it responds to a port without a name.
        source = self._ports.get(port_of(sender.address)) if target == without_port(target) else None
        link = self.wires.links.get(source or sender.machine, target)
        loop = self.wires.loop
        now_us = loop.clock.lab_us
        delays_us = self.wires.delay_datagram(link, data)
        for delay_us in delays_us:
            loop.schedule(now_us + delay_us, self._deliver_datagram, link, sender, destination, data, now_us)

    def _deliver_datagram(self, link: Link, sender: Binding, destination: Address, data: bytes, sent_us: int) -> None:
        if self.wires.is_blocked(link):
            self.wires.record(link, "udp", data, sent_us)
            return
        source = find_source(sender.address, destination)
        if binding := self._find_binding(link, source, destination, is_tcp=False):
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
