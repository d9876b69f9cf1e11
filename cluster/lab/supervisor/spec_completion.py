"""Completes a user's `LabSpec` with its nodes and zones, which options, a script and a data directory can each give."""

from typing import NamedTuple

from msgspec.structs import replace

from cluster.commands.zone_options import read_zones
from cluster.lab.supervisor.data_dir import apply_stored_membership
from cluster.lab.supervisor.profiles import check_spec, nodes_of
from cluster.telemetry.specs import LabSpec


class CompletedSpec(NamedTuple):
    """A valid spec, and its script without the lines that declare zones."""

    spec: LabSpec
    script: str


def complete_spec(spec: LabSpec, zones: str = "", script: str = "", script_name: str = "script") -> CompletedSpec:
    """Add the data directory's nodes, and the zones of `--zones` or a script. Raise `UsageError` if they conflict.

    The zones decide the number of nodes if `spec.nodes` is 0 and the data directory is new.
    """
    stored = apply_stored_membership(spec)
    is_size_chosen = bool(spec.nodes or stored.node_names)
    zoned = read_zones(zones, script, script_name, nodes_of(stored) if is_size_chosen else ())
    completed = replace(stored, zones=zoned.zones, nodes=len(zoned.zones.nodes) or stored.nodes)
    check_spec(completed)
    return CompletedSpec(completed, zoned.text)
