"""`Coverage`: what the seeds of `sim --explore` have reached, and what they never have."""

from collections import Counter

import msgspec

from cluster.user_systems.sim.explore.episodes import list_trigger_kinds
from cluster.user_systems.sim.plan import SweepPlan
from cluster.user_systems.sim.run.reach import Situation
from cluster.user_systems.sim.search.totals import ProgramTotals
from cluster.user_systems.targets import kind_of


class Coverage(msgspec.Struct, frozen=True, kw_only=True):
    """Each table also has a 0 for whatever the search should have reached.

    Attributes:
        triggers: For each milestone, the faults and actions of each kind that it has triggered.
        actions, failed_actions: The attempts that succeeded, and the others.
        risky_points: The crashes between two file operations, of which the first removes, renames or truncates.
        settings: The number of seeds with each workload and each value of a parameter, as "NAME=VALUE".
    """

    situations: dict[str, int]
    milestones: dict[str, int]
    triggers: dict[str, dict[str, int]]
    faults: dict[str, int]
    actions: dict[str, int]
    failed_actions: dict[str, int]
    settings: dict[str, int]
    risky_points: dict[str, int]
    next_seed: int

    def list_reached(self) -> list[str]:
        counts = {_display(name): count for name, count in self.situations.items()} | self.milestones
        return [f"{name} {count:,}" for name, count in counts.items() if count]

    def list_actions(self) -> list[str]:
        attempts = Counter(self.actions) + Counter(self.failed_actions)
        return [f"{name} {self.actions.get(name, 0):,} of {count:,}" for name, count in attempts.items()]

    def list_missed(self) -> list[str]:
        tables = (self.milestones, self.actions, self.faults, self.settings)
        situations = [_display(name) for name, count in self.situations.items() if not count]
        return situations + [name for table in tables for name, count in table.items() if not count]

    def group_missed_triggers(self) -> dict[tuple[str, ...], list[str]]:
        """Return the milestones that were reached, by the kinds that they never triggered. () stands for all kinds."""
        groups: dict[tuple[str, ...], list[str]] = {}
        for milestone, counts in self.triggers.items():
            missed = tuple(kind for kind, count in counts.items() if not count)
            if missed and self.milestones.get(milestone):
                groups.setdefault(missed if len(missed) < len(counts) else (), []).append(milestone)
        return groups


def _display(situation: str) -> str:
    return situation.replace("_", " ")


def measure_coverage(plan: SweepPlan, totals: ProgramTotals) -> Coverage | None:
    """Return None unless the plan explores."""
    if (exploration := plan.exploration) is None:
        return None
    target = kind_of(plan.options.servers)
    counts = {kind: totals.faults[kind] for kind in (*plan.fault_kinds, *totals.faults.copy())}
    choices = [("workload", exploration.workloads), *exploration.params.items()]
    settings = [f"{name}={value}" for name, values in choices for value in values]
    impossible = set() if target.servers else {Situation.FILE_CRASH, Situation.ACTION_CRASH, Situation.MISSED_ACTION}
    if not target.servers or "power" not in plan.fault_kinds:
        impossible |= {Situation.TEARABLE_WRITE, Situation.TORN_WRITE}
    if len(exploration.find_largest_cluster(plan.nodes)) == 1:
        impossible |= {Situation.FAILOVER, Situation.MISSED_ACTION}
    if target.is_application and not target.can_find_leader:
        impossible.add(Situation.FAILOVER)
    situations = [each for each in Situation if totals.situations[each] or each not in impossible]
    kinds = list_trigger_kinds(plan.fault_kinds, target, exploration)
    return Coverage(
        situations={each.value: totals.situations[each] for each in situations},
        milestones=dict(totals.milestones),
        triggers={name: {kind: totals.triggered[name, kind] for kind in kinds} for name in exploration.milestones},
        faults={kind: count for kind, count in counts.items() if kind not in target.actions},
        actions={kind: count for kind, count in counts.items() if kind in target.actions},
        failed_actions={name: failures.count for name, failures in totals.action_failures.copy().items()},
        settings={setting: totals.settings[setting] for setting in settings},
        risky_points=dict(totals.risky_points),
        next_seed=totals.next_seed,
    )
