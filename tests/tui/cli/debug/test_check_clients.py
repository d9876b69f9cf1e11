"""`faultline check` with one history file per client."""

import json
from pathlib import Path

import pytest

from tui.cli import run

pytestmark = pytest.mark.exhaustive


def record(process: str, kind: str, f: str, value: int | None, time: int) -> str:
    return json.dumps({"process": process, "type": kind, "f": f, "value": value, "time": time}) + "\n"


def test_per_client_files_must_be_combined(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    writer = (
        record("a", "invoke", "write", 1, 10)
        + record("a", "ok", "write", 1, 20)
        + record("a", "invoke", "write", 2, 50)
    )
    reader = "".join(
        record("b", kind, "read", seen, at)
        for kind, seen, at in (("invoke", None, 30), ("ok", 1, 40), ("invoke", None, 60))
    )
    reader += record("b", "ok", "read", 2, 70)
    paths = {name: str(tmp_path / name) for name in ("writer", "reader", "both", "turned")}
    for name, history in (
        ("writer", writer),
        ("reader", reader),
        ("both", writer + reader),
        ("turned", reader + writer),
    ):
        Path(paths[name]).write_text(history)
    assert run(["check", paths["both"], paths["turned"]]) == 0
    capsys.readouterr()
    assert run(["check", paths["writer"], paths["reader"]]) == 1
    said = " ".join(capsys.readouterr().out.split())
    assert "`cat FILE… | faultline check -`" in said
