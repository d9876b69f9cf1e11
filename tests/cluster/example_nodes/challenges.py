"""The 14 Gossip Glomers challenges (https://fly.io/dist-sys/), each with a solution and a bug to plant in it."""

import shutil
from pathlib import Path
from typing import NamedTuple

from tui.cli.own.examples import copy_examples

SOLUTIONS = Path(__file__).parent / "solutions"


class Bug(NamedTuple):
    """A replacement in the solution's source, and the check that must fail because of it."""

    old: str
    new: str
    check: str


class Challenge(NamedTuple):
    options: str  # of `maelstrom test`, except for --bin
    solution: str
    bug: Bug


_EFFICIENT_BROADCAST = "-w broadcast --node-count 25 --time-limit 20 --rate 100 --latency 100"
_KAFKA = "-w kafka --node-count {} --concurrency 2n --time-limit 20 --rate 1000"
_TXN = (
    "-w txn-rw-register --node-count {} --concurrency 2n --time-limit 20 --rate 1000"
    " --consistency-models {} --availability total"
)

CHALLENGES = {
    "1-echo": Challenge(
        "-w echo --node-count 1 --time-limit 10",
        "echo.py",
        Bug('request["body"]["echo"]', '"hello"', "echo"),
    ),
    "2-unique-ids": Challenge(
        "-w unique-ids --time-limit 30 --rate 1000 --node-count 3 --availability total --nemesis partition",
        "unique_ids.py",
        Bug("{node.id}-{started_ns}-", "", "unique-ids"),
    ),
    "3a-single-node-broadcast": Challenge(
        "-w broadcast --node-count 1 --time-limit 20 --rate 10",
        "gossip.py",
        Bug("messages=sorted(values)", "messages=sorted(filter(None, values))", "broadcast"),  # drops the value 0
    ),
    "3b-multi-node-broadcast": Challenge(
        "-w broadcast --node-count 5 --time-limit 20 --rate 10",
        "gossip.py",
        Bug(
            'spread(set(request["body"]["values"]), request["src"])',
            'values.update(request["body"]["values"])',
            "broadcast",
        ),
    ),
    "3c-fault-tolerant-broadcast": Challenge(
        "-w broadcast --node-count 5 --time-limit 20 --rate 10 --nemesis partition",
        "gossip.py",
        Bug("node.every(RETRY_INTERVAL_S, retry)", "pass", "broadcast"),
    ),
    "3d-efficient-broadcast": Challenge(
        _EFFICIENT_BROADCAST,
        "hub_broadcast.py",
        Bug('"values": batch', '"values": batch[:1]', "broadcast"),
    ),
    "3e-efficient-broadcast": Challenge(
        _EFFICIENT_BROADCAST,
        "hub_broadcast.py",
        Bug("values = set()", "values = {-1}", "broadcast"),
    ),
    "4-grow-only-counter": Challenge(
        "-w g-counter --node-count 3 --rate 100 --time-limit 20 --nemesis partition",
        "counter.py",
        Bug('if response["type"] == "error":', "if False:", "g-counter"),
    ),
    "5a-single-node-kafka": Challenge(
        _KAFKA.format(1),
        "primary_kafka.py",
        Bug("[first:]", "[first + 1 :]", "kafka"),
    ),
    "5b-multi-node-kafka": Challenge(
        _KAFKA.format(2),
        "lin_kv_kafka.py",
        Bug('if response["type"] == "error":', "if False:", "kafka"),
    ),
    "5c-efficient-kafka": Challenge(
        _KAFKA.format(2),
        "primary_kafka.py",
        Bug("min([node.id, *node.peers])", "node.id", "kafka"),
    ),
    "6a-single-node-transactions": Challenge(
        _TXN.format(1, "read-uncommitted"),
        "available_txn.py",
        # Reads return a string, which no transaction wrote.
        Bug("writes[key] = value", "writes[key] = str(value)", "txn-rw-register"),
    ),
    "6b-read-uncommitted-transactions": Challenge(
        _TXN.format(2, "read-uncommitted") + " --nemesis partition",
        "available_txn.py",
        # Waiting for the peer makes the node unavailable during a partition.
        Bug(
            "node.reply(request, txn=results)",
            'node.request(node.peers[0], {"type": "replicate", "versions": list(versions.items())},'
            " lambda _: node.reply(request, txn=results))",
            "availability",
        ),
    ),
    "6c-read-committed-transactions": Challenge(
        _TXN.format(2, "read-committed") + " --nemesis partition",
        "available_txn.py",
        # Committing the first write of a key instead of the last one exposes an intermediate value (G1b).
        Bug(
            "for key, value in writes.items()}",
            'for f, key, value in reversed(results) if f == "w"}',
            "txn-rw-register",
        ),
    ),
}


def install_node(directory: Path, name: str, bug: Bug | None = None) -> str:
    """Copy an example or a solution to `directory` with the node library, plant `bug`, and return its path."""
    copy_examples(directory)
    program = directory / name
    if not program.exists():
        shutil.copyfile(SOLUTIONS / name, program)
        program.chmod(0o700)
    if bug is not None:
        source = program.read_text()
        assert source.count(bug.old) == 1, f"{name} must contain {bug.old!r} exactly once"
        program.write_text(source.replace(bug.old, bug.new))
    return str(program)
