"""Decodes the records of a run, each of which is one line of a `.jsonl` file."""

from typing import Any

import msgspec

from cluster.core.errors import UNDECODABLE, FaultlineError
from scenarios.record_writer import LINE_BYTES_MAX


class RecordsDamaged(FaultlineError):
    """The records are damaged. `where` is the file and line, and `reason` the problem."""

    def __init__(self, where: str, reason: str) -> None:
        super().__init__(f"{where}: {reason}")
        self.where = where
        self.reason = reason


class Line(msgspec.Struct, frozen=True):
    """One record and its location (`ledger/payd.jsonl:12`). Indexing a missing field raises `RecordsDamaged`."""

    where: str
    data: dict[str, Any]

    def __getitem__(self, field: str) -> Any:
        try:
            return self.data[field]
        except KeyError:
            raise RecordsDamaged(self.where, f"record has no field {field!r}") from None

    def get(self, field: str) -> Any:
        return self.data.get(field)


_decoder = msgspec.json.Decoder(dict[str, Any])


def decode_record(raw: bytes, where: str) -> dict[str, Any]:
    if len(raw) > LINE_BYTES_MAX:
        raise RecordsDamaged(where, f"line is longer than {LINE_BYTES_MAX} bytes")
    try:
        return _decoder.decode(raw)
    except UNDECODABLE as error:
        raise RecordsDamaged(where, f"line is not a JSON object: {error}") from None
