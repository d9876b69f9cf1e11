"""The election-storm writer against a fake store that responds, rejects or times out."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

from cluster.core.errors import OutcomeUnknown
from scenarios.backends.etcd.interface import KeyValue, Refused
from scenarios.incidents.election.election_storm.kvwriter import Writer
from scenarios.kit.history import History
from scenarios.records import Records


class FakeStore:
    """A fake store that raises the exceptions in `errors` in order. None means success."""

    def __init__(self, *errors: Exception | None) -> None:
        self.errors = list(errors)
        self.calls: list[tuple[str, ...]] = []

    async def put(self, key: str, value: str) -> int:
        self.calls.append(("put", key, value))
        self._fail()
        return 7

    async def get(self, key: str) -> KeyValue | None:
        self.calls.append(("get", key))
        self._fail()
        return KeyValue(key, "seen", 1, 1, 1)

    def _fail(self) -> None:
        error = self.errors.pop(0)
        if error is not None:
            raise error


OPERATIONS = [
    {"writer": "w1", "f": "put", "key": "a", "value": "w1-1"},
    {"writer": "w2", "f": "put", "key": "a", "value": "w2-1"},
    {"writer": "w1", "f": "get", "key": "a"},
    {"writer": "w1", "f": "put", "key": "b", "value": "w1-3"},
    {"writer": "w1", "f": "put", "key": "b", "value": "w1-4"},
    {"writer": "w1", "f": "get", "key": "b"},
]


async def test_every_outcome_has_its_record(tmp_path: Path) -> None:
    store = FakeStore(None, None, OutcomeUnknown("no answer"), Refused("nobody serves"), Refused("nobody serves"))
    events = []
    process: Any = SimpleNamespace(
        name="w1",
        args={"operations": OPERATIONS, "every_ms": 0.0},
        trace=events.append,
        key_prefix="run:",
        history=History("w1", tmp_path / "history" / "w1.jsonl"),
    )
    await Writer(process, store).run()  # type: ignore[arg-type]
    assert events == ["writer.first_ack"]
    assert store.calls == [
        ("put", "run:a", "w1-1"),
        ("get", "run:a"),
        ("put", "run:b", "w1-3"),
        ("put", "run:b", "w1-4"),
        ("get", "run:b"),
    ]
    recorded = [
        (line["index"], line["type"], line["f"], line["value"].get("value")) for line in Records(tmp_path).history("w1")
    ]
    assert recorded == [
        (1, "invoke", "put", "w1-1"),
        (1, "ok", "put", "w1-1"),
        (2, "invoke", "get", None),
        (2, "ok", "get", "seen"),
        (3, "invoke", "put", "w1-3"),
        (3, "info", "put", None),
        (4, "invoke", "put", "w1-4"),
        (4, "fail", "put", "w1-4"),
        (5, "invoke", "get", None),
        (5, "fail", "get", None),
    ]
