"""TCP and UDP under faults, without any process. The timeouts are those of tcp(7)."""

import errno
import json

import pytest
from msgspec.structs import replace

from cluster.core.types import MS, SECOND
from cluster.faults.plan import LinkFault
from cluster.server_file.model import Server, ServerFile
from cluster.sim.rng import SeededRng
from cluster.user_systems.sim.servers.loop import VirtualClock, VirtualLoop
from cluster.user_systems.sim.servers.networking.addresses import encode_address
from cluster.user_systems.sim.servers.networking.network import Binding, Network
from cluster.user_systems.sim.servers.networking.tcp import WINDOW_BYTES, Endpoint, Timeouts
from cluster.user_systems.sim.servers.networking.wires import PacketLog, Wires
from tests.cluster.user_systems.sim.servers.rig import OPTIONS

SERVER = encode_address("127.0.0.1", 80)
CALLER = encode_address("127.0.0.1", 40_000)


class Socket:
    def __init__(self):
        self.events = []
        self.chunks = []

    def __call__(self, kind, *numbers, data=None):
        if data is not None:
            self.chunks.append(data)
        else:
            self.events.append(errno.errorcode[numbers[0]] if kind == b"error" else kind.decode())


class Pair:
    """n1 calls n2."""

    def __init__(self, seed=0):
        self.loop = VirtualLoop(VirtualClock())
        servers = tuple(Server(node=node, name=node, group="", command=()) for node in ("n1", "n2"))
        file = ServerFile(path="", servers=servers)
        options = replace(OPTIONS, servers=file, latency_us=5 * MS, latency_distribution="exponential")
        self.log = PacketLog(file.nodes)
        self.network = Network(Wires(self.loop, seed, options, self.log), {80: "n2.peer"})
        self.network.bind(Binding("n2", SERVER, Socket(), self._accept))

    def _accept(self, links, _local, _remote):
        self.server_end = Endpoint(self.network.wires, links, self.server)
        return self.server_end

    def connect(self, machine="n1"):
        self.caller, self.server = Socket(), Socket()
        self.caller_end = self.network.connect(machine, CALLER, SERVER, self.caller)
        self.wait(1)
        return self

    def set_fault(self, *, off=(), **fault):
        links = [LinkFault("n1", "n2", fault_id=1, **fault), LinkFault("n2", "n1", fault_id=1, **fault)]
        self.network.set_faults(links if fault else (), set(off))

    def wait(self, seconds):
        end_us = self.loop.clock.lab_us + round(seconds * SECOND)
        while self.loop.next_due_us <= end_us:
            self.loop.clock.lab_us = max(self.loop.clock.lab_us, self.loop.next_due_us)
            self.loop.advance()
        self.loop.clock.lab_us = end_us


FAULTS = [{}, {"cut": True}, {"loss": 0.5}, {"reorder": 1.0, "duplicate": 1.0}, {"bytes_per_s": 50}]
FAULTS += [{"delay_us": SECOND, "jitter_us": SECOND}]


@pytest.mark.parametrize("seed", range(10))
def test_stream_arrives_whole_and_in_order_after_any_faults(seed):
    pair = Pair(seed).connect()
    rng = SeededRng(seed)
    sent = [b"%d" % number for number in range(100)]
    for chunk in sent:
        pair.set_fault(**rng.choice(FAULTS))
        pair.caller_end.write(chunk)
        pair.wait(rng.choice((0, 0.001, 0.3)))
    pair.caller_end.close()
    pair.set_fault()
    pair.wait(30)
    assert (pair.server.chunks, pair.server.events) == (sent, ["end"])


@pytest.mark.parametrize("fault", [{"cut": True}, {"off": ["n2"]}])
@pytest.mark.parametrize(("seconds", "result"), [(120, "connected"), (130, "ETIMEDOUT")])
def test_connect_hangs_until_the_fault_ends_or_it_times_out(fault, seconds, result):
    pair = Pair()
    pair.set_fault(**fault)
    pair.connect().wait(100)
    assert pair.caller.events == []
    pair.wait(seconds - 100)
    pair.set_fault()
    pair.wait(1)
    assert pair.caller.events == [result]


def test_reject_resets_open_connections_and_refuses_new_ones():
    pair = Pair().connect()
    pair.set_fault(cut=True, reject=True)
    assert (pair.caller.events, pair.server.events) == (["connected", "ECONNRESET"], ["ECONNRESET"])
    assert pair.connect().caller.events == ["ECONNREFUSED"]


def test_power_loss_is_silent_until_the_rebooted_machine_resets():
    pair = Pair().connect()
    pair.set_fault(off=["n2"])
    pair.server_end.close()  # as the fleet does when it kills the program
    pair.caller_end.write(b"x")
    pair.wait(60)
    assert pair.caller.events == ["connected"]
    pair.set_fault()
    pair.wait(1)
    assert (pair.caller.events, pair.server.chunks) == (["connected", "ECONNRESET"], [])


@pytest.mark.parametrize("fault", [{"cut": True}, {"loss": 1.0}])
def test_power_loss_discards_what_only_a_retransmission_would_deliver(fault):
    pair = Pair().connect()
    pair.set_fault(**fault)
    pair.caller_end.write(b"x")
    pair.wait(1)
    pair.set_fault(**fault, off=["n1"])
    pair.set_fault()
    pair.wait(10)
    assert (pair.server.chunks, pair.server.events) == ([], [])


def test_sender_with_a_full_window_learns_that_its_receiver_is_gone():
    pair = Pair().connect()
    pair.caller_end.write(bytes(WINDOW_BYTES))
    pair.wait(200)
    assert pair.caller.events == ["connected"]
    pair.server_end.close()
    pair.wait(1)
    assert pair.caller.events == ["connected", "end", "ECONNRESET"]


