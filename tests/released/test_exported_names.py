"""The names in `export` and `--json` output stay the same when a class or a field is renamed in the source.

`exported_names.json` lists them. Later releases may add names, so the tests only require that none is missing.
"""

import json
from pathlib import Path
from typing import get_args

import pytest

from cluster.telemetry.events import Event
from cluster.telemetry.exported_names import exported_name
from tests.released.samples import FIRST, SECOND, copied
from tui.cli import run

EXPECTED = json.loads(Path(__file__).with_name("exported_names.json").read_text())
RECORDINGS = (FIRST / "recording-1.flt", SECOND / "recording-1.flt", SECOND / "recording-1-messages.flt")
COMMANDS = {
    "export": ([], RECORDINGS),
    "replay": (["--chapters", "--json"], RECORDINGS),
    "check": (["--json"], RECORDINGS),
    "debug": (["--do", "to end", "--do", "why role leader", "--json"], RECORDINGS[-1:]),
}


def key_paths(value, prefix=""):
    """Return the dotted path of every key in a JSON value."""
    if isinstance(value, list):
        return {path for item in value for path in key_paths(item, prefix)}
    if not isinstance(value, dict):
        return set()
    paths = {prefix + key for key in value}
    for key, item in value.items():
        paths |= key_paths(item, f"{prefix}{key}.")
    return paths


def test_every_event_keeps_its_exported_name_and_field_order():
    current = {exported_name(kind): kind.__struct_encode_fields__ for kind in get_args(Event)}
    for name, text in EXPECTED["events"].items():
        fields = text.split()
        assert list(current[name][: len(fields)]) == fields, name


@pytest.mark.parametrize("command", COMMANDS)
def test_output_for_released_recordings_keeps_its_keys(command, tmp_path, capsys):
    options, recordings = COMMANDS[command]
    paths = set()
    for recording in recordings:
        assert run([command, copied(recording, tmp_path), *options]) == 0
        output = capsys.readouterr().out
        if command == "export":
            for event in map(json.loads, output.splitlines()):
                paths |= key_paths(event, f"{event['event']}.")
        else:
            paths |= key_paths(json.loads(output))
    assert set(EXPECTED["keys"][command].split()) - paths == set()
