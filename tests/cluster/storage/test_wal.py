"""The write-ahead log format: after any damage, a reader gets a prefix of what was written or an error."""

import struct
import zlib

import msgspec
import pytest

from cluster.core.errors import CorruptLog
from cluster.core.raft.membership import Membership
from cluster.core.raft.messages import Entry, HardState, Snapshot
from cluster.core.raft.ready import Persist
from cluster.storage import wal, wal_replay
from cluster.storage.wal_writer import WalWriter

SALT = 77


def persist(token: int, first: int, *data: bytes, term: int = 1, cut: int | None = None, hard: bool = True) -> Persist:
    entries = tuple(Entry(term, 1, each) for each in data)
    return Persist(token, HardState(term, "n1") if hard else None, cut, first, entries)


HISTORY = [
    [persist(1, 1, b"a")],
    [persist(2, 2, b"b", b"c", hard=False), persist(3, 4, b"d", hard=False)],
    [persist(4, 3, b"C", term=2, cut=3)],
    [persist(5, 4, b"e" * 50, term=2, hard=False)],
    [Persist(6, HardState(3, None), None, 5, ())],
]


def segment(history: list[list[Persist]], zeros: int = 64) -> bytes:
    """Encode one segment. Each inner list is one write, which is durable before the next starts."""
    writer = WalWriter(SALT)
    data = wal.SegmentHeader(1, 1, SALT).encode()
    for batch in history:
        data += b"".join(writer.encode_persist(each) for each in batch)
        writer.mark_synced()
    return data + bytes(zeros)


def read(data: bytes) -> tuple[HardState, list[bytes]]:
    replay = wal_replay.Replay()
    replay.apply_segment(data, "wal", last=True)
    return replay.hard, [entry.data for entry in replay.entries]


def snapshots() -> list[tuple[HardState, list[bytes]]]:
    """Return every valid result of reading: the state after each record, oldest first."""
    data = segment(HISTORY, zeros=0)
    writer = WalWriter(SALT)
    ends = [wal.SEGMENT_HEADER_BYTES]
    for batch in HISTORY:
        for each in batch:
            at = ends[-1]
            block = writer.encode_persist(each)
            offset = 0
            while offset < len(block):
                offset += wal.RECORD_HEADER_BYTES + int.from_bytes(block[offset + 8 : offset + 12], "big")
                ends.append(at + offset)
        writer.mark_synced()
    assert ends[-1] == len(data)
    return [read(data[:end]) for end in ends]


def test_records_round_trip() -> None:
    assert read(segment(HISTORY)) == (HardState(3, None), [b"a", b"b", b"C", b"e" * 50])


def test_truncation_at_any_byte_leaves_a_prefix() -> None:
    whole, allowed = segment(HISTORY, zeros=0), snapshots()
    seen = []
    for cut in range(wal.SEGMENT_HEADER_BYTES, len(whole) + 1):
        found = read(whole[:cut])
        assert found in allowed
        seen.append(found)
    assert len(set(map(repr, seen))) == len(allowed), "every prefix is reached by some cut"
    for cut in range(wal.SEGMENT_HEADER_BYTES):
        with pytest.raises(CorruptLog):
            read(whole[:cut])


def test_truncation_in_a_zeroed_segment_leaves_a_prefix() -> None:
    """In a preallocated segment, unwritten bytes are zero instead of missing."""
    whole, allowed = segment(HISTORY, zeros=0), snapshots()
    for cut in range(wal.SEGMENT_HEADER_BYTES, len(whole) + 1):
        assert read(whole[:cut] + bytes(len(whole) - cut + 64)) in allowed


@pytest.mark.parametrize("flip", [0x01, 0x80, 0xFF])
def test_flipped_byte_leaves_a_prefix_or_is_rejected(flip: int) -> None:
    whole, allowed = segment(HISTORY), snapshots()
    refused = 0
    for at in range(len(whole)):
        damaged = bytearray(whole)
        damaged[at] ^= flip
        try:
            assert read(bytes(damaged)) in allowed, f"byte {at}"
        except CorruptLog:
            refused += 1
    assert refused > len(whole) // 2, "most of this log was durable before its last write: damage there is refused"


def test_corrupted_durable_record_is_rejected_with_its_offset() -> None:
    data = bytearray(segment(HISTORY))
    data[wal.SEGMENT_HEADER_BYTES + wal.RECORD_HEADER_BYTES] ^= 1
    with pytest.raises(CorruptLog) as caught:
        read(bytes(data))
    assert caught.value.offset == wal.SEGMENT_HEADER_BYTES
    assert "synced" in caught.value.reason


def test_zeroed_hole_in_the_middle_is_rejected() -> None:
    data = bytearray(segment(HISTORY))
    data[wal.SEGMENT_HEADER_BYTES : wal.SEGMENT_HEADER_BYTES + 40] = bytes(40)
    with pytest.raises(CorruptLog):
        read(bytes(data))


