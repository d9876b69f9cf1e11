"""Defines `Setup`: everything that the user chooses for a simulated run. Equal setups produce identical runs.

For example, `Setup(seed=7, fault_kinds=("crash",))` simulates five nodes under the crashes that seed 7 generates.
"""

import msgspec

from cluster.commands.dialect import LabKind
from cluster.commands.settings import check_bug_names, is_gossip_setting
from cluster.commands.tunable_parameters import find_parameter
from cluster.commands.tuning import Tuning, TuningChange, check_interval_fits_timeout, with_tuning
from cluster.commands.verbs import display_command, list_random_kinds
from cluster.commands.words import did_you_mean
from cluster.commands.zone_options import check_zones
from cluster.commands.zones import NO_ZONES, Zones
from cluster.core.errors import UsageError
from cluster.core.policy import Policy
from cluster.core.types import NODES_MAX, Micros, NodeId
from cluster.sim.reenactment_plan import Reenactment, check_plan
from cluster.telemetry.profiles import PROFILES

FAULTS = list_random_kinds(LabKind.BUILT_IN)
# Maps the name that users see to the kind in `FAULTS`.
FAULT_ALIASES = {"membership" if kind == "group" else display_command(kind): kind for kind in FAULTS}
STEPS_DEFAULT = 20_000
STEPS_MAX = 1_000_000_000
CLIENTS_MAX = 1_000
# A *revision* is a version of the simulator's rules. A saved run must replay exactly, so it keeps using the revisions
# under which it was saved. A run that was saved without revision numbers uses revision 1.
# Since script revision 2, script commands have the same preconditions and retries as in a live lab (a cluster of real
# processes). `scripting.script_revision_1` has the old rules.
# Since revision 3, a run outlasts the script's faults, and a repeated `heal` does not end `every` commands.
SCRIPT_REVISION = 3
# Gossip revision 2 allowed `rumour`, `tune` and `undo` commands in a fault schedule. It also made any run with a
# `rumour` or `tune` command gossip as often as a live lab does.
GOSSIP_REVISION = 2
_ELECTION_US_MIN: Micros = 3  # the heartbeat interval is a third of this, and must be positive


class Setup(msgspec.Struct, frozen=True, kw_only=True):
    """Everything that determines one run.

    Commands come from three independent sources, each stored as lines of text:
    - `schedule`: timed faults, such as "at 1.2 crash leader for 300ms". If None, the seed generates them.
    - `script`: the user's timed commands and expectations. Times count from the first election.
    - `overrides`: debugger actions tied to one step, such as "before 877 drop m906", where m906 is a message.

    Saved runs store some fields under older keys, which `name=` gives.

    Attributes:
        nodes: The number of nodes.
        steps: The number of simulation steps during which faults are injected.
        fault_kinds: The kinds in `FAULTS` from which the seed may generate the schedule.
        clients: The number of clients, or 0 to derive it from the seed.
        think_us: A client's typical pause between operations, or 0 to derive it from the seed.
        uniform_environment: Use a fast, uniform network and fast disks instead of random ones.
        election_us: The range of the election timeout, or None for the range in the Raft paper.
        tuning: The initial settings, from `--set`.
        gossip_checks: Test gossip too: every node keeps setting and deleting its own gossip keys, and all nodes must
            agree on those keys at the end.
        keep_going: Continue after a violation or a missed expectation, unless a node cannot continue.
        checks_disabled_safeguards: Check pre-vote and check-quorum after an override has turned them off, as up to
            version 14 of the repro format.
        reenactment: Makes the run repeat a live one, whose commands are in `script`.
    """

    seed: int
    nodes: int = 5
    steps: int = STEPS_DEFAULT
    fault_kinds: tuple[str, ...] = msgspec.field(default=FAULTS, name="faults")
    injected_bugs: tuple[str, ...] = msgspec.field(default=(), name="mistakes")
    schedule: tuple[str, ...] | None = None
    clients: int = 0
    think_us: Micros = 0
    uniform_environment: bool = msgspec.field(default=False, name="calm")
    election_us: tuple[Micros, Micros] | None = None
    script: tuple[str, ...] = ()
    overrides: tuple[str, ...] = ()
    script_revision: int = SCRIPT_REVISION
    tuning: tuple[TuningChange, ...] = ()
    gossip_checks: bool = False
    gossip_revision: int = GOSSIP_REVISION
    keep_going: bool = False
    checks_disabled_safeguards: bool = False
    reenactment: Reenactment | None = None
    zones: Zones = NO_ZONES

    @property
    def members(self) -> tuple[NodeId, ...]:
        if self.reenactment is not None:
            return self.reenactment.start.nodes
        return tuple(f"n{number}" for number in range(1, self.nodes + 1))

    @property
    def voters(self) -> tuple[NodeId, ...]:
        if self.reenactment is not None:
            return self.reenactment.start.voters
        return self.members[: min(self.nodes, 5)]


