"""`Host`: connects the sockets of one native program to the network, and keeps its input until its next turn.

The program's output consists of these packets. DATA is in base64.

    listen ID LOCAL 0    bind ID LOCAL REMOTE        connect ID LOCAL REMOTE    timeouts ID IDLE INTERVAL COUNT USER_MS
    data ID 0 DATA       datagram ID ADDRESS DATA    stdout 0 0 DATA
    window ID BYTES      end ID                      close ID                   abort ID
    signal PID NUMBER    /FILE PID 0 DATA            full ID                    room ID
"""

import itertools
from binascii import a2b_base64, b2a_base64
from collections.abc import Callable, Iterable
from functools import partial
from typing import Final

from cluster.core.types import MS, SECOND
from cluster.user_systems.proxy.links import Link
from cluster.user_systems.servers.probes import PROBED_NODE
from cluster.user_systems.sim.servers.networking.addresses import Address
from cluster.user_systems.sim.servers.networking.network import Binding, Network
from cluster.user_systems.sim.servers.networking.tcp import BacklogFull, Endpoint, Timeouts
from cluster.user_systems.sim.servers.networking.wires import OBSERVER

_DATAGRAM_BYTES_MAX: Final = 4 << 20  # for a paused program; its sockets' buffers would hold no more


class Host:
    """The sockets of one program.

    Attributes:
        inbox: The lines for the program's next turn.
        on_stdout: Receives what an adapter or a check writes.
        on_signal: Receives the process ID and the number of each signal that an action sends to its server.
        on_connect: Receives each connection that the program opens.
        process_files: The latest files that the program has sent of its /proc, by process ID and name.
    """

    def __init__(self, network: Network, machine: str) -> None:
        self._network = network
        self._machine = machine
        self._probed = PROBED_NODE.get()
        self._endpoints: dict[int, Endpoint] = {}
        self._bindings: dict[int, Binding] = {}
        self._full_listeners: set[int] = set()
        self._accepted_ids = itertools.count(2, 2)
        self._datagram_bytes = 0
        self.on_connect: Callable[[Endpoint], None] = lambda _: None
        self.inbox: list[bytes] = []
        self.on_stdout: Callable[[bytes], None] = lambda _: None
        self.on_signal: Callable[[int, int], None] = lambda *_: None
        self.process_files: dict[int, dict[str, bytes]] = {}

    def take_inbox(self) -> list[bytes]:
        lines, self.inbox = self.inbox, []
        self._datagram_bytes = 0
        return lines

    def _deliver(self, socket: int, kind: bytes, *numbers: int, data: bytes | None = None) -> None:
        line = b"!>%b %d" % (kind, socket)
        for number in numbers:
            line += b" %d" % number
        if data is not None:
            line += b" " + b2a_base64(data, newline=False)
        if kind == b"datagram":
            self._datagram_bytes += len(line)
            if self._datagram_bytes > _DATAGRAM_BYTES_MAX:
                return
        self.inbox.append(line)

    def _accept(self, listener: int, links: tuple[Link, Link], local: Address, remote: Address) -> Endpoint:
        # Probes always get in. They alone could fill the backlog of a port that is open only to show readiness.
        if listener in self._full_listeners and links[0].counters.target != OBSERVER:
            raise BacklogFull
        socket = next(self._accepted_ids)
        self._deliver(listener, b"accepted", socket, local, remote)
        self._endpoints[socket] = Endpoint(self._network.wires, links, partial(self._deliver, socket))
        return self._endpoints[socket]

    def send(self, packets: Iterable[bytes]) -> None:
        for packet in packets:
            kind, number, *words = packet.split(b" ")
            if kind == b"data":
                self._endpoints[int(number)].write(a2b_base64(words[1]))
            elif kind == b"timeouts":  # several for each connection, and `_control` is slower
                idle_s, interval_s, count, user_ms = map(int, words)
                timeouts = Timeouts(idle_s * SECOND, interval_s * SECOND, count, user_ms * MS)
                self._endpoints[int(number)].timeouts = timeouts
            elif kind == b"datagram":
                self._network.send_datagram(self._bindings[int(number)], int(words[0]), a2b_base64(words[1]))
            elif kind == b"stdout":
                self.on_stdout(a2b_base64(words[1]))
            elif kind == b"signal":
                self.on_signal(int(number), int(words[0]))
            elif kind.startswith(b"/"):
                self.process_files.setdefault(int(number), {})[kind[1:].decode()] = a2b_base64(words[1])
            else:
                self._control(kind, int(number), *map(int, words))

    def _control(self, kind: bytes, socket: int, *numbers: int) -> None:
        receiver = partial(self._deliver, socket)
        match kind, numbers:
            case b"listen" | b"bind", (address, remote):
                accept = partial(self._accept, socket) if kind == b"listen" else None
                self._bindings[socket] = Binding(self._machine, address, receiver, accept, remote)
                self._network.bind(self._bindings[socket])
            case b"connect", (local, remote):
                self._endpoints[socket] = self._network.connect(self._machine, local, remote, receiver, self._probed)
                self.on_connect(self._endpoints[socket])
            case b"window", (size_bytes,):
                self._endpoints[socket].widen_window(size_bytes)
            case b"full", ():
                self._full_listeners.add(socket)
            case b"room", ():
                self._full_listeners.remove(socket)
            case b"end", ():
                self._endpoints[socket].end()
            case _:
                self._close(socket, is_abrupt=kind == b"abort")

    def _close(self, socket: int, *, is_abrupt: bool) -> None:
        if socket in self._bindings:
            self._full_listeners.discard(socket)
            self._network.unbind(self._bindings.pop(socket))
        elif is_abrupt:
            self._endpoints.pop(socket).abort()
        else:
            self._endpoints.pop(socket).close()

    def close(self) -> None:
        """Close all sockets, as the kernel does when a program ends. Those with unread input are reset."""
        unread = {int(line.split(b" ", 2)[1]) for line in self.inbox if line.startswith(b"!>data")}
        for socket in (*self._bindings, *self._endpoints):
            self._close(socket, is_abrupt=socket in unread)
