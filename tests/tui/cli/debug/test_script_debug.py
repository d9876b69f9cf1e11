"""`debug --script` runs the same script as `sim`, and both report side effects and lines that did not run."""

import json

import pytest

from cluster.sim.run_policy import describe_implied_settings
from cluster.sim.setup import Setup
from cluster.sim.sweep import seeds
from tui.cli import run
from tui.cli.debug import script_debug

pytestmark = pytest.mark.exhaustive

REJOIN = "at 1 isolate followers.1 for 5s\nat 2 expect leader leader for 8s\n"
LATE_LINE = "# a comment\nat 1 crash n3\nat 1.5 expect n3 up for 1s\nat 12 crash n2\n"


@pytest.fixture
def scripted(tmp_path, capsys, monkeypatch):
    """Run `sim` or `debug` on seed 0, and return the exit code, the JSON report and standard error."""
    monkeypatch.setattr(seeds, "SHRUNK_FAILURES_PER_CHECKER", 0)
    monkeypatch.chdir(tmp_path)

    def run_script(command, script, *options):
        (tmp_path / "script.txt").write_text(script)
        start = ["sim", "--seeds", "0"] if command == "sim" else ["debug", "0", "--do", "find crash"]
        code = run([*start, "--calm", "--script", "script.txt", "--json", *options])
        out, err = capsys.readouterr()
        return code, json.loads(out) if out else None, err

    return run_script


def outcomes(report):
    return [(entry["line"], entry["outcome"]) for entry in report["script"]]


def codes(report):
    return [warning["code"] for warning in report["warnings"]]


@pytest.mark.parametrize(
    ("script", "options", "code"),
    [
        ("at 1 every 2s for 6s crash n3 for 500ms", (), 0),
        ("at 1 put a b\nat 2 get a\nat 3 crash n2\nat 4 restart n2\nat 5 expect n2 up within 1s", (), 0),
        ("at 1 restart n2", (), 3),
        ("at 1 put a b", ("--faults", "pause"), 0),
        (LATE_LINE, ("--keep-going",), 1),
    ],
)
def test_debug_performs_the_same_run_as_sim(scripted, script, options, code):
    sim_code, simulated, _ = scripted("sim", script, *options)
    debug_code, debugged, _ = scripted("debug", script, *options)
    assert sim_code == debug_code == code
    for field in ("script", "steps", "notes", "warnings"):
        assert debugged[field] == simulated[field]


def test_every_repeats_in_the_debugger(scripted):
    _, report, _ = scripted("debug", "at 1 every 2s for 6s crash n3 for 500ms")
    assert len(report["answers"][0]["hits"]) == 3


def test_debug_names_the_missed_expectation_and_the_lines_after_it(scripted):
    code, report, err = scripted("debug", LATE_LINE)
    assert (code, outcomes(report)) == (1, [(2, "done"), (3, "missed"), (4, "not_run")])
    assert "MISSED: line 3" in err
    assert "not run: line 4: at 12 crash n2" in err
    assert "--keep-going" in err
    _, report, _ = scripted("debug", LATE_LINE, "--keep-going")
    assert len(report["answers"][0]["hits"]) == 2


def test_miss_is_reported_even_if_no_command_reaches_it(tmp_path):
    (tmp_path / "script.txt").write_text(LATE_LINE)
    assert run(["debug", "0", "--calm", "--script", str(tmp_path / "script.txt"), "--do", "step"]) == 1


def test_script_that_cannot_be_debugged_is_rejected(scripted, monkeypatch):
    code, _, err = scripted("debug", "at 1 freeze")
    assert (code, "script.txt:1:1: freeze cannot be simulated" in err) == (2, True)
    monkeypatch.setattr(script_debug, "RECORDED_STEPS_MAX", 1_000)
    code, _, err = scripted("debug", "at 3600 crash n1")
    assert (code, "too long to debug" in err) == (2, True)


def test_keep_going_shows_the_deposed_leader_and_is_saved_in_the_repro(scripted, capsys):
    assert outcomes(scripted("sim", REJOIN)[1]) == [(1, "done"), (2, "met")]
    _, stopped, _ = scripted("sim", REJOIN, "--break", "pre_vote")
    assert outcomes(stopped) == [(1, "not_run"), (2, "not_run")]
    assert "script_cut_short" in codes(stopped)
    code, report, _ = scripted("sim", REJOIN, "--break", "pre_vote", "--keep-going")
    assert (code, outcomes(report), codes(report)) == (1, [(1, "done"), (2, "missed")], [])
    (violation,) = report["violations"]
    assert violation["evidence"] == stopped["violations"][0]["evidence"]
    assert run(["sim", "--repro", violation["repro"], "--json"]) == 1
    replayed = json.loads(capsys.readouterr().out)
    assert (replayed["same"], outcomes(replayed)) == (True, outcomes(report))
    assert run(["debug", violation["repro"], "--do", "to violation"]) == 1
    assert "leader for 8s" in capsys.readouterr().out  # the repro opens at the first violation, and this is the next


