"""A truncated, corrupted, incomplete or mixed-up log either opens to a prefix of what was written or is rejected."""

import random
import shutil
from collections import Counter
from itertools import combinations
from pathlib import Path

import msgspec
import pytest

from cluster.check.invariants import Monitors
from cluster.core.errors import CorruptLog, NewerFormat
from cluster.lab.node.recovered_state import RecoveredState
from cluster.lab.node.salvage import salvage
from cluster.lab.node.segments import SegmentedLog
from cluster.storage import segment_files, wal
from cluster.telemetry.events import LabOpened
from tests.cluster.check.invariants.stream import opened as lab_opened
from tests.cluster.lab.node import disks
from tests.cluster.lab.node.disks import (
    COUNT,
    ENTRIES,
    NODES,
    is_prefix,
    read_log,
    ready_event,
    record_offsets,
    zero_from,
)
from tests.released.samples import unpacked

pytestmark = pytest.mark.exhaustive


@pytest.fixture(scope="module")
def written(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Write the logs of three nodes. A snapshot has replaced n2's first segment."""
    data = tmp_path_factory.mktemp("written")
    with pytest.MonkeyPatch.context() as patch:
        disks.small_segments(patch)
        for node in NODES:
            disks.write(data / node, snapshot_at=40 if node == "n2" else 0)
    assert [len(segment_files.list_segments(data / node)) for node in NODES] == [3, 2, 3]
    return data


@pytest.fixture
def data(written: Path, tmp_path: Path) -> Path:
    return Path(shutil.copytree(written, tmp_path / "data"))


def refusal(directory: Path) -> CorruptLog:
    with pytest.raises(CorruptLog) as caught:
        read_log(directory)
    return caught.value


@pytest.mark.parametrize("node", NODES)
def test_log_truncated_at_any_percent_is_rejected(data: Path, node: str) -> None:
    """Segments are preallocated, so a shorter file cannot be an unfinished write."""
    path = segment_files.list_segments(data / node)[-1]
    whole = path.read_bytes()
    for hundredth in range(100):
        length = len(whole) * hundredth // 100
        path.write_bytes(whole[:length])
        refused = refusal(path.parent)
        assert refused.path == str(path)
        assert refused.offset <= length
    path.write_bytes(whole)
    assert read_log(data / node).last[0] == COUNT


def test_node_rejects_a_truncated_log_and_suggests_recovery(data: Path) -> None:
    path = segment_files.list_segments(data / "n1")[-1]
    path.write_bytes(path.read_bytes()[:50_000])
    before = {each.name: each.read_bytes() for each in path.parent.iterdir()}
    with pytest.raises(CorruptLog, match=r"has 50000 bytes, expected 65536; use --damaged") as caught:
        SegmentedLog(data / "n1")
    assert (caught.value.path, caught.value.offset) == (str(path), 50_000)
    assert {each.name: each.read_bytes() for each in path.parent.iterdir()} == before


@pytest.mark.parametrize("node", NODES)
def test_missing_last_segment_is_detected(data: Path, node: str) -> None:
    *_, before, last = segment_files.list_segments(data / node)
    last.unlink()
    refused = refusal(data / node)
    assert (refused.path, refused.reason) == (
        str(before),
        "the log continues in another segment file, which is missing",
    )


def test_snapshot_without_a_log_is_rejected(data: Path) -> None:
    for path in segment_files.list_segments(data / "n2"):
        path.unlink()
    refused = refusal(data / "n2")
    assert (Path(refused.path).name, refused.reason) == (
        "snap-0000000000000040.bin",
        "this snapshot has no log segments",
    )


def test_empty_new_segment_may_be_the_last(data: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The process died after creating the next segment, before or after marking the previous one."""
    disks.small_segments(monkeypatch)
    for marked in (False, True):
        log = SegmentedLog(data / "n1")
        last = segment_files.list_segments(data / "n1")[-1]
        header = wal.decode_header(last.read_bytes(), "")
        replay = segment_files.read(data / "n1")[0]
        segment_files.create(
            data / "n1", log._directory_fd, wal.SegmentHeader(header.number + 1, replay.sequence + 1, header.salt), 0
        )
        if marked:
            segment_files.mark_has_next_segment(last, header)
        log.close()
        log = SegmentedLog(data / "n1")
        log.close()
        assert log.recovered.last[0] == COUNT
        assert wal.decode_header(last.read_bytes(), "").has_next_segment


@pytest.mark.parametrize("nodes", [NODES[:1], NODES[1:], NODES], ids=len)
@pytest.mark.parametrize("stride", [9, pytest.param(1, marks=pytest.mark.slow)])
def test_entries_lost_to_truncation_are_reported_after_salvage(data: Path, nodes: tuple[str, ...], stride: int) -> None:
    """If all logs are truncated, only the previous lab knows what was committed."""
    before = msgspec.structs.replace(
        lab_opened(), previous_commit_index=COUNT - 1, previous_commit_term=ENTRIES[-1].term
    )
    whole = {
        segment_files.list_segments(data / node)[-1]: segment_files.list_segments(data / node)[-1].read_bytes()
        for node in nodes
    }
    lost = set()
    for hundredth in range(0, 100, stride):
        for path, written in whole.items():
            path.write_bytes(written[: len(written) * hundredth // 100])
        held = {node: salvage(data / node).recovered_log for node in NODES}
        gone = sum(each.last[0] < COUNT - 1 for each in held.values()) > len(NODES) // 2
        assert bool(red(held, before)) == gone, hundredth
        lost.add(gone)
    assert lost == {False, len(nodes) > 1}  # the end of a segment is empty


# ---- segments of earlier releases, without a length or a `has_next_segment` flag -------------------------------------


def test_truncated_log_of_an_earlier_release_is_rejected(tmp_path: Path) -> None:
    node = unpacked("data-wal2.tar.gz", tmp_path) / "d" / "n1"
    (path,) = segment_files.list_segments(node)
    whole = path.read_bytes()
    assert read_log(node).last[0] > 0
    for hundredth in range(100):
        path.write_bytes(whole[: len(whole) * hundredth // 100])
        assert refusal(node).path == str(path)


def test_older_log_is_marked_when_opened(data: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    disks.small_segments(monkeypatch)
    paths = segment_files.list_segments(data / "n1")
    for path in paths:
        header = wal.decode_header(path.read_bytes(), "")
        segment_files.overwrite(path, wal.SegmentHeader(header.number, header.first_sequence, header.salt).encode(), 0)
    SegmentedLog(data / "n1").close()
    assert [wal.decode_header(path.read_bytes(), "").has_next_segment for path in paths] == [True, True, False]
    paths[-1].unlink()
    assert "missing" in refusal(data / "n1").reason


# ---- all kinds of damage ---------------------------------------------------------------------------------------------


def red(held: dict[str, RecoveredState], lab: LabOpened | None = None) -> str:
    """Return the violations that the monitors report when nodes start with these logs."""
    monitors = Monitors()
    monitors.feed(lab or lab_opened())
    return " ".join(
        violation.evidence for node, each in held.items() for violation in monitors.feed(ready_event(node, each))
    )


def may_be_forgotten(held: dict[str, RecoveredState]) -> bool:
    """Return whether two of the three nodes could elect a leader that lacks a committed entry (§5.4.1)."""
    known = max(each.committed[0] for each in held.values())
    ends = [each.last[::-1] for each in held.values()]
    return any(max(pair)[1] < known for pair in combinations(ends, 2))


def after(damage: str, data: Path) -> dict[str, RecoveredState]:
    """Return the nodes that start, each with a prefix of the log. The others must fail and name their own file."""
    held, refused = {}, {}
    for node in NODES:
        try:
            held[node] = read_log(data / node)
        except CorruptLog as error:
            refused[node] = Path(error.path)
        except NewerFormat as error:  # in a snapshot, a corrupted version looks like a future one
            refused[node] = Path(str(error).partition(":")[0])
    assert all(map(is_prefix, held.values())), damage
    assert all(path.is_relative_to(data / node) for node, path in refused.items()), damage
    return held


@pytest.mark.parametrize("seeds", [range(150), pytest.param(range(150, 2_000), marks=pytest.mark.slow)], ids=str)
def test_damaged_log_is_a_prefix_or_is_rejected(data: Path, seeds: range) -> None:
    whole, outcomes = disks.contents(data), Counter[str]()
    assert red(after("nothing", data)) == ""
    for seed in seeds:
        rng = random.Random(seed)
        kind, nodes = rng.choice(disks.KINDS), rng.sample(NODES, rng.choice((1, 2, 3)))
        for node in nodes:
            disks.damage(data / node, kind, rng)
        held = after(f"seed {seed}: {kind} in {nodes}", data)
        if len(held) < len(NODES):
            outcomes["refused"] += 1
        else:
            assert bool(red(held)) == may_be_forgotten(held), f"seed {seed}: {kind} in {nodes}"
            outcomes["forgotten" if may_be_forgotten(held) else "open"] += 1
        disks.restore(whole)
    assert len(outcomes) == 3, outcomes
    assert min(outcomes.values()) > len(seeds) // 50, outcomes


def test_entries_lost_by_a_majority_are_reported(data: Path) -> None:
    """A log zeroed from some record on looks, to a single node, like a log that ends there."""
    for node in ("n1", "n3"):
        path = segment_files.list_segments(data / node)[-1]
        zero_from(path, record_offsets(path)[5])
    held = {node: read_log(data / node) for node in NODES}
    ends = [each.last[0] for each in held.values()]
    assert ends[0] == ends[2] < ends[1] == COUNT
    assert red(held) == (
        f"entries {ends[0] + 1} to {COUNT - 1} are committed according to n2, but missing from a majority of logs: "
        f"n1's log ends at {ends[0]}, n3's log ends at {ends[0]}"
    )
