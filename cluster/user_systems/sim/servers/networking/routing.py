"""`Routes`: decides which machine an address means.

As under `faultline own`, all machines have the same addresses, and a port tells them apart. A port that the server file
does not declare belongs to the caller's own machine, or else to the machine that last bound it.

As under Docker Compose, a server's name also resolves, to an address that only its machine has. If `cache` and `queue`
both listen on 127.0.0.1:6379, then cache:6379 reaches the first, and so does a probe of `cache` at 127.0.0.1:6379.
"""

from collections import defaultdict
from collections.abc import Callable, Mapping
from typing import NamedTuple

from cluster.commands.targets import CLIENT, without_port
from cluster.text.phrases import join_words
from cluster.user_systems.sim.servers.networking.addresses import (
    EPHEMERAL_PORTS,
    Address,
    find_source,
    host_of,
    is_unix_socket,
    list_bindings,
    list_named_bindings,
    port_of,
    with_port,
)
from cluster.user_systems.sim.servers.networking.wires import OBSERVER


class Aliases(NamedTuple):
    """The further addresses of a run. Older repros have none.

    Attributes:
        hosts: The address that only one machine has, by machine.
        ports: The declared port for which each `proxy_port` stands.
    """

    hosts: Mapping[str, int] = {}
    ports: Mapping[int, int] = {}


class Route(NamedTuple):
    """The way to a destination.

    Attributes:
        target: The name that faults have for it, such as "n1.peer".
        destination: Its address, as the receiver sees it.
        bindings: The addresses of the sockets that could receive there, the most specific first.
    """

    target: str
    destination: Address
    bindings: tuple[Address, ...]


class _Guess(NamedTuple):
    """A call that reached a machine only because that was the last to bind the port."""

    caller: str
    probed: str
    reached: str


class Routes:
    """`ports` has the name of each declared port. `is_bound` takes a machine, an address, and True for TCP."""

    def __init__(
        self, ports: Mapping[int, str], aliases: Aliases, is_bound: Callable[[tuple[str, Address, bool]], bool]
    ) -> None:
        self._ports = ports
        self._aliases = aliases
        self._is_bound = is_bound
        self._machines = {host: machine for machine, host in aliases.hosts.items()}
        self._owners = defaultdict[tuple[Address, bool], list[str]](list)  # the last to bind it comes last
        self._guesses: dict[tuple[Address, bool], _Guess] = {}
        self._probed_ports: dict[int, list[str]] = {}  # those that several machines have bound, with these machines
        self._proxy_callers: dict[tuple[int, int], int] = {}  # the `proxy_port` of a port, and of a UDP caller's port

    def record_binding(self, machine: str, address: Address, *, is_tcp: bool) -> None:
        owners = self._owners[address, is_tcp]
        if machine in owners:
            owners.remove(machine)
        owners.append(machine)

    def find(self, caller: str, destination: Address, *, is_tcp: bool, probed: str = "") -> Route:
        """Return the route of a call. If it is a probe's, `probed` is its server."""
        named = self._machines.get(host_of(destination), "")
        destination = self._skip_proxy(caller, named, destination, is_tcp)
        bindings = list_named_bindings(destination) if named else list_bindings(destination)
        declared = self._ports.get(port_of(destination), "")
        if declared and named in ("", without_port(declared)):
            return Route(declared, destination, bindings)
        machine = named or self._choose_machine(caller, probed, destination, is_tcp)
        return Route(f"{machine}.*" if is_tcp else machine, destination, bindings)

    def _skip_proxy(self, caller: str, named: str, destination: Address, is_tcp: bool) -> Address:
        port = self._aliases.ports.get(port_of(destination))
        if port is None or is_unix_socket(destination):
            return destination
        if named:
            is_proxy = named == without_port(self._ports[port])
        else:
            is_proxy = not self._has_socket(caller, destination, is_tcp)
        return with_port(destination, port) if is_proxy else destination

    def _has_socket(self, machine: str, destination: Address, is_tcp: bool) -> bool:
        return any(self._is_bound((machine, address, is_tcp)) for address in list_bindings(destination))

    def _choose_machine(self, caller: str, probed: str, destination: Address, is_tcp: bool) -> str:
        if self._has_socket(caller, destination, is_tcp):
            return caller
        owners = self._list_owners(destination, is_tcp)
        if not owners:
            return caller
        if probed in owners and self._aliases.hosts:
            if len(set(owners)) > 1:
                self._probed_ports[port_of(destination)] = owners
            return probed
        # Different machines get the same ephemeral port in turn, and every UDP caller binds one.
        if not is_unix_socket(destination) and (is_tcp or port_of(destination) not in EPHEMERAL_PORTS):
            guess = _Guess(caller, probed, owners[0])
            if not probed or (destination, is_tcp) not in self._guesses:  # a program's call matters more
                self._guesses[destination, is_tcp] = guess
        return owners[0]

    def _list_owners(self, destination: Address, is_tcp: bool) -> list[str]:
        """Return the machines that have ever received at `destination`. The one that does now comes first."""
        owners: list[str] = []
        for address in list_bindings(destination):
            owners += reversed(self._owners.get((address, is_tcp), ()))
        return owners

    def find_udp_source(self, sender: str, local: Address, dialed: Address, route: Route) -> Address:
        """Return the address from which a datagram seems to come. A caller accepts a response only from `dialed`."""
        port = port_of(local)
        if dialed != route.destination:
            self._proxy_callers[port_of(route.destination), port] = port_of(dialed)
        source = find_source(local, dialed)
        if host_of(dialed) in self._machines and sender in self._aliases.hosts:
            source = self._aliases.hosts[sender] << 16
        return with_port(source, self._proxy_callers.get((port, port_of(dialed)), port))

    def describe_probed_port(self, names: Mapping[str, str]) -> str:
        """Return a note about a port at which several servers have each been probed, or ""."""
        for port, owners in self._probed_ports.items():
            sharers = [name for machine, name in names.items() if machine in owners]
            if len(sharers) > 1:
                return (
                    f"{join_words(sharers)} share port {port}, which works only in simulation; "
                    f"programs must tell them apart by name, as in {sharers[0]}:{port}"
                )
        return ""

    def describe_shared_port(self, names: Mapping[str, str], *, is_starting: bool = False) -> str:
        """Return why a call may have reached the wrong server, or "". `names` has the servers and the setup steps."""
        for (destination, is_tcp), guess in self._guesses.items():
            port = port_of(destination)
            owners = self._list_owners(destination, is_tcp)
            sharers = [name for machine, name in names.items() if machine in owners]
            if guess.probed and (is_starting or guess.probed in owners):
                name = names[guess.probed]
                return (
                    f"a probe of {name} reached {names.get(guess.reached, guess.reached)}, which had opened port "
                    f"{port} first; use a probe with a `command` that connects to {name}:{port}"
                )
            if len(sharers) > 1 and not guess.probed:
                caller = {CLIENT: "the workload", OBSERVER: "a check", **names}.get(guess.caller, guess.caller)
                return (
                    f"{join_words(sharers)} share port {port}, so {caller} reached whichever opened it last; "
                    f"connect by name, as in {sharers[0]}:{port}, or give each its own port"
                )
        return ""