def test_keep_going_does_not_hide_a_violation_or_change_a_passing_run(scripted):
    assert scripted("sim", "at 1 put a b", "--break", "pre_vote", "--keep-going")[0] == 1
    assert scripted("sim", REJOIN, "--keep-going")[1]["trace_hash"] == scripted("sim", REJOIN)[1]["trace_hash"]


@pytest.mark.parametrize(
    ("script", "options", "note"),
    [
        ("at 2 pause n3 3s", (), "a tenth of the live rate"),
        ("at 2 pause n3 3s\nat 6 rumor hi", (), "'at 6 rumor hi' makes gossip"),
        ("at 1 tune fanout 2", (), "'at 1 tune fanout 2' makes gossip"),
        ("at 1 expect n2 not suspected for 1s", (), "'at 1 expect n2 not suspected for 1s' makes gossip"),
        ("at 1 put a b", ("--set", "fanout=2"), "--set makes gossip"),
        ("at 1 put a b", ("--break", "ignore_local_pause"), "turns on --gossip"),
        ("at 1 drift n2 1.1 for 1s", (), "turns off lease reads"),
        ("at 1 expect writes within 1s", (), "adds a client"),
    ],
)
def test_side_effect_on_the_configuration_is_noted(scripted, script, options, note):
    _, report, _ = scripted("sim", script, *options)
    assert sum(note in each for each in report["notes"]) == 1


FASTER = "ten times as fast as by default (the live rate)"
SLOW = "gossip runs at a tenth of the live rate"
UNTIL_TUNED = f"until the interval is tuned, gossip runs {FASTER}, because of"


@pytest.mark.parametrize("command", ["sim", "debug"])
def test_line_that_sets_the_gossip_interval_gets_no_note(scripted, command):
    _, report, err = scripted(command, "at 0 tune interval 1s", "-n", "3")
    assert (report["notes"], err) == ([], "")


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({"script": ("at 0 rumor hi", "at 0 tune fanout 2 interval 2s")}, []),
        ({"script": ("at 0 every 1s tune interval 2s",)}, []),
        ({"script": ("at 0 tune interval 2s",), "tuning": (("fanout", "2"),)}, []),
        ({"script": ("at 1 rumor hi",), "tuning": (("interval", "2s"),)}, []),
        ({"script": ("at 5 tune interval 2s",)}, [f"{UNTIL_TUNED} 'at 5 tune interval 2s'"]),
        ({"script": ("at 1 rumor hi", "at 5 tune interval 2s")}, [f"{UNTIL_TUNED} 'at 1 rumor hi'"]),
        ({"overrides": ("before 9 tune interval 2s",), "tuning": (("fanout", "2"),)}, [f"{UNTIL_TUNED} --set"]),
        ({"overrides": ("before 1 tune interval 2s",), "tuning": (("fanout", "2"),)}, []),
        ({"tuning": (("acceptable-pause", "3s"),)}, [f"--set makes gossip {FASTER} for the whole run"]),
        ({"tuning": (("fanout", "2"),)}, [f"--set makes gossip and failure detection {FASTER} for the whole run"]),
        ({"script": ("at 1 heal",), "overrides": ("before 9 tune interval 100ms",)}, []),
        ({"script": ("at 1 heal",), "overrides": ("before 9 set interval_us 100ms",)}, []),
        (
            {"script": ("at 1 heal",), "overrides": ("before 9 tune threshold 1",)},
            [f"{SLOW}; for the live rate, add --set interval=100ms"],
        ),
        (
            {"script": ("at 1 heal",), "overrides": ("before 9 rumor hi",)},
            [f"{SLOW}, so suspecting a node takes about 4 s; for the live rate, add --set interval=100ms"],
        ),
        (
            {"injected_bugs": ("ignore_local_pause",), "tuning": (("interval", "2s"),)},
            ["the injected bug turns on --gossip: the key workload and longer crashes"],
        ),
    ],
)
def test_gossip_rate_note_covers_only_what_the_user_has_not_set(fields, expected):
    assert describe_implied_settings(Setup(seed=0, **fields)) == expected


def test_command_without_effect_keeps_its_branch_and_exit_code(capsys):
    commands = ["to 500", "restart n3", "compare", "undo", "crash n3", "branch b"]
    assert run(["debug", "4", "--calm", "--json", *(f"--do={command}" for command in commands)]) == 0
    answers = json.loads(capsys.readouterr().out)["answers"]
    assert [answer["future"] for answer in answers] == ["a", "b", "b", "a", "c", "b"]
    assert answers[1]["no_effect"].startswith("n3 is not down")
    assert "\nno effect: n3 is not down" in answers[1]["text"]
    assert "no_effect" not in answers[4]


def test_options_that_do_not_apply_are_named(scripted, capsys):
    assert "--for: ignored" in scripted("debug", "at 1 put a b", "--for", "1s")[2]
    _, report, _ = scripted("sim", REJOIN, "--break", "pre_vote")
    assert run(["sim", "--repro", report["violations"][0]["repro"], "-n", "3"]) == 1
    out, err = capsys.readouterr()
    assert "--nodes: ignored" in err
    assert out.splitlines()[-1] == "verdict    VIOLATION: pre-vote quorum"
