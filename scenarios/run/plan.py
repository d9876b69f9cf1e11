"""Validates the user's options for an incident run, and works out what the run will do. Starts no process."""

import random
from pathlib import Path
from typing import Any

import msgspec

from scenarios.catalog import Incident
from scenarios.packs.code import resolve_process_module
from scenarios.records import RunParams
from scenarios.run.backend_overrides import BackendOverrides, parse_backend_overrides
from scenarios.run.external_servers import check_external_servers, check_servers_can_freeze
from scenarios.spec.faults import failpoints_of
from scenarios.spec.model import IncidentSpec
from scenarios.spec.settings import resolve_settings, spec_for_settings, without_faults
from scenarios.watch.request import RunOptions


class RunPlan(msgspec.Struct, frozen=True):
    """The inputs of one run.

    Attributes:
        spec: The incident spec, without the processes, links and faults that the options disable.
        workload: The input generated from the seed, which replaces `$workload` in process arguments.
        failpoints: The failpoints at which the user may inject a fault, as "NAME@PROCESS". An example is
            "pay.before_charge@w1".
        waits_for_go: Whether the workload starts only when the UI sends the command `START_WORKLOAD`.
    """

    spec: IncidentSpec
    options: RunOptions
    params: RunParams
    workload: list[dict[str, Any]]
    backend_overrides: BackendOverrides
    failpoints: tuple[str, ...]
    waits_for_go: bool

    @property
    def can_freeze(self) -> bool:
        return self.options.is_manual or self.waits_for_go

    @property
    def is_changed(self) -> bool:
        """Whether the settings, faults or workload may differ from the incident's broken or fixed defaults."""
        has_other_settings = self.params.settings != self.spec.variant_settings(self.options.variant)
        return bool(self.options.without) or self.options.is_manual or has_other_settings


def plan_run(incident: Incident, options: RunOptions, seed: int, *, has_ui: bool) -> RunPlan:
    """Plan a run. Raise `UsageError` for invalid options."""
    spec = incident.spec
    settings = resolve_settings(spec, options.variant, options.settings)
    overrides = parse_backend_overrides(spec.backends, options.backends, spec.slug)
    check_external_servers(spec, settings, overrides)
    if options.is_manual and options.answers is None:
        check_servers_can_freeze(spec, settings, overrides)
    params = RunParams(spec.slug, options.variant, settings, seed, options.scale)
    workload = [] if "workload" in options.without else incident.workload_module.workload(random.Random(seed))
    spec = spec_for_settings(spec, settings)
    if "faults" in options.without:
        spec = without_faults(spec)
    if incident.pack is not None:
        spec = _with_pack_modules(spec, incident.pack)
    processes = {proc.name for proc in spec.processes}
    failpoints = tuple(name for name in failpoints_of(incident.spec.faults) if name.partition("@")[2] in processes)
    return RunPlan(spec, options, params, workload, overrides, failpoints, options.waits_for_go and has_ui)


def _with_pack_modules(spec: IncidentSpec, pack_dir: Path) -> IncidentSpec:
    """Return the spec with importable module names for the processes of a pack."""
    processes = tuple(
        msgspec.structs.replace(proc, module=resolve_process_module(pack_dir, proc.module)) for proc in spec.processes
    )
    return msgspec.structs.replace(spec, processes=processes)
