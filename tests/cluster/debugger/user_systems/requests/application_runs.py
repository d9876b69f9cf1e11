"""Builds the debugger's run of an application from a few records."""

from pathlib import Path

from msgspec.structs import replace

from cluster.debugger.user_systems.run import ObservedRun
from cluster.lab.session.recorded_trace import END_OF_TIME_US
from cluster.lab.session.recording import Recording
from cluster.telemetry.event_types.requests import RequestRecord, RequestsLogged

RECORDING = Path(__file__).parents[4] / "released/03a7d3d73/recording-1-application.flt"
NAMES = ("buyer", "web", "worker", "redis", "db", "bank", "mail", "search", "audit")
NODES = {name: f"n{number}" for number, name in enumerate(NAMES, 1)}


def request(number, route, text, sent_ms, ended_ms, result="OK", **fields):
    source, target = (NODES[name] for name in route.split())
    connection = int(source[1:] + target[1:])
    shape = text.split()[0]
    return RequestRecord(
        number, connection, source, target, text, shape, sent_ms * 1000, ended_ms * 1000, result, **fields
    )


def build_run(requests, *events, **lab_fields):
    recording = Recording(str(RECORDING))
    opened = recording.event(0)
    recording.close()
    servers = [replace(opened.servers[0], node=NODES[name], name=name, is_driver=name == "buyer") for name in NAMES]
    opened = replace(opened, at_us=0, nodes=tuple(NODES.values()), servers=tuple(servers), **lab_fields)
    run = ObservedRun(opened, over=True)
    for event in (RequestsLogged(0, tuple(requests)), *events):
        run.add_event(event)
    run.merge_until(END_OF_TIME_US)
    return run
