"""Converts the keyword arguments of the Python API to the options of the command line, and to a `LabSpec`."""

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import msgspec
from msgspec.structs import replace

from cluster.commands.normalization import match_name
from cluster.commands.settings import bug_settings
from cluster.commands.tuning import TuningChange, parse_assignment
from cluster.commands.words import did_you_mean
from cluster.core.types import NODES_MAX, SECOND
from cluster.lab.supervisor.profiles import PROFILES, check_spec
from cluster.lab.supervisor.spec_completion import complete_spec
from cluster.telemetry.specs import LabSpec, UserNodeOptions
from cluster.text.documents import has_toml_suffix
from faultline._errors import UsageError
lazy from cluster.check.workloads.consistency import parse_consistency
lazy from cluster.user_systems.programs import options
lazy from cluster.user_systems.programs.options import user_python_path
lazy from cluster.user_systems.server_spec import build_server_spec
lazy from cluster.user_systems.workloads import WORKLOADS

_BUILT_IN_RATE = 40.0  # the default operations per second for the built-in cluster
_OWN_RATE = 20.0  # the default operations per second for a user's program or servers
_READY_TIMEOUT_MAX_S = 86_400
_SHARED_OPTIONS = ("rate", "seed", "record", "log_dir", "ready_timeout")  # valid for every kind of cluster


@dataclass(frozen=True, kw_only=True)
class LabOptions:
    """The constructor arguments of `Lab`; see that class for their meaning. None selects the default."""

    nodes: int | None
    program: str | Sequence[str] | None
    servers: str | Sequence[str] | None
    workload: str | None
    rate: float | None
    seed: int | None
    record: str | None
    log_dir: str | None
    voters: int | None
    profile: str | None
    zones: str | None
    bugs: str | Sequence[str] | None
    tuning: Mapping[str, object] | None
    leader_message: str | None
    consistency: str | None
    strict: bool | None
    ordered: bool | None
    ready_timeout: float | None
    params: Mapping[str, str | int | float | bool] | None
    allow_external: bool | None
    allow_other_users: bool | None

    def build_spec(self) -> LabSpec:
        """Validate the options, and convert them to a `LabSpec`.

        Raise `UsageError` if an option is invalid, or `EnvironmentFailed` if the executable of a real server, such as
        etcd, is not installed.
        """
        if self.ready_timeout is not None and not 0 < self.ready_timeout <= _READY_TIMEOUT_MAX_S:
            raise UsageError(
                f"ready_timeout must be above 0 and at most {_READY_TIMEOUT_MAX_S} seconds, not {self.ready_timeout}"
            )
        if self.servers is not None:
            spec = self._build_server_spec(self.servers)
        elif self.program is not None:
            spec = self._build_program_spec(self.program)
        else:
            spec = self._build_built_in_spec()
        if spec.user_nodes is not None and self.ready_timeout is not None:
            spec = replace(
                spec, user_nodes=replace(spec.user_nodes, init_timeout_us=round(self.ready_timeout * SECOND))
            )
        check_spec(spec)
        return spec

    def _reject_other_options(self, kind: str, *accepted: str) -> None:
        reject_options(self, kind, *(name for name in vars(self) if name not in (*accepted, *_SHARED_OPTIONS)))

    def _build_built_in_spec(self) -> LabSpec:
        self._reject_other_options("the built-in cluster", "nodes", "voters", "profile", "zones", "bugs", "tuning")
        self._check_node_count()
        profile = self.profile or ""
        spec = LabSpec(
            nodes=self.nodes or 0,
            voters=self.voters or 0,
            seed=self.seed,
            profile=match_name(profile, PROFILES) or profile,
            injected_bugs=tuple(match_name(name, bug_settings()) or name for name in as_names(self.bugs or ())),
            record=_absolute(self.record),
            workload_rate=_BUILT_IN_RATE if self.rate is None else self.rate,
            tuning=parse_tuning(self.tuning),
        )
        return complete_spec(spec, self.zones or "").spec

    def _check_node_count(self) -> None:
        if self.nodes is not None and not 1 <= self.nodes <= NODES_MAX:
            raise UsageError(f"a lab must have 1 to {NODES_MAX} nodes, not {self.nodes}")

    def _build_program_spec(self, program: str | Sequence[str]) -> LabSpec:
        self._reject_other_options(
            "a program", "program", "nodes", "workload", "leader_message", "consistency", "strict", "ordered"
        )
        self._check_node_count()
        nodes = options.parse_nodes(self.nodes, "")
        words = as_names(program)
        if words and has_toml_suffix(words[0]):
            raise UsageError(f"{words[0]} is a server file, not a program: pass it as servers=")
        leader_type, leader_field = options.parse_leader(self.leader_message or "")
        return LabSpec(
            nodes=len(nodes),
            node_names=nodes,
            initial_voters=nodes,
            seed=self.seed,
            record=_absolute(self.record),
            workload_rate=_OWN_RATE if self.rate is None else self.rate,
            clients=options.parse_clients("2n", len(nodes)),
            preloads=("cluster.user_systems.router.process",),
            user_nodes=UserNodeOptions(
                command=options.resolve_command(list(words)),
                workload=choose("workload", self.workload or "lin-kv", list(WORKLOADS)),
                python_path=options.user_python_path(),
                log_dir=_absolute(self.log_dir),
                consistency=parse_consistency(self.consistency) if self.consistency else (),
                leader_type=leader_type,
                leader_field=leader_field,
                is_strict=bool(self.strict),
                is_ordered=bool(self.ordered),
                observes_recovery=True,
            ),
        )

    def _build_server_spec(self, source: str | Sequence[str]) -> LabSpec:
        self._reject_other_options(
            "a server file", "servers", "workload", "strict", "params", "allow_external", "allow_other_users"
        )
        return build_server_spec(
            source,
            workload=self.workload,
            params=self.params,
            allow_external=bool(self.allow_external),
            allow_other_users=bool(self.allow_other_users),
            rate=_OWN_RATE if self.rate is None else self.rate,
            seed=self.seed,
            record=_absolute(self.record),
            options=UserNodeOptions(
                command=(), python_path=user_python_path(), log_dir=_absolute(self.log_dir), is_strict=bool(self.strict)
            ),
        )


