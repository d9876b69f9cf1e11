"""A document server and its editors in one process, over real sockets."""

import asyncio
import json
import random
from pathlib import Path
from typing import Any, cast

import msgspec
import pytest

from scenarios.incidents.convergence.ot_divergence import docserver, editor
from scenarios.incidents.convergence.ot_divergence.operation_log import Submission
from scenarios.incidents.convergence.ot_divergence.play import workload
from scenarios.kit.history import History
from scenarios.kit.process import Process
from scenarios.kit.rpc import RpcClient
from tests.scenarios.fake_process import FakeProcess, Over
from tests.scenarios.run_dirs import write_lines
from tests.scenarios.synthetic_runs import judged, run_dir

WORDS = workload(random.Random(1))
ARGS = {"workload": WORDS, "begins_ms": 0, "every_ms": 0}
EDITORS = {"alice": "bob", "bob": "", "carol": ""}  # editor -> the editor that saves before it


class ProcessStub(FakeProcess):
    """A process stub that writes run records. `fixes_on_conflict` enables transformation at the first conflict."""

    fixes_on_conflict = False

    def __init__(self, root: Path, name: str, tasks: asyncio.TaskGroup, toggles: dict[str, str]) -> None:
        super().__init__(root, {**ARGS, "saves_after": EDITORS.get(name, "")}, tasks, toggles)
        self.name = name
        self.history = History(name, root / "history" / f"{name}.jsonl")
        self.ledger_path = root / "ledger" / f"{name}.jsonl"

    def record_for_picture(self, event: str, **fields: Any) -> None:
        pass

    def trace(self, event: str, **fields: Any) -> None:
        super().trace(event, **fields)
        if (
            self.fixes_on_conflict
            and event == "text.shown"
            and any(name == "text.heard" and values["pending"] for name, values in self.traced)
        ):
            self.settings["client_buffer"] = "on"  # shared by all editors

    async def wait_for_start(self) -> None:
        pass

    async def serve_forever(self) -> None:
        pass


async def run_editors(root: Path, variant: str = "canonical", **changed: str) -> Path:
    """Run all editors until they have saved. Return a run directory without faults."""
    run_dir(root, "ot-divergence", variant, changed, WORDS)
    toggles = json.loads((root / "params.json").read_bytes())["toggles"]
    names = [name for name in EDITORS if name != "carol" or toggles["edits"] == "one_word"]
    with pytest.RaisesGroup(Over):
        async with asyncio.TaskGroup() as tasks, asyncio.timeout(30):
            processes = {name: ProcessStub(root, name, tasks, toggles) for name in ("docs", *names)}
            await docserver.main(cast(Process, processes["docs"]))
            async with asyncio.TaskGroup() as editors:
                for name in names:
                    editors.create_task(editor.main(cast(Process, processes[name])))
            raise Over
    for name, process in processes.items():
        write_lines(
            root / "trace" / f"{name}.jsonl",
            [{"mono_ns": 2**62, "event": event, **fields} for event, fields in process.traced],
        )
    write_lines(root / "phases.jsonl", [{"mono_ns": 2**62, "phase": "ending", "done": True}])
    return root


def read_saves(root: Path) -> list[dict[str, Any]]:
    lines = [json.loads(line) for line in (root / "ledger" / "docs.jsonl").read_text().splitlines()]
    return [line for line in lines if line["kind"] in ("saved", "refused")]


@pytest.mark.parametrize(
    "changed",
    [{}, {"wait_ack": "on"}, {"edits": "one_place"}, {"edits": "one_word"}, {"topology": "p2p", "save": "last_wins"}],
    ids=["", "confirmed first", "at one place", "around one word", "without a server"],
)
async def test_editors_converge_and_save(tmp_path: Path, changed: dict[str, str]) -> None:
    saves = read_saves(await run_editors(tmp_path, **changed))
    assert {line["kind"] for line in saves} == {"saved"}
    assert len({line["text"] for line in saves}) == 1
    outcome = judged(tmp_path)
    assert (outcome.metrics["texts"], outcome.violations.count) == (1, 0), outcome
    assert outcome.verdict == "VACUOUS"  # no latency was injected


async def test_enabling_transformation_reloads_the_document_without_loss(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Both first edits are based on the first revision, so one editor receives the other's before its own ack."""
    monkeypatch.setattr(ProcessStub, "fixes_on_conflict", True)
    saves = read_saves(await run_editors(tmp_path, "broken"))
    assert len({line["text"] for line in saves}) == 1
    assert judged(tmp_path).violations.count == 0
    traces = "".join((tmp_path / "trace" / f"{name}.jsonl").read_text() for name in ("alice", "bob"))
    assert "text.loaded" in traces


async def test_restarted_editor_types_only_the_missing_words(tmp_path: Path) -> None:
    run_dir(tmp_path, "ot-divergence", "canonical", {}, WORDS)
    toggles = json.loads((tmp_path / "params.json").read_bytes())["toggles"]
    with pytest.RaisesGroup(Over):
        async with asyncio.TaskGroup() as tasks, asyncio.timeout(30):
            await docserver.main(cast(Process, ProcessStub(tmp_path, "docs", tasks, toggles)))
            docs = RpcClient(str(tmp_path / "docs.sock"))
            first = Submission("alice", 1, 0, ("LOG OF ",), 2)  # sent before the restart
            await docs.call_until_answered("submit", submission=msgspec.to_builtins(first))
            async with asyncio.TaskGroup() as editors:
                for name in ("alice", "bob"):
                    editors.create_task(editor.main(cast(Process, ProcessStub(tmp_path, name, tasks, toggles))))
            raise Over
    assert {line["text"][:21] for line in read_saves(tmp_path)} == {"LOG OF SUNDAY EVENING"}
