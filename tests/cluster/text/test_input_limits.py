"""The input limits admit every file that faultline writes, and are all documented."""

import inspect

import pytest

from cluster.core.types import FRAME_BYTES_MAX, SNAPSHOT_BYTES_MAX
from cluster.lab.session import journal
from cluster.text import input_limits
from tests.architecture.manual import TABLES


def test_limits_admit_the_largest_files_that_a_lab_writes():
    assert input_limits.RECORDING_BYTES_MAX > journal.JOURNAL_BYTES_MAX + FRAME_BYTES_MAX
    assert input_limits.HISTORY_BYTES_MAX >= journal.HISTORY_BYTES_MAX
    assert input_limits.NODE_FILE_BYTES_MAX > SNAPSHOT_BYTES_MAX


@pytest.mark.preflight
def test_every_limit_has_a_row_in_the_manual():
    source = inspect.getsource(TABLES["limits"])
    names = [name for name in vars(input_limits) if name.isupper() and name not in ("KIB", "MIB")]
    assert [name for name in names if f"limits.{name}" not in source] == []
