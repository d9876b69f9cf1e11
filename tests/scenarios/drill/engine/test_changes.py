"""The change log that the on-call engineer sees during a drill."""

from msgspec.structs import replace

from scenarios.drill.engine.changes import list_changes
from tests.scenarios.drill.scoring.test_scoring import log


def test_release_is_listed_once_its_batch_is_running() -> None:
    """Batches begin every 20 s; the page comes at 42 s."""
    played = log("..✖", (10, "set", "fencing=on"), (12, "restart", "payd"))
    batches = [replace(batch, settings={"ttl_ms": "1000", "fencing": "off"}) for batch in played.batches]
    at_work = (60.0, {"ttl_ms": "2000", "fencing": "on"})
    found = [
        (change.at_s, change.author_label, change.text) for change in list_changes(batches, played.actions, at_work)
    ]
    assert found == [(52, "you", "fencing=on ()"), (52.5, "release", "ttl_ms=2000"), (54, "you", "restarted payd")]
    assert len(list_changes(batches, played.actions)) == 2


def test_command_that_only_reads_is_no_change():
    played = log("..✖", (10, "shell", "logs app"), (12, "shell", "restart db1"), (14, "shell", "./fix.sh"))
    assert [change.text for change in list_changes((), played.actions)] == ["$ restart db1", "$ ./fix.sh"]