def test_connect_ends_if_the_listener_loses_power_before_its_response_arrives():
    pair = Pair()
    pair.set_fault(delay_us=800 * MS)
    pair.connect().set_fault(off=["n2"])
    pair.set_fault()
    pair.wait(1)
    assert pair.caller.events == ["ECONNREFUSED"]


def test_ephemeral_port_moves_to_another_machine():
    pair = Pair()
    old, new = Binding("n1", CALLER, Socket()), Binding("n2", CALLER, Socket())
    pair.network.bind(old)
    pair.network.unbind(old)
    pair.network.bind(new)
    pair.network.send_datagram(Binding("n1", CALLER + 1, Socket()), CALLER, b"x")
    pair.wait(1)
    assert new.receiver.chunks == [b"x"]


def test_keepalive_gives_up_after_the_idle_time_and_all_probes():
    pair = Pair().connect()
    pair.caller_end.timeouts = Timeouts(idle_us=10 * SECOND, interval_us=2 * SECOND, probes_max=3)
    pair.wait(100)
    pair.server_end.write(b"x")
    pair.wait(0.5)
    pair.set_fault(cut=True)
    pair.wait(15)
    assert pair.caller.events == ["connected"]
    pair.wait(1)
    assert (pair.caller.events, pair.server.events) == (["connected", "ETIMEDOUT"], [])


def test_keepalive_finds_a_rebooted_peer():
    pair = Pair().connect()
    pair.caller_end.timeouts = Timeouts(idle_us=10 * SECOND, interval_us=SECOND, probes_max=3)
    pair.set_fault(off=["n2"])
    pair.set_fault()
    pair.wait(10)
    assert pair.caller.events == ["connected", "ECONNRESET"]


def test_user_timeout_ends_a_connection_without_a_gap_or_a_clean_end():
    pair = Pair().connect()
    pair.caller_end.timeouts = Timeouts(user_us=3 * SECOND)
    pair.set_fault(cut=True)
    pair.caller_end.write(b"lost")
    pair.wait(4)
    pair.set_fault()
    pair.caller_end.write(b"after the gap")
    pair.caller_end.close()
    pair.server_end.write(b"x")
    pair.wait(1)
    assert pair.caller.events == ["connected", "ETIMEDOUT"]
    assert (pair.server.chunks, pair.server.events) == ([], ["ECONNRESET"])


def test_truncate_once_cuts_one_connection_short():
    pair = Pair()
    pair.set_fault(bytes_max=3, once=True)
    for expected in ([b"abc"], [b"abcdef"]):
        pair.connect().caller_end.write(b"abcdef")
        pair.wait(1)
        assert pair.server.chunks == expected


def send_datagrams(**fault):
    pair = Pair()
    receiver = Socket()
    pair.network.bind(Binding("n2", SERVER, receiver))
    pair.set_fault(**fault)
    for number in range(100):
        pair.network.send_datagram(Binding("n1", CALLER, Socket()), SERVER, bytes([number]))
    pair.set_fault()
    pair.wait(1)
    return [chunk[0] for chunk in receiver.chunks]


def test_datagrams_are_reordered_lost_and_duplicated():
    assert send_datagrams() != sorted(send_datagrams()) == list(range(100))
    assert 25 < len(send_datagrams(loss=0.5)) < 75
    assert len(send_datagrams(duplicate=1.0)) == 200
    assert send_datagrams(cut=True) == []


@pytest.mark.parametrize(
    ("fault", "reasons"),
    [
        ({"loss": 0.5}, {"loss"}),
        ({"loss": 1.0, "bytes_per_s": 50}, {"loss"}),
        ({"loss": 0.5, "bytes_per_s": 50}, {"loss", "throttle"}),
        ({"bytes_per_s": 50}, {"throttle"}),
        ({"cut": True}, {"partition"}),
    ],
)
def test_lost_datagram_is_logged_with_its_reason(fault, reasons):
    pair = Pair()
    pair.set_fault(**fault)
    for _ in range(100):
        pair.network.send_datagram(Binding("n1", CALLER, Socket()), SERVER, bytes(60_000))
    assert {record.reason for record in pair.log.take(0).records} == reasons


def exchange(data, machine="n1", seed=0):
    pair = Pair(seed).connect(machine)
    for _ in range(40):
        pair.caller_end.write(data)
        pair.server_end.write(data)
        pair.wait(0.001)
    pair.wait(1)
    return pair


def test_writes_between_servers_are_split_at_seeded_segment_boundaries():
    data = bytes(range(250)) * 12
    pair = exchange(data)
    assert b"".join(pair.server.chunks) == b"".join(pair.caller.chunks) == data * 40
    assert set(map(len, pair.server.chunks + pair.caller.chunks)) == {3000, 1448, 2896, 1552, 104}
    assert exchange(data).server.chunks == pair.server.chunks != exchange(data, seed=1).server.chunks
    for body in (json.loads(record.body) for record in pair.log.take(0).records):
        assert body.get("piece_of") == (3000 if body["bytes"] < 3000 else None)
    assert pair.network.wires.describe_recent_split("n2") == ""


@pytest.mark.parametrize(("machine", "size"), [("n1", 1448), ("n2", 9000), ("client", 9000), ("observer", 9000)])
def test_other_writes_stay_whole(machine, size):
    pair = exchange(bytes(size), machine)
    assert pair.server.chunks == pair.caller.chunks == [bytes(size)] * 40
