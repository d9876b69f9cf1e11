"""A real lab's recording becomes a script, a re-enactment and a repro."""

import json

import pytest

from tests.e2e.cli_process import faultline

pytestmark = pytest.mark.processes


def list_typed_faults(runtime, recording):
    events = map(json.loads, faultline(runtime, "export", recording).stdout.splitlines())
    return [event["asked"].split(" for ")[0] for event in events if event["event"] == "FaultBegan"]


def test_recording_without_messages_is_saved_as_a_script_and_branched(runtime):
    first, second, repro = (str(runtime / name) for name in ("first.flt", "second.flt", "branch.json"))
    live = ("live", "--headless", "-n", "3", "--profile", "lan", "--script", "-", "--record")
    faultline(runtime, *live, first, stdin=b"at 1 isolate leader\nat 4 heal\n")

    script = faultline(runtime, "export", first, "--to", "script").stdout
    assert "--profile lan" in script.splitlines()[0]
    faultline(runtime, *live, second, stdin=script.encode())
    assert list_typed_faults(runtime, second) == ["isolate leader"]

    refused = faultline(runtime, "debug", first, "--do", "why")
    assert (refused.returncode, "--what-if" in refused.stderr) == (2, True)

    done = faultline(runtime, "debug", first, "--what-if", "--do", "why", "--do", "heal", "--do", f"save {repro}")
    assert done.returncode == 0, done.stderr
    assert done.stdout.startswith("This simulation ")
    assert "Fault #1 began: isolate" in done.stdout
    assert faultline(runtime, "sim", "--repro", repro).returncode == 0