def test_torn_write_with_reordered_sectors_is_truncated() -> None:
    """Sectors of one write persist in any order, so a bad record before an intact one can be a torn write."""
    first, second = [persist(1, 1, b"a")], [persist(2, 2, b"b", hard=False), persist(3, 3, b"c", hard=False)]
    durable = len(segment([first], zeros=0))
    data = bytearray(segment([first, second]))
    data[durable + wal.RECORD_HEADER_BYTES] ^= 1
    assert read(bytes(data)) == (HardState(1, "n1"), [b"a"])


def test_zeros_are_a_clean_end() -> None:
    assert read(segment([], zeros=4_096)) == (HardState(), [])


def test_client_data_cannot_forge_a_record() -> None:
    forged = WalWriter(salt=SALT + 1).encode_persist(persist(1, 1, b"forged"))
    data = segment([[persist(1, 1, b"x" + forged)]], zeros=0)
    assert read(data[:-1]) == (HardState(1, "n1"), [])


def test_large_batches_are_split_into_records() -> None:
    entries = tuple(Entry(1, 1, bytes([n]) * 300_000) for n in range(12))
    data = segment([[Persist(1, None, None, 1, entries)]])
    assert data.count(wal.MARKER) >= 4
    assert read(data)[1] == [entry.data for entry in entries]


@pytest.mark.parametrize(
    ("wrong", "reason"),
    [
        ([persist(1, 2, b"a")], "follows entry"),
        ([persist(1, 1, b"a"), persist(2, 9, b"b", cut=9)], "cannot truncate at entry 9"),
        ([persist(1, 1, b"a", term=2), persist(2, 2, b"b", term=1)], "from 2 to 1"),
    ],
)
def test_contradictory_records_are_rejected(wrong: list[Persist], reason: str) -> None:
    with pytest.raises(CorruptLog, match=reason):
        read(segment([wrong]))


def test_segments_must_be_consecutive() -> None:
    first = segment([[persist(1, 1, b"a")]])
    writer = WalWriter(SALT, 2, wal.Origin(1, 1, HardState(1, "n1")))
    second = (
        wal.SegmentHeader(2, 3, SALT).encode() + writer.encode_origin() + writer.encode_persist(persist(2, 2, b"b"))
    )
    replay = wal_replay.Replay()
    replay.apply_segment(first, "1", last=False)
    replay.apply_segment(second, "2", last=True)
    assert [entry.data for entry in replay.entries] == [b"a", b"b"]
    third = wal.SegmentHeader(3, 3, SALT).encode()
    replay = wal_replay.Replay()
    replay.apply_segment(first, "1", last=False)
    with pytest.raises(CorruptLog, match="segment 3 follows segment 1"):
        replay.apply_segment(third, "3", last=True)


def test_oldest_segment_records_the_preceding_state() -> None:
    data = wal.SegmentHeader(2, 3, SALT).encode() + WalWriter(SALT, 2).encode_persist(persist(2, 2, b"b"))
    with pytest.raises(CorruptLog, match="no origin record"):
        wal_replay.Replay().apply_segment(data, "2", last=True)


def later_segment(*bodies: Persist, origin: wal.Origin) -> bytes:
    writer = WalWriter(SALT, 40, origin)
    return (
        wal.SegmentHeader(5, 41, SALT).encode() + writer.encode_origin() + b"".join(map(writer.encode_persist, bodies))
    )


ORIGIN = wal.Origin(8, 3, HardState(4, "n2"))


def image(index: int, term: int) -> Snapshot:
    return Snapshot(index, term, Membership(("n1",)), b"")


def test_log_may_begin_with_a_later_segment() -> None:
    """Earlier segments were removed once a snapshot covered them."""
    replay = wal_replay.Replay()
    replay.apply_segment(later_segment(persist(1, 9, b"i", b"j", hard=False), origin=ORIGIN), "5", last=True)
    assert (replay.first_index, replay.base_term, replay.last_index, replay.hard) == (9, 3, 10, HardState(4, "n2"))


@pytest.mark.parametrize(
    ("index", "term", "void"),
    [(8, 3, False), (10, 1, False), (8, 2, True), (10, 2, True), (11, 1, True)],
)
def test_log_is_kept_if_it_holds_the_snapshots_last_entry(index: int, term: int, void: bool) -> None:
    replay = wal_replay.Replay()
    replay.apply_segment(later_segment(persist(1, 9, b"i", b"j", hard=False), origin=ORIGIN), "5", last=True)
    assert replay.reconcile(image(index, term), "5") is void
    assert (replay.first_index, replay.base_term, replay.last_index) == (
        (index + 1, term, index) if void else (9, 3, 10)
    )


def test_gap_between_snapshot_and_log_is_rejected() -> None:
    for snapshot, reason in ((image(7, 3), "the snapshot ends at 7"), (None, "no snapshot")):
        replay = wal_replay.Replay()
        replay.apply_segment(later_segment(origin=ORIGIN), "5", last=True)
        with pytest.raises(CorruptLog, match=reason):
            replay.reconcile(snapshot, "5")


