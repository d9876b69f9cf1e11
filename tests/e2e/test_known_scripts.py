"""Scripts with known outcomes in a live lab. `tests/tui/cli/debug/test_sim_scripts.py` runs them in the simulator."""

import json

import pytest

from tests import known_commands
from tests.e2e.cli_process import faultline
from tests.known_scripts import EXPECT_AT_S, NODES, sample

SAMPLE = sample(30)
IN_DEFAULT_SUITE = ("put is a write",)
IN_EXHAUSTIVE_SUITE = (SAMPLE[0], "needless")


def with_marks(cases):
    marks = dict.fromkeys(IN_DEFAULT_SUITE, ()) | dict.fromkeys(IN_EXHAUSTIVE_SUITE, pytest.mark.exhaustive)
    return [pytest.param(case, marks=marks.get(case, pytest.mark.slow)) for case in cases]


def run_live(runtime, script, length_s):
    """The `lan` profile has long election timeouts, so a busy machine does not change the leader."""
    options = ("-n", str(NODES), "--profile", "lan", "--for", f"{length_s}s", "--json", "--script", "-")
    done = faultline(runtime, "live", "--headless", *options, stdin=script.encode(), within_s=60)
    return json.loads(done.stdout), done.returncode


@pytest.mark.processes
@pytest.mark.parametrize("known", with_marks(SAMPLE), ids=str)
def test_known_script_has_its_outcome(runtime, known):
    known.check_report(*run_live(runtime, known.text, EXPECT_AT_S + 2.5))


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", with_marks(known_commands.KNOWN_COMMANDS))
def test_commands_have_their_known_outcomes(runtime, name):
    report, code = run_live(runtime, known_commands.script_text(name), 6.5)
    known_commands.check_report(name, report, code)
    needless = [entry for entry in report["script"] if entry["outcome"] == "needless"]
    assert len(report["needless"]) == len(needless), "the final heal is no script line"
    assert [entry["value"] for entry in report["script"] if "value" in entry] == (
        ["zebra"] if name == "put is a write" else []
    )
