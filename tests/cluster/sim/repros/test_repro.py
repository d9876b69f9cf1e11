"""Encoding and validation of repro files, and the totals and interruption of seed sweeps."""

import codecs
import gzip
import json
from collections.abc import Callable, Iterator
from pathlib import Path

import msgspec
import pytest

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.sim.repros.repro import build_repro, decode_repro, encode_repro, replay
from cluster.sim.run import Outcome, run
from cluster.sim.setup import Setup, check_setup
from cluster.sim.sweep.engines import SEEDS_PER_CHUNK, Chunk, process_pool_engine, run_chunk
from cluster.sim.sweep.report import build_report
from cluster.sim.sweep.seeds import sweep
from cluster.telemetry.verdict import Verdict
from tui.cli import run as faultline
from tui.cli.debug.sim_repro import replay_repro
from tui.cli.lab.replay import open_playback

pytestmark = pytest.mark.exhaustive

FAILING = Setup(seed=0, injected_bugs=("apply_before_commit",), steps=2_000)
SMALL = Setup(seed=0, steps=800)


def test_repro_round_trips() -> None:
    repro = build_repro(run(FAILING))
    assert decode_repro(encode_repro(repro), "file") == repro


@pytest.mark.parametrize(
    "saved",
    [
        lambda text: codecs.BOM_UTF8 + text.encode(),
        lambda text: text.encode("utf-16"),
        lambda text: text.encode("utf-16-le"),
        lambda text: text.replace("\n", "\r\n").encode(),
        lambda text: text.replace("\n", "\r").encode(),
        lambda text: gzip.compress(text.encode()),
        lambda text: text.replace("faultline repro 15", "faultline\xa0repro 15 ").encode(),
    ],
)
def test_repro_tolerates_encodings_line_endings_and_gzip(
    saved: Callable[[str], bytes], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    repro = build_repro(run(FAILING))
    file = tmp_path / "repro.json"
    file.write_bytes(saved(encode_repro(repro).decode()))
    assert faultline(["sim", "--json", "--repro", str(file)]) == 1
    assert json.loads(capsys.readouterr().out)["same"] is True
    playback = open_playback(str(file))
    playback.recording.close()
    assert playback.damage_warning == ""


def test_syntax_error_reports_line_and_curly_quotes() -> None:
    text = encode_repro(build_repro(run(FAILING))).decode()
    with pytest.raises(UsageError, match=r"^f:2: .*not plain ASCII in this line: '“”'"):
        decode_repro(text.replace('"format"', "“format”").encode(), "f")


@pytest.mark.parametrize(
    ("change", "words"),
    [
        (b"", "not a faultline repro file"),
        (b"[]", "not a faultline repro file"),
        (b'{"format":\n"faul', ":2: not a faultline repro file: "),
        (b'{"format": "\x80"}', "not a faultline repro file"),
        (b'{"format": "x"}', "not a faultline repro file"),
    ],
)
def test_non_repro_file_is_rejected(change: bytes, words: str) -> None:
    with pytest.raises(UsageError, match=words):
        decode_repro(change, "file")


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"schedule": ("at 1 explode n1",)}, "explode"),
        ({"nodes": 0}, "1 to 100 nodes"),
        ({"injected_bugs": ("optimism",)}, "optimism"),
        ({"steps": 0}, "steps"),
        ({"clients": -1}, "0 to 1000 clients"),
        ({"clients": 10**9}, "0 to 1000 clients"),
        ({"think_us": -1}, "non-negative think time"),
        ({"election_us": (5, 4)}, "5 to 4 µs"),
        ({"election_us": (0, 0)}, "0 to 0 µs"),
    ],
)
def test_invalid_setup_is_rejected(changes: dict[str, object], words: str) -> None:
    repro = build_repro(run(FAILING))
    spoilt = msgspec.structs.replace(repro, setup=msgspec.structs.replace(repro.setup, **changes))
    with pytest.raises(UsageError, match=words):
        decode_repro(encode_repro(spoilt), "file")


def test_inapplicable_fault_is_omitted_from_the_repro() -> None:
    schedule = ("at 0.01 crash leader for 50ms", "at 0.900000 cut minority | rest for 2s")
    failing = run(Setup(seed=0, injected_bugs=("check_quorum",), schedule=schedule))
    assert failing.schedule == schedule[1:]
    assert replay(build_repro(failing))[1]


@pytest.mark.parametrize("change", ["add n9", "add n9 learner", "replace n2 n9"])
def test_adding_an_unknown_node_has_no_effect(change: str) -> None:
    crash = "at 1 crash n1 for 50ms"
    changed, plain = (
        run(Setup(seed=0, nodes=3, schedule=schedule)) for schedule in ((f"at 0.9 {change}", crash), (crash,))
    )
    assert changed.violation is None
    assert changed.exercised == plain.exercised
    assert plain.exercised.crashes == 1


