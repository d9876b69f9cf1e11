"""Loads the variants of a server file that its `[explore]` table lists.

Invariant: a setup's parameter applies only if the server file lists its value, so a repro cannot add to a command.
"""

from collections.abc import Mapping

from msgspec.structs import replace

from cluster.server_file.config import NO_WORKLOAD
from cluster.server_file.errors import ServerFileError
from cluster.server_file.loading import require_programs
from cluster.server_file.model import ServerFile
from cluster.server_file.placeholders import list_secrets, list_tokens
from cluster.user_systems.server_spec import load_servers
from cluster.user_systems.sim.explore.choices import Exploration
from cluster.user_systems.sim.plan import SweepPlan
from cluster.user_systems.sim.run.launcher import Launcher
from cluster.user_systems.sim.servers.files import outline_servers
from cluster.user_systems.sim.setup import ProgramSetup


def read_exploration(file: ServerFile, *, varies_workload: bool, varies_servers: bool) -> Exploration:
    """Raise `UsageError` if one of the file's choices is invalid, which a seed might otherwise show much later."""
    workloads = file.explore.workloads if varies_workload else ()
    for workload in workloads:
        _reload(file, workload, {})
    layouts = {}
    for name, values in file.explore.params.items():
        for value in dict.fromkeys(values):
            variant = _reload(file, file.workload, {name: value})
            require_programs(variant)
            if _list_passwords(variant) != _list_passwords(file):
                reason = "it changes a password, which reports would show; set it with --param instead"
                raise ServerFileError(file.path, f"explore.param.{name}", reason)
            if outline_servers(variant) != outline_servers(file):
                layouts[f"{name}={value}"] = outline_servers(variant)
    if len(names := dict.fromkeys(setting.partition("=")[0] for setting in layouts)) > 1:
        reason = f"{' and '.join(names)} change which servers there are; list values for only one of them"
        raise ServerFileError(file.path, "explore.param", reason)
    undos = {action.undo for action in file.actions.values()}
    return Exploration(
        workloads=workloads,
        params={name: values for name, values in file.explore.params.items() if varies_servers or name not in names},
        layouts=layouts if varies_servers else {},
        actions=tuple(name for name, each in file.actions.items() if each.effect != "damage" and name not in undos),
        costly_actions=file.explore.costly_actions,
        member_actions=tuple(name for name, each in file.actions.items() if each.effect in ("retire", "rejoin")),
        milestones=tuple(file.explore.milestones),
    )


def _list_passwords(file: ServerFile) -> set[str]:
    """A value that the file lists as a choice is hardly a secret, even if it is named like a token."""
    return set(list_secrets(file)) - set(list_tokens(file))


def apply_params(launcher: Launcher, setup: ProgramSetup) -> Launcher:
    """Return the launcher with the server file that the setup runs."""
    file = launcher.servers
    listed = file.explore.params if file else {}  # without those that the user has since set, or removed
    params = {name: value for name, value in setup.params.items() if value in listed.get(name, ())}
    if file is None or not params:
        return launcher
    # A worker on Dask has another current directory.
    variant = _reload(replace(file, path=launcher.runtime.program), setup.options.workload, params)
    return launcher._replace(servers=replace(variant, path=file.path))


def omit_unlisted_params(plan: SweepPlan, file: ServerFile | None) -> SweepPlan:
    """Return a repro's plan without the parameters that `apply_params` ignores, so that no report claims them."""
    if plan.exploration is None or file is None:
        return plan
    stored = plan.exploration.params.items()
    params = {name: values for name, values in stored if set(values) <= set(file.explore.params.get(name, ()))}
    return replace(plan, exploration=replace(plan.exploration, params=params))


def _reload(file: ServerFile, workload: str, params: Mapping[str, str]) -> ServerFile:
    constants = file.constants | {f"param.{name}": value for name, value in params.items()}
    values = {name.removeprefix("param."): value for name, value in constants.items() if name.startswith("param.")}
    loaded = load_servers(file.path, workload or NO_WORKLOAD, values)
    return replace(loaded, constants=constants, explore=file.explore)
