"""`faultline export FILE --to jsonl|history|stdin|script`: convert a recording for other tools and commands."""

import os
import sys
from contextlib import closing

import click
import msgspec

from cluster.core.errors import UsageError
from cluster.telemetry.event_types.exported_names import exported_name
from cluster.telemetry.event_types.traffic import KIND_USER_NODES, StdinWritten
from cluster.telemetry.events import Event, LabOpened
from cluster.text.escaping import escape_controls
from tui.cli.lab.replay import open_recording
from tui.cli.script_report import print_warnings
lazy from cluster.lab.session.recorded_reenactment import read_used_events
lazy from cluster.sim.reenactment.script import format_script
lazy from cluster.telemetry.history.history_json import to_json_record
lazy from cluster.telemetry.reducers.heartbeat_reports import decode_report


@click.command("export")
@click.argument("file", type=click.Path(dir_okay=False))
@click.option(
    "--to",
    "kind",
    type=click.Choice(["jsonl", "history", "stdin", "script"], case_sensitive=False),
    default="jsonl",
    show_default=True,
    help="What to export: all events (jsonl), client operations for `faultline check` (history), the standard "
    "input of a `faultline own` node (stdin), or the commands for `faultline live --script` (script).",
)
@click.option("--node", default="", metavar="ID", help="With --to stdin, the node whose input is exported.")
@click.option(
    "--start",
    type=click.IntRange(1),
    help="If the node was restarted, export the input of its Nth process.  [default: 1]",
)
def command(file: str, kind: str, node: str, start: int | None) -> int:
    """Export a recording as events, a client history, a node's input or a script.

    FILE is a recording, which --record writes, or a repro file saved by `sim`. The result goes to standard output.
    """
    if kind == "stdin":
        return _export_stdin(file, node.strip().lower(), start or 1)
    if node or start:
        raise UsageError("--node and --start require --to stdin")
    if kind == "script":
        return _export_script(file)
    encoder = msgspec.json.Encoder()
    out = sys.stdout.buffer
    with closing(open_recording(file)) as recording:
        lines = (
            map(to_json_record, recording.history())
            if kind == "history"
            else map(_event_to_dict, recording.events(0, recording.event_count))
        )
        for line in lines:
            out.write(escape_controls(encoder.encode(line).decode()).encode() + b"\n")
    out.flush()
    print_warnings(recording.list_warnings())
    return 0


def _export_script(file: str) -> int:
    with closing(open_recording(file)) as recording:
        try:
            script = format_script(read_used_events(recording), _name_output_file())
        except UsageError as error:
            raise UsageError(f"--to script: {error}") from error
    sys.stdout.buffer.write(script.encode())
    sys.stdout.buffer.flush()
    print_warnings(recording.list_warnings())
    return 0


def _name_output_file() -> str:
    """Return the file to which standard output is redirected, or a placeholder if the system does not name one."""
    path = os.path.realpath("/dev/stdout")
    is_named = os.path.isfile(path) and not path.startswith("/dev/")  # macOS resolves it only to /dev/fd/1
    if not is_named or not path.isprintable():  # a line break would end the script's comment
        return "FILE"
    return os.path.relpath(path)


def _export_stdin(file: str, node: str, start_number: int) -> int:
    """Write the standard input that a user-supplied node received, so that its program can be rerun alone.

    `start_number` selects the node's process: 1 for the first, 2 for the one after the first restart, and so on.
    """
    with closing(open_recording(file)) as recording:
        lab = recording.event(0) if recording.event_count else None
        # A simulated run does not record its nodes' input.
        if not isinstance(lab, LabOpened) or lab.kind != KIND_USER_NODES or lab.run == "sim":
            raise UsageError(f"--to stdin: {file} was not recorded by `faultline own`")
        if lab.servers:
            raise UsageError(
                f"--to stdin: {file} is a recording of servers, which read no messages from stdin; try --to history"
            )
        if node not in lab.nodes:
            raise UsageError(f"--to stdin requires --node (choose from {', '.join(lab.nodes)})")
        starts = 0
        for event in recording.events(0, recording.event_count):
            if isinstance(event, StdinWritten) and event.node == node:
                starts = max(starts, event.epoch)
                if event.epoch == start_number:
                    _write_input(event.data)
    sys.stdout.buffer.flush()
    if start_number > starts:
        raise UsageError(f"--start {start_number} is out of range (recorded processes of {node}: {starts})")
    if start_number < starts:
        print(
            f"faultline: {node} was restarted; this is the input of process {start_number} of {starts} (use --start to "
            "select another)",
            file=sys.stderr,
        )
    print_warnings(recording.list_warnings())
    return 0


def _write_input(data: bytes) -> None:
    """Write the exact bytes, except to a terminal, which would interpret control characters."""
    if sys.stdout.isatty():
        data = "\n".join(map(escape_controls, data.decode(errors="replace").split("\n"))).encode()
    sys.stdout.buffer.write(data)


def _event_to_dict(event: Event) -> dict[str, object]:
    """Convert an event to a dict with named fields. The wire format uses positional arrays."""
    if isinstance(event, StdinWritten):
        text = event.data.decode(errors="replace")
        return {"event": "StdinWritten", "at_us": event.at_us, "node": event.node, "epoch": event.epoch, "data": text}
    return {"event": exported_name(type(event))} | _struct_to_dict(event)


def _struct_to_dict(record: msgspec.Struct) -> dict[str, object]:
    """Return a record's fields under their serialized names, which stay the same if a Python attribute is renamed."""
    values = map(_to_json_value, msgspec.structs.astuple(record))
    return dict(zip(record.__struct_encode_fields__, values, strict=True))


def _to_json_value(value: object) -> object:
    if isinstance(value, msgspec.Struct):
        return _struct_to_dict(value)
    if isinstance(value, tuple):
        return [_to_json_value(item) for item in value]
    if isinstance(value, dict):
        return {str(key): item for key, item in value.items()}
    if isinstance(value, bytes):  # only `NodeState.heartbeats`
        report = decode_report(value)
        if report is None:
            return None
        tuning, peers = report
        return {
            "tuning": _struct_to_dict(tuning),
            "peers": {peer: _to_json_value(each) for peer, each in peers.items()},
        }
    return value
