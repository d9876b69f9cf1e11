"""Selects the incident for a drill from the command-line options.

An explicit seed selects the same drill for every user, regardless of their practice history and custom incidents.
"""

import os
import time
from typing import TYPE_CHECKING

from cluster.core.errors import FaultlineError, UsageError
from cluster.text.documents import has_toml_suffix
from tui.cli.user_paths import drills_home
lazy from cluster.commands.normalization import match_name
lazy from scenarios.backends.redis.embedded import find_server_program
lazy from scenarios.catalog import builtin_summaries, load_pack_specs, load_specs, scan_packs
lazy from scenarios.drill.launch.factory import load_drill_spec
lazy from scenarios.drill.launch.selection import filter_by_family, pick_cause, pick_incident, seeded_specs
lazy from scenarios.drill.model.plan import LAB
lazy from scenarios.drill.report.history import load_all
lazy from scenarios.drill.servers.loading.systems import SYSTEMS, normalize_system
lazy from scenarios.packs.discovery import SPEC_FILE
lazy from scenarios.run.backend_overrides import check_packages
lazy from scenarios.spec.backends import needed_backends
lazy from scenarios.spec.causes import RANDOM_CAUSE, spec_for_cause
lazy from scenarios.spec.served import require_served
lazy from tui.modes.incidents.state import BROKEN

if TYPE_CHECKING:
    from scenarios.spec.model import IncidentSpec

DEFAULT_LEVEL = 2
# A first incident is one of these: each has two processes, needs no server, and assumes no knowledge of a protocol.
_FIRST_SLUGS = ("double-refund", "idempotency-key-collision")


def choose_incident(
    slug: str, family: str, seed: int | None, effective_seed: int, *, any_incident: bool, lab: bool, cause: str = ""
) -> IncidentSpec:
    """Return the spec of the incident to drill. Raise `UsageError` for conflicting options.

    Args:
        slug: The name of an incident, such as "stale-lock-holder", or "" to select one automatically.
        family: The `--family` option, which limits the selection to one category of incidents, or "".
        seed: The `--seed` option, or None. If it is given, the practice history is ignored.
        effective_seed: The seed to use: `seed`, or a random one if that is None.
        any_incident: The `--random` option, which also ignores the practice history.
        lab: The `--lab` option, which selects a fault in a lab cluster instead of a catalog incident.
        cause: The `--cause` option, or "". Without it, the cause varies only if there is neither a slug nor a seed.
    """
    if sum(map(bool, (slug, family or any_incident, lab))) > 1:
        raise UsageError("choose only one of SLUG, --random (or --family) and --lab")
    if slug or lab:
        return load_drill_spec(LAB if lab else slug, effective_seed, cause)
    if cause not in ("", RANDOM_CAUSE) and seed is None:
        raise UsageError(f"--cause {cause} requires the SLUG of an incident; or use --cause {RANDOM_CAUSE}")
    if seed is None:
        candidates = [spec for spec in (*load_specs(), *load_pack_specs()) if spec.drill.diagnoses]
    else:
        candidates = seeded_specs(load_specs())
    if family:
        candidates = filter_by_family(candidates, family)
    history = [] if any_incident or seed is not None else load_all(drills_home())[0]
    incident_drills = [drill for drill in history if drill.log.plan.slug != LAB and drill.log.servers is None]
    has_practised = any(drill.is_own_practice for drill in incident_drills)
    is_first = seed is None and not (any_incident or family or has_practised)
    if is_first:
        candidates = [spec for spec in candidates if spec.slug in _FIRST_SLUGS] or candidates
    if seed is None:  # if none can run, the drill's error says what to install
        candidates = [spec for spec in candidates if not find_missing_backend(spec)] or candidates
    spec = pick_incident(candidates, effective_seed, history, time.time())
    if seed is None:
        require_served(spec)
        return spec_for_cause(spec, pick_cause(spec, effective_seed, history))
    return load_drill_spec(spec.slug, seed, cause)


def is_newcomer() -> bool:
    """Return whether the user has yet to finish a drill."""
    history, _ = load_all(drills_home())
    return not any(drill.ended for drill in history)


def find_missing_backend(spec: IncidentSpec) -> str:
    """Return what to install before the incident can run, or ""."""
    try:
        backends = needed_backends(spec.backends, spec.variant_settings(BROKEN))
        check_packages(backends, {})
        if any(backend.kind == "redis" for backend in backends.values()):
            find_server_program()
    except (FaultlineError, OSError) as error:
        return str(error)
    return ""


def is_server_system(slug: str) -> bool:
    """Return whether SLUG names a server drill or one of its files. The user's incident of that name comes first."""
    if has_toml_suffix(slug) and os.path.basename(slug) != SPEC_FILE:
        return True
    if normalize_system(slug) not in SYSTEMS or os.path.exists(os.path.join(slug, SPEC_FILE)):
        return False
    return not match_name(
        slug, [row.slug for row in (*builtin_summaries(), *(pack.row for pack in scan_packs().entries))]
    )
