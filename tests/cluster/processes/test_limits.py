"""Resource limits are raised where possible, and otherwise reported with a remedy."""

import errno
import os
import resource
from collections.abc import Callable

import pytest

from cluster.core.errors import EnvironmentFailed
from cluster.processes.limits import check_limits, describe_limit_error

FILES, PROCESSES = resource.RLIMIT_NOFILE, resource.RLIMIT_NPROC
Limits = dict[int, tuple[int, int]]  # (soft, hard)


@pytest.fixture
def limits(monkeypatch: pytest.MonkeyPatch) -> Limits:
    """Fake the resource limits of a non-root user."""
    held: Limits = {FILES: (256, resource.RLIM_INFINITY), PROCESSES: (4_096, 8_192)}
    monkeypatch.setattr(resource, "getrlimit", held.__getitem__)
    monkeypatch.setattr(resource, "setrlimit", held.__setitem__)
    monkeypatch.setattr(os, "getuid", lambda: 1_000)
    return held


def test_soft_limit_is_raised(limits: Limits) -> None:
    check_limits("a lab", files=500, processes=5_000)
    assert limits == {FILES: (1_024, resource.RLIM_INFINITY), PROCESSES: (5_000, 8_192)}


def test_sufficient_limit_is_unchanged(limits: Limits) -> None:
    limits[FILES] = before = (4_096, 4_096)
    check_limits("a lab", files=500, processes=10)
    assert limits == {FILES: before, PROCESSES: (4_096, 8_192)}


@pytest.mark.parametrize(
    ("limit", "said"),
    [
        (FILES, "a lab needs 50 open files per process, but the limit is 49: run ulimit -n 1024"),
        (PROCESSES, "a lab needs 60 processes and threads, but the limit is 49: run ulimit -u 120"),
    ],
)
def test_low_hard_limit_is_reported_with_a_remedy(limits: Limits, limit: int, said: str) -> None:
    limits[limit] = (20, 49)
    with pytest.raises(EnvironmentFailed) as refused:
        check_limits("a lab", files=50, processes=60)
    assert str(refused.value) == said


def test_root_ignores_the_process_limit(limits: Limits, monkeypatch: pytest.MonkeyPatch) -> None:
    limits[PROCESSES] = (1, 1)
    monkeypatch.setattr(os, "getuid", lambda: 0)
    check_limits("a lab", files=50, processes=60)


def system(number: int) -> Callable[[], BaseException]:
    return lambda: OSError(number, os.strerror(number))


@pytest.mark.parametrize(
    ("error", "cure"),
    [
        (system(errno.EMFILE), "ulimit -n"),
        (system(errno.ENFILE), "ulimit -n"),
        (system(errno.EAGAIN), "ulimit -u"),
        (lambda: RuntimeError("can't start new thread"), "ulimit -u"),
        (system(errno.ENOSPC), ""),
        (lambda: RuntimeError("a defect"), ""),
        (lambda: BlockingIOError(errno.EAGAIN, "write could not complete without blocking", 0), ""),
    ],
)
def test_os_error_is_reported_with_its_limit(error: Callable[[], BaseException], cure: str) -> None:
    told = describe_limit_error(error())
    assert bool(told) == bool(cure)
    assert cure in told
