"""The user's invariants: missing keys, what counts as checked, time limits, and which files are loaded."""

import gc
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster.check.states.fields import ProgramState
from cluster.core.errors import UsageError
from cluster.user_systems.router import invariant_files, time_limit
from cluster.user_systems.router.invariant_files import load_invariants
from cluster.user_systems.router.time_limit import call_with_limit


@pytest.fixture
def check(tmp_path):
    def run(body):
        """Check six steps of n0, while n1 is down. `early` exists only in the first, and `late` only in the last."""
        path = tmp_path / "rules.py"
        path.write_text(f"import re, time\ndef rule(states):\n    s = states['n0']\n    {body}")
        (invariant,) = load_invariants([str(path)], ("n0", "n1"))
        extras = {0: {"early": 1}, 5: {"late": 1}}
        steps = [{"term": term, "deep": [{"index": 1, **extras.get(term, {})}]} for term in range(6)]
        violations = [invariant.check({"n0": ProgramState(fields)}, "n0", 1, 0) for fields in steps]
        return invariant, next((each.evidence for each in violations if each), "")

    return run


@pytest.mark.parametrize(
    "lookup", ["states['n1']", "s['deep'][0]['n1']", "s['deep'][0]['early']", "s['deep'][0]['late']"]
)
def test_key_that_is_missing_for_a_while_skips_the_step(check, lookup):
    invariant, violation = check(f"assert s['term'] != 2 or {lookup}")
    assert (invariant.checked, invariant.describe_failure(), invariant.describe_caveat(), violation) == (5, "", "", "")


@pytest.mark.parametrize(
    ("rest", "error"),
    [
        (" or s['trem']", "KeyError: 'trem', which no node ever reported (did you mean 'term'?)"),
        (" or s['deep'][0]['indx']", "KeyError: 'indx', which no node ever reported (did you mean 'index'?)"),
        (" or states['n7']", "KeyError: 'n7'"),
    ],
)
def test_unknown_key_is_an_error_only_if_no_call_completes(check, rest, error):
    invariant, _ = check(f"assert s['term'] == 2{rest}")
    assert (invariant.checked, invariant.describe_failure()) == (1, "")
    assert f"rules.py:4: {error}" in invariant.describe_caveat()
    invariant, _ = check(f"assert s['term'] == 9{rest}")
    assert f"rules.py:4: {error}" in invariant.describe_failure()


@pytest.mark.parametrize(
    ("rest", "error"),
    [
        (", f\"{s['trem']}\"", "the assert failed, and its message raised KeyError: 'trem'"),
        (", 1 / 0", "the assert failed, and its message raised ZeroDivisionError"),
    ],
)
def test_mistake_in_a_rare_branch_is_an_error(check, rest, error):
    invariant, _ = check(f"assert s['term'] != 2{rest}")
    assert f"rules.py:4: {error}" in invariant.describe_failure()
    assert invariant.checked == 0


def test_assert_fails_although_its_message_reads_a_node_that_is_down(check):
    assert "the assert failed" in check("assert s['term'] != 2, states['n1']")[1]


@pytest.mark.parametrize(
    ("body", "checked", "gap"),
    [
        ("if s['term'] > 9: assert s['deep']", 0, "no call reached an assert"),
        ("if s['term'] > 3: assert s['deep']", 2, ""),
        ("if s['term'] > 9: assert False", 6, ""),
        ("if s['term'] > 9: return 'high'", 6, ""),
        ("assert s['term'] != 2 or s[str(s['term'])]", 5, "invariant rule skipped some steps"),
    ],
)
def test_only_real_results_count_as_checked(check, body, checked, gap):
    invariant, _ = check(body)
    text = invariant.describe_caveat() if checked else invariant.describe_gap()
    assert (invariant.checked, text.partition(":")[0]) == (checked, gap)
    assert not invariant.describe_failure()


@pytest.mark.processes
@pytest.mark.parametrize(
    ("body", "in_thread"),
    [
        ("while True: s = 1", False),
        ("while True: s = 1", True),
        ("time.sleep(60)", False),
        ("re.match('(a+)+b', 'a' * 99)", False),
    ],
)
def test_endless_invariant_is_stopped_once(check, monkeypatch, body, in_thread):
    monkeypatch.setattr(invariant_files, "CALL_LIMIT_S", 0.04)
    with ThreadPoolExecutor(1) as pool:
        invariant, _ = pool.submit(check, body).result() if in_thread else check(body)
    warning = invariant.take_warning()
    assert warning.startswith("invariant rule did not return within")
    assert (warning.endswith("rules.py:4"), invariant.skipped, invariant.take_warning()) == (True, 1, "")


def test_endless_file_is_a_usage_error(check, monkeypatch):
    monkeypatch.setattr(invariant_files, "LOAD_LIMIT_S", 0.04)
    with pytest.raises(UsageError, match=r"rules\.py:5: the file did not finish loading"):
        check("pass\nwhile True: x = 1")


def test_time_without_the_cpu_does_not_count_and_the_callers_alarm_stays(monkeypatch):
    def wait_for_ticks():
        for _ in range(10):
            signal.pause()
        return time.monotonic()

    monkeypatch.setattr(time_limit, "_TICK_S", 0.02)
    handler = signal.getsignal(signal.SIGALRM)
    outer = signal.setitimer(signal.ITIMER_REAL, 500)
    try:
        assert time.monotonic() + 0.15 < call_with_limit(wait_for_ticks, 0.15)
        assert 0 < signal.getitimer(signal.ITIMER_REAL)[0] < 500
        assert signal.getsignal(signal.SIGALRM) is handler
    finally:
        signal.setitimer(signal.ITIMER_REAL, *outer)


def test_garbage_collection_is_not_charged_to_the_function():
    assert gc.isenabled()
    assert call_with_limit(gc.isenabled, 5) is False
    assert gc.isenabled()


def test_file_imports_its_current_neighbor(check, tmp_path, monkeypatch):
    worker = tmp_path / "worker"
    worker.mkdir()
    (worker / "neighbor.py").write_text("TEXT = 'of the worker'")
    monkeypatch.chdir(worker)
    monkeypatch.syspath_prepend(worker)
    for text in ("first", "edited"):
        (tmp_path / "neighbor.py").write_text(f"TEXT = {text!r}")
        assert check("return neighbor.TEXT\nimport neighbor")[1] == text