class StagedSetup(Setup, frozen=True, kw_only=True):
    """The setup of a `StagedRun`: no workload, constant latencies, and the given settings. It is never saved."""

    policy: Policy
    voter_count: int

    @property
    def voters(self) -> tuple[NodeId, ...]:
        return self.members[: self.voter_count]


def display_fault_kind(kind: str) -> str:
    """Return the name that users see for a kind in `FAULTS`."""
    return next((alias for alias, stored in FAULT_ALIASES.items() if stored == kind), kind)


def check_setup(setup: Setup) -> None:
    """Raise `UsageError` if a value of the setup is out of range or unknown."""
    if not 1 <= setup.nodes <= NODES_MAX:
        raise UsageError(f"a simulated cluster must have 1 to {NODES_MAX} nodes, not {setup.nodes}")
    if not 1 <= setup.steps <= STEPS_MAX:
        raise UsageError(f"a run must have 1 to {STEPS_MAX} steps, not {setup.steps}")
    if not (0 <= setup.clients <= CLIENTS_MAX and setup.think_us >= 0):
        actual = f"{setup.clients} clients and {setup.think_us} µs"
        raise UsageError(f"a run must have 0 to {CLIENTS_MAX} clients and a non-negative think time, not {actual}")
    if not 1 <= setup.script_revision <= SCRIPT_REVISION:
        raise UsageError(
            f"unsupported script revision {setup.script_revision} (this faultline supports 1 to {SCRIPT_REVISION})"
        )
    if not 1 <= setup.gossip_revision <= GOSSIP_REVISION:
        raise UsageError(
            f"unsupported gossip revision {setup.gossip_revision} (this faultline supports 1 to {GOSSIP_REVISION})"
        )
    lower, upper = setup.election_us or (_ELECTION_US_MIN, _ELECTION_US_MIN)
    if not _ELECTION_US_MIN <= lower <= upper:
        raise UsageError(f"invalid election timeout range: {lower} to {upper} µs")
    for fault in setup.fault_kinds:
        if fault not in FAULTS:
            names = [*map(display_fault_kind, FAULTS)]
            raise UsageError(
                f"unknown fault kind {fault!r}{did_you_mean(fault, names)}; choose from {', '.join(names)}"
            )
    if setup.reenactment is not None:
        check_plan(setup.reenactment, setup.nodes, len(setup.script))
    check_zones(setup.zones)
    if setup.zones and setup.reenactment is None and setup.zones.nodes != setup.members:
        raise UsageError(f"the zones must hold exactly the nodes n1 to n{setup.nodes}")
    check_bug_names(setup.injected_bugs)
    profile = PROFILES[setup.zones.default_profile]
    check_interval_fits_timeout(Tuning.from_policy(profile), Tuning.from_policy(with_tuning(profile, setup.tuning)))


def runs_gossip_checks(setup: Setup) -> bool:
    """Return whether the run tests gossip: `Setup.gossip_checks` is set, or an injected bug requires the test."""
    # Bugs in gossip and in the failure detector require it.
    return setup.gossip_checks or any(map(is_gossip_setting, setup.injected_bugs))


def sets_gossip(setup: Setup) -> bool:
    """Return whether `--set` changes a setting of gossip or of the failure detector."""
    return any(find_parameter(name) is not None or is_gossip_setting(name) for name, _ in setup.tuning)
