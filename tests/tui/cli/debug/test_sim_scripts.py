"""`faultline sim --script`: outcomes, exit codes and the report."""

import json

import pytest

from cluster.scripts import expectation
from cluster.sim.sweep import seeds as sweep
from tests import known_commands
from tests.known_scripts import CONDITIONS, KNOWN_SCRIPTS, NODES, KnownScript, sample
from tests.marks import slow_except
from tui.cli import run

pytestmark = pytest.mark.exhaustive

SAMPLE = sample(30)


@pytest.fixture
def sim(tmp_path, capsys, monkeypatch):
    """Run a script, and return the exit code with the JSON report, or with the text if `text` is set."""
    monkeypatch.setattr(sweep, "SHRUNK_FAILURES_PER_CHECKER", 0)

    def run_script(script, *options, seeds="1", text=False):
        path = tmp_path / "script.txt"
        path.write_text(script)
        nodes = () if "-n" in options else ("-n", str(NODES))
        report = () if text else ("--json",)
        code = run(["sim", *nodes, "--seeds", seeds, "--script", str(path), "--out", str(tmp_path), *options, *report])
        out = capsys.readouterr().out
        return code, out if text else json.loads(out)

    return run_script


def outcomes(report):
    return [entry["outcome"] for entry in report["script"]]


@pytest.mark.parametrize("condition", CONDITIONS)
@pytest.mark.parametrize(
    ("window", "timing"),
    [
        ("400ms", "every"),
        ("2s", "at"),
        pytest.param("400ms", "at", marks=pytest.mark.slow),
        pytest.param("2s", "every", marks=pytest.mark.slow),
    ],
)
def test_every_expectation_has_its_known_outcome(sim, condition, window, timing):
    """Expectations do not affect each other, so all those of one condition share a run."""
    scripts = [
        known for known in KNOWN_SCRIPTS if (known.condition, known.window, known.timing) == (condition, window, timing)
    ]
    _, report = sim(scripts[0].setup_lines + "".join(known.expect_line for known in scripts), "--calm")
    for known, entry in zip(scripts, report["script"][2:], strict=True):
        known.check_entry(entry)


@pytest.mark.parametrize("known", slow_except(SAMPLE, SAMPLE[:3]), ids=str)
def test_known_script_has_its_exit_code(sim, known):
    code, report = sim(known.text, "--calm", seeds=str(KNOWN_SCRIPTS.index(known)))
    known.check_report(report, code)


def test_known_outcomes_catch_a_planted_evaluator_bug(sim, monkeypatch):
    monkeypatch.setattr(expectation.ExpectationCheck, "_describe_write_stall", lambda self, now_us: "")
    known = KnownScript("writes", "for", "all down", "400ms", "at")
    code, report = sim(known.text, "--calm")
    with pytest.raises(AssertionError):
        known.check_report(report, code)


def test_miss_in_some_seeds_is_a_violation(sim):
    code, report = sim("at 1 crash n1\nat 1 expect leader up for 100ms", "--calm", seeds="0..5")
    counts = report["script"][1]["counts"]
    assert code == 1
    assert counts["missed"] == report["violating_seeds"]
    assert counts["met"] == 6 - counts["missed"] > 0


def test_lines_after_a_miss_have_outcomes_and_the_repro_ends_at_the_miss(sim):
    code, report = sim(
        "# a comment\nat 3 get pet\nat 1 workload off\nat 2 expect no writes for 2s\nat 2.5 put pet zebra", "--calm"
    )
    assert code == 1
    assert [(entry["line"], entry["outcome"]) for entry in report["script"]] == [
        (3, "done"),
        (4, "missed"),
        (5, "done"),
        (2, "done"),
    ]
    assert report["script"][-1]["value"] == "zebra"
    assert report["virtual_s"] < 3
    assert run(["sim", "--repro", report["violations"][0]["repro"]]) == 1


def test_text_report_has_every_line_and_the_value_of_a_get(sim):
    code, text = sim("at 1 put pet zebra\nat 2 get pet\nat 3 restart all\nat 4 restart n1", "--calm", text=True)
    rows = [line for line in text.splitlines() if " line " in line]
    assert code == 3
    assert [row.split()[0] for row in rows] == ["done", "done", "needless", "rejected", "verdict"]
    assert "zebra" in rows[1]


def test_failing_seed_reports_its_conditions_and_passes_with_calm(sim):
    script = "at 1 expect writes for 10s"
    code, report = sim(script, "-n", "5", seeds="8")
    conditions = report["violations"][0]["conditions"]
    assert code == 1
    assert (conditions["latency_us"], conditions["slow_message_share"], conditions["fault_kinds"]) == (5_000, 0.05, [])
    assert "latency 5 ms" in sim(script, "-n", "5", seeds="8", text=True)[1]
    assert sim(script, "-n", "5", "--calm", seeds="8")[0] == 0


def test_truncated_lists_keep_their_totals(sim, monkeypatch):
    monkeypatch.setattr(sweep, "FAILURES_MAX", 2)
    monkeypatch.setattr("cluster.sim.sweep.report.REJECTED_LINES_MAX", 1)
    script = "at 0 expect no leader for 1s\nat 1 every 1s for 3s restart n1"
    _, report = sim(script, "--calm", seeds="0..2")
    assert (len(report["violations"]), len(report["refused"])) == (2, 1)
    assert report["totals"] == {"violations": 3, "refused": 3}
    assert report["truncated"] == {"violations": 1, "refused": 2}
    assert report["script"][1]["counts"] == {"rejected": 9}
    assert "1 of 3 failing seeds" in sim(script, "--calm", seeds="0..2", text=True)[1]


def test_wipe_empties_the_disk(sim):
    code, report = sim("at 0.5 put pet zebra\nat 1 crash all\nat 2 wipe all\nat 3 restart all\nat 5 get pet", "--calm")
    assert outcomes(report)[:4] == ["done"] * 4
    assert code == 1, "acknowledged writes are gone"


def test_wiped_follower_catches_up(sim):
    script = (
        "at 0 transfer n1\nat 0.5 put pet zebra\nat 1 crash n3\nat 2 wipe n3\n"
        "at 3 restart n3\nat 5 transfer n3\nat 6 get pet"
    )
    code, report = sim(script, "--calm", seeds="0..2")
    assert (code, report["script"][-1]["values"]) == (0, [{"value": "zebra", "count": 3}])
    assert report["script"][-2]["counts"] == {"done": 3}


@pytest.mark.parametrize("rate", [20, 200])
def test_workload_sets_the_rate(sim, rate):
    _, report = sim(f"at 0 workload {rate}", "--calm")
    exercised = report["exercised"]
    assert 0.7 * 10 * rate < exercised["acked"] + exercised["reads"] < 1.1 * 10 * rate + 50


def test_workload_stops_and_resumes(sim):
    code, report = sim(
        "at 1 workload off\nat 1.5 expect no writes for 2s\nat 4 workload on\nat 4 expect writes for 3s", "--calm"
    )
    assert (code, outcomes(report)) == (0, ["done", "met", "done", "met"])


@pytest.mark.parametrize("name", known_commands.KNOWN_COMMANDS)
def test_commands_have_their_known_outcomes(sim, name):
    code, report = sim(known_commands.script_text(name), "--calm")
    known_commands.check_report(name, report, code)