def test_truncation_into_compacted_entries_takes_the_term_from_the_snapshot() -> None:
    replay = wal_replay.Replay()
    replay.apply_segment(later_segment(persist(1, 6, b"f", b"g", term=4, cut=6), origin=ORIGIN), "5", last=True)
    assert (replay.first_index, replay.base_term, replay.last_index) == (6, None, 7)
    assert not replay.reconcile(image(6, 4), "5")
    assert (replay.first_index, replay.base_term, [entry.data for entry in replay.entries]) == (7, 4, [b"g"])


def test_installed_snapshot_discards_the_earlier_log() -> None:
    snapshot = image(20, 3)
    install = Persist(2, HardState(3, None), None, 21, (), snapshot, is_leader_snapshot=True, keep_from=21)
    replay = wal_replay.Replay()
    replay.apply_segment(
        segment([[persist(1, 1, b"a", b"b")], [install], [persist(3, 21, b"u", term=3, hard=False)]]), "1", last=True
    )
    assert (replay.first_index, replay.base_term, [entry.data for entry in replay.entries]) == (21, 3, [b"u"])


def test_origin_that_contradicts_the_earlier_log_is_rejected() -> None:
    replay = wal_replay.Replay()
    replay.apply_segment(segment([[persist(1, 1, b"a")]]), "1", last=False)
    writer = WalWriter(SALT, 2, wal.Origin(7, 1, HardState(1, "n1")))
    with pytest.raises(CorruptLog, match=r"does not match the previous segment \(last entry 1"):
        replay.apply_segment(wal.SegmentHeader(2, 3, SALT).encode() + writer.encode_origin(), "2", last=True)


def test_bad_end_of_a_non_final_segment_is_rejected() -> None:
    data = segment([[persist(1, 1, b"a")]], zeros=0)
    with pytest.raises(CorruptLog, match="later segment"):
        wal_replay.Replay().apply_segment(data[:-1], "1", last=False)


def test_commit_index_is_persisted() -> None:
    """The last record of each `Persist` carries the commit index, so a torn write loses only its own update."""

    def committed(history: list[list[Persist]], cut_bytes: int = 0) -> tuple[int, int]:
        data = segment(history, zeros=0)
        replay = wal_replay.Replay()
        replay.apply_segment(data[: len(data) - cut_bytes], "wal", last=True)
        return replay.committed

    def knowing(persist: Persist, commit: int) -> Persist:
        return msgspec.structs.replace(persist, commit=commit)

    first, second = persist(1, 1, b"a", b"b", b"c"), persist(2, 4, b"d", term=2)
    assert committed([[first]]) == (0, 0)
    assert committed([[first], [knowing(second, 2)]]) == (2, 1)
    assert committed([[first], [knowing(second, 4)]]) == (4, 2)
    assert committed([[knowing(first, 1)], [knowing(second, 4)]], cut_bytes=1) == (1, 1)
    assert committed([[knowing(first, 9)]]) == (0, 0), "its own log lacks it: others have it"
    overwritten = persist(3, 3, b"C", term=3, cut=3)
    assert committed([[first], [knowing(second, 4)], [overwritten]]) == (2, 1)
    install = Persist(3, None, None, 21, (), image(20, 3), is_leader_snapshot=True, keep_from=21)
    assert committed([[first], [install]]) == (20, 3)


def test_earlier_releases_read_the_current_format() -> None:
    """Earlier releases skip, but checksum, two header bytes and three record bytes that they wrote as zero."""
    made = wal.SegmentHeader(3, 9, SALT, 4 * wal.LENGTH_UNIT_BYTES, has_next_segment=True)
    head = made.encode()
    assert wal.decode_header(head, "wal") == made
    assert struct.unpack(">8sHxxQQII", head) == (wal.MAGIC, 2, 3, 9, SALT, zlib.crc32(head[:-4]))
    record = WalWriter(SALT).encode_persist(msgspec.structs.replace(persist(1, 1, b"a", hard=False), commit=1))
    marker, kind, length, sequence, synced_sequence, crc = struct.unpack_from(">4sBxxxIQQI", record)
    assert (marker, kind, length, sequence, synced_sequence) == (
        wal.MARKER,
        wal.Kind.ENTRIES,
        len(record) - wal.RECORD_HEADER_BYTES,
        1,
        0,
    )
    assert crc == zlib.crc32(record[wal.RECORD_HEADER_BYTES :], zlib.crc32(record[: wal.CRC_OFFSET], SALT))


def test_unknown_version_is_rejected() -> None:
    header = bytearray(wal.SegmentHeader(1, 1, SALT).encode())
    header[9] += 1
    with pytest.raises(CorruptLog):
        wal.decode_header(bytes(header), "wal")
