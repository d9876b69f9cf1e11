"""Only a log that keeps advancing shows a slow start."""

import pytest

from cluster.core.types import SECOND
from cluster.user_systems.servers.startup_log import StartupLog


def find_progress(template, until_s=120):
    log = StartupLog()
    for second, line in enumerate(("version 1.2", "reading the configuration", "opening the database")):
        log.feed(second, line)
    for second in range(0, until_s, 10):
        log.feed(second * SECOND, template.format(second))
    return log.find_progress(125 * SECOND - 1)


def test_counter_is_progress():
    assert find_progress("12:00:01 replayed {} segments") == (110 * SECOND, "12:00:01 replayed 110 segments")


@pytest.mark.parametrize("until_s", [0, 80])
def test_silence_is_a_hang(until_s):
    assert find_progress("replayed {} segments", until_s) is None


@pytest.mark.parametrize(
    "template",
    [
        "the lock is held",
        "2026-01-01 12:00:00.{:03} the lock is held",
        '{{"ts": 1767225{:03}.5, "msg": "the lock is held"}}',
        "[{}.000] the lock is held",
        "ERROR bad checksum at offset {}",
        "no peer yet (attempt {})",
        "became candidate at term {}",
    ],
)
def test_loop_is_not_progress(template):
    assert find_progress(template) is None
