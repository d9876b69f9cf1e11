"""The last committed entry, which a lab stores for the next lab on the same data directory."""

from pathlib import Path

from cluster.lab.supervisor.committed import CommittedEntry, CommittedProgress
from cluster.telemetry.events import LeaderCommit


def report_commit(committed: CommittedProgress, term: int, index: int) -> None:
    committed.handle_event(LeaderCommit("n1", 1, index, term))
    committed.save()


def test_next_lab_reads_the_newest_entry(tmp_path: Path) -> None:
    first = CommittedProgress(tmp_path)
    assert first.previous == CommittedEntry()
    for term, index in ((1, 50), (2, 40), (1, 60)):  # a deposed leader's last report arrives late
        report_commit(first, term, index)
    assert CommittedProgress(tmp_path).previous == CommittedEntry(2, 40)


def test_stored_entry_is_kept_until_a_new_commit_replaces_it(tmp_path: Path) -> None:
    report_commit(CommittedProgress(tmp_path), 1, 250)
    second = CommittedProgress(tmp_path)
    second.save()
    assert CommittedProgress(tmp_path).previous == CommittedEntry(1, 250)
    report_commit(second, 1, 3)
    assert CommittedProgress(tmp_path).previous == CommittedEntry(1, 3)


def test_forget_clears_the_stored_entry(tmp_path: Path) -> None:
    committed = CommittedProgress(tmp_path)
    report_commit(committed, 1, 250)
    committed.forget()
    committed.save()
    assert CommittedProgress(tmp_path).previous == CommittedEntry()


def test_damaged_file_reads_as_empty(tmp_path: Path) -> None:
    report_commit(CommittedProgress(tmp_path), 1, 250)
    (path,) = tmp_path.iterdir()
    for content in (b"", b"\xff", b"[]", b'{"term": "x"}'):
        path.write_bytes(content)
        assert CommittedProgress(tmp_path).previous == CommittedEntry()