def validate_lab(options: Mapping[str, object]) -> None:
    convert_options(options, LabOptions).build_spec()


def convert_options[T](options: Mapping[str, object], options_type: type[T]) -> T:
    """Convert the arguments of a request. Raise `UsageError` if one has the wrong type."""
    whole = {name: int(value) for name, value in options.items() if isinstance(value, float) and value.is_integer()}
    try:
        return msgspec.convert({**options, **whole}, options_type)
    except msgspec.ValidationError as error:
        # allow(prose): msgspec names the field only in its message
        raise UsageError(f"invalid argument: {str(error).replace('`$.', '`')}") from None


def reject_options(options: object, kind: str, *names: str) -> None:
    """Raise `UsageError` if the user has set one of the options `names`, which do not apply to `kind`."""
    for name in names:
        value = getattr(options, name)
        if value is not None and value is not False and value != []:
            raise UsageError(f"{name}= does not apply to {kind}: omit it")


def choose(option: str, text: str, choices: Sequence[str]) -> str:
    """Return the choice that matches `text`, ignoring case and separators. Raise `UsageError` if there is none."""
    found = match_name(text, choices)
    if found is None:
        hint = did_you_mean(text, choices) or f" (choose from {', '.join(choices)})"
        raise UsageError(f"unknown {option} {text[:40]!r}{hint}")
    return found


def as_names(names: str | Sequence[str]) -> Sequence[str]:
    """Treat a single string as one name rather than as a sequence of characters."""
    return (names,) if isinstance(names, str) else names


def parse_tuning(tuning: Mapping[str, object] | None) -> tuple[TuningChange, ...]:
    return tuple(parse_assignment(f"{name}={value}") for name, value in (tuning or {}).items())


def _absolute(path: str | None) -> str:
    return "" if path is None else os.path.abspath(path)
