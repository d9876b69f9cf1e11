"""`sim` and `why` explain a missed expectation about a suspicion."""

import pytest

from tui.cli import run

pytestmark = pytest.mark.exhaustive

STUTTER = "at 0.5 every 1s for 9s pause n1,n2 700ms\nat 1.5 crash n3\nat 1.5 expect n3 suspected within 7s"
RESTART = "at 1 crash n3\nat 2 crash n1 for 1s\nat 5 expect n3 suspected for 1s"


@pytest.fixture
def output_of(tmp_path, monkeypatch, capsys):
    def run_script(script, *arguments):
        monkeypatch.chdir(tmp_path)
        (tmp_path / "script.txt").write_text(script)
        run([*arguments, "-n", "3", "--calm", "--script", "script.txt"])
        return capsys.readouterr().out

    return run_script


@pytest.mark.parametrize(
    ("script", "cause"),
    [
        (STUTTER, "does not suspect n3 because its own pauses"),
        (RESTART, "n1 does not suspect n3 because n1 restarted, and its startup grace period lasts"),
        ("at 1 pause n3 2s\nat 1 expect n2,n3 not suspected for 2s", "suspected n3 because"),
    ],
    ids=["stutter", "restart", "pause"],
)
def test_why_violation_opens_with_the_detectors_reason(output_of, script, cause):
    assert cause in output_of(script, "debug", "0", "--do", "why violation").splitlines()[0]


@pytest.mark.parametrize("is_dead", [True, False])
def test_check_notes_a_silence_that_pauses_kept_it_from_judging(output_of, is_dead):
    script = STUTTER if is_dead else STUTTER.replace("at 1.5 crash n3\n", "")
    report = output_of(script, "sim", "--seeds", "0", "--jobs", "1")
    assert "MISSED" in report
    assert ("could not judge n3's silence" in report) == is_dead
