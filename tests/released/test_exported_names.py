"""The names in `export` and `--json` output stay the same when a class or a field is renamed in the source.

`exported_names.json` lists them. Later releases may add names, so the tests only require that none is missing.
"""

import json
from pathlib import Path
from pkgutil import resolve_name
from typing import get_args

import msgspec
import pytest

from cluster.debugger.claims import Tagged
from cluster.telemetry.event_types.exported_names import exported_name
from cluster.telemetry.events import Event
from cluster.telemetry.tracing import turn_reports
from scenarios.drill.saved.saved_drill import SavedDrill, from_document
from tests.released.json_keys import key_paths
from tests.released.samples import FIRST, SECOND, copied
from tui.cli import run
from tui.cli.drill.report import build_drill_json

EXPECTED = json.loads(Path(__file__).with_name("exported_names.json").read_text())
RECORDINGS = (FIRST / "recording-1.flt", SECOND / "recording-1.flt", SECOND / "recording-1-messages.flt")
CLAIM_MODULES = (
    "cluster.debugger.claims",
    "cluster.debugger.detector.claims",
    "cluster.debugger.gossip.claims",
    "cluster.debugger.user_systems.claims",
    "cluster.debugger.raft.claims",
    "cluster.debugger.raft.election_claims",
    "cluster.debugger.raft.entry_claims",
)
COMMANDS = {
    "export": ([], RECORDINGS),
    "replay": (["--chapters", "--json"], RECORDINGS),
    "check": (["--json"], RECORDINGS),
    "debug": (["--do", "to end", "--do", "why role leader", "--json"], RECORDINGS[-1:]),
}


def nested_key_paths(type_info, prefix):
    """Return the dotted path of every key that a value of this type can have. `export` names all struct fields."""
    if isinstance(type_info, msgspec.inspect.StructType | msgspec.inspect.NamedTupleType):
        paths = set()
        for field in type_info.fields:
            paths |= {prefix + field.encode_name, *nested_key_paths(field.type, f"{prefix}{field.encode_name}.")}
        return paths
    children = [getattr(type_info, name) for name in ("item_type", "value_type") if hasattr(type_info, name)]
    children += [*getattr(type_info, "types", ()), *getattr(type_info, "item_types", ())]
    return {path for child in children for path in nested_key_paths(child, prefix)}


def find_subclasses(base):
    """Return the direct and indirect subclasses of a class."""
    return [found for child in base.__subclasses__() for found in (child, *find_subclasses(child))]


@pytest.mark.preflight
def test_every_event_keeps_its_exported_name_and_field_order():
    current = {exported_name(kind): kind.__struct_encode_fields__ for kind in get_args(Event)}
    for name, text in EXPECTED["events"].items():
        fields = text.split()
        assert list(current[name][: len(fields)]) == fields, name


@pytest.mark.parametrize("name", EXPECTED["nested_event_keys"])
def test_structs_inside_an_event_keep_their_keys(name):
    (event_type,) = [kind for kind in get_args(Event) if exported_name(kind) == name]
    paths = nested_key_paths(msgspec.inspect.type_info(event_type), "")
    assert set(EXPECTED["nested_event_keys"][name].split()) - paths == set()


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


def test_drill_report_keeps_its_keys():
    released = (SECOND / "drill-1-stdout.json").read_bytes()
    report = build_drill_json(from_document(msgspec.json.decode(released), SavedDrill, "sample"))
    assert key_paths(json.loads(released)) - key_paths(json.loads(msgspec.json.encode(report))) == set()


@pytest.mark.parametrize("path", EXPECTED["records"])
def test_record_serialized_by_field_name_keeps_its_keys(path):
    """To rename a field of a struct, keep its key with `msgspec.field(name=...)`. The class itself may be renamed."""
    record_type = resolve_name(path)
    keys = record_type._fields if issubclass(record_type, tuple) else record_type.__struct_encode_fields__
    assert set(EXPECTED["records"][path].split()) - set(keys) == set()


def test_debugger_claims_keep_their_tags_and_keys():
    for module in CLAIM_MODULES:
        resolve_name(module)
    current = {kind.__struct_config__.tag: kind.__struct_encode_fields__ for kind in find_subclasses(Tagged)}
    for tag, text in EXPECTED["claims"].items():
        assert set(text.split()) - set(current[tag]) == set(), tag


@pytest.mark.parametrize(
    ("group", "decoders"),
    [
        ("inputs", turn_reports._INPUT_DECODERS),
        ("raft_events", turn_reports._RAFT_EVENT_DECODERS),
        ("gossip_events", turn_reports._GOSSIP_EVENT_DECODERS),
    ],
)
def test_class_names_stored_in_recordings_are_decodable(group, decoders):
    assert set(EXPECTED["turn_types"][group].split()) - set(decoders) == set()