def test_unknown_fault_kind_is_rejected() -> None:
    with pytest.raises(UsageError, match="crush"):
        check_setup(Setup(seed=0, fault_kinds=("crush",)))


def test_sweep_totals_are_independent_of_the_process_count() -> None:
    alone, together = sweep(SMALL, 0, 9), sweep(SMALL, 0, 9, process_pool_engine(2))
    assert alone.seed_count == together.seed_count == 10
    assert alone.trace_hash == together.trace_hash
    assert alone.counters == together.counters


def test_sweep_stops_at_the_failure_limit() -> None:
    totals = sweep(FAILING, 0, 40, stop_after=2)
    assert totals.violating_seeds == 2
    assert totals.seed_count < 40
    assert totals.derive_verdict().kind is Verdict.VIOLATION


def test_sweep_without_acked_writes_is_vacuous() -> None:
    totals = sweep(Setup(seed=0, steps=3), 0, 3)
    totals.counters.acked = 0
    assert totals.derive_verdict().kind is Verdict.VACUOUS


def test_interrupted_sweep_keeps_its_failures() -> None:
    def engine(chunks: Iterator[Chunk]) -> Iterator[list[Outcome]]:
        yield run_chunk(next(chunks))
        raise KeyboardInterrupt

    totals = sweep(FAILING, 0, 99, engine)
    assert totals.interrupted
    assert totals.seed_count == SEEDS_PER_CHUNK
    assert totals.violating_seeds == len(totals.failures) > 0
    assert all(failure.minimized == failure.outcome for failure in totals.failures)  # there was no time to shrink
    assert build_report(totals, {}, seeds_planned=9).document()["interrupted"] is True


def test_interrupt_during_minimization_keeps_the_failures(monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupt(*_: object) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr("cluster.sim.repros.shrink._try_uniform_environment", interrupt)
    totals = sweep(FAILING, 0, 3)
    assert totals.interrupted
    assert totals.violating_seeds == len(totals.failures) > 0
    assert totals.failures[0].minimized.setup.steps < FAILING.steps


def test_sweep_report_has_the_documented_fields() -> None:
    totals = sweep(FAILING, 0, 3, stop_after=1)
    report = build_report(totals, {0: "repro-0.json"}, seeds_planned=9).document()
    promised = {
        "seeds",
        "steps",
        "messages",
        "messages_per_s",
        "virtual_s",
        "wall_s",
        "violations",
        "exercised",
        "trace_hash",
    }
    assert promised <= set(report)
    exercised = msgspec.convert(report["exercised"], dict[str, int])
    assert {
        "crashes",
        "cuts",
        "pauses",
        "disk_faults",
        "snapshots",
        "config_changes",
        "truncations",
        "leader_changes",
    } <= set(exercised)
    (violation,) = report["violations"]
    assert {"seed", "monitor", "at_step", "repro"} <= set(violation)
    assert violation["repro"] == "repro-0.json"


def test_lost_worker_keeps_earlier_failures() -> None:
    def engine(chunks: Iterator[Chunk]) -> Iterator[list[Outcome]]:
        yield run_chunk(next(chunks))
        raise EnvironmentFailed("a process was ended")

    totals = sweep(FAILING, 0, 99, engine)
    assert (totals.interrupted, totals.error_message, totals.seed_count) == (
        True,
        "a process was ended",
        SEEDS_PER_CHUNK,
    )
    assert totals.violating_seeds == len(totals.failures) > 0


def test_engine_failure_before_any_result_is_raised() -> None:
    def engine(_chunks: Iterator[Chunk]) -> Iterator[list[Outcome]]:
        raise EnvironmentFailed("nobody answers")
        yield []

    with pytest.raises(EnvironmentFailed, match="nobody answers"):
        sweep(FAILING, 0, 99, engine)


def test_interrupt_while_shrinking_a_rediscovered_failure_saves_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def interrupt(*_: object) -> None:
        raise KeyboardInterrupt

    repro = build_repro(sweep(FAILING, 0, 3, stop_after=1, shrink_runs=0).failures[0].outcome)
    path = tmp_path / "repro.json"
    path.write_bytes(encode_repro(repro))
    monkeypatch.setattr("tui.cli.debug.sim_repro.try_replay", lambda _: None)  # as if the simulator had changed
    monkeypatch.setattr("cluster.sim.repros.shrink._try_uniform_environment", interrupt)
    assert replay_repro(str(path), range(4), tmp_path, as_json=True) == 130
    search = json.loads(capsys.readouterr().out)["search"]
    assert search["violation"]["monitor"] == repro.monitor
    assert json.loads(Path(search["repro"]).read_text())["setup"]["steps"] < FAILING.steps
