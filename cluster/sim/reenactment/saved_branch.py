"""Limits what a saved branch of a re-enactment claims about the live run.

Its repro stores the sentences of the unchanged re-enactment, which hold only until the branch begins.
"""

import re
from typing import Final

from msgspec.structs import replace

from cluster.core.types import MS, SECOND, Micros
from cluster.sim.branches.branch import Branch
from cluster.sim.reenactment.fidelity import CLIENTS_DIFFER, format_time
from cluster.sim.reenactment_plan import Reenactment
from cluster.sim.scripting.overrides import parse_override

# allow(prose): a repro stores the time of the first difference only in this sentence, to a tenth of a second
_DIFFERENCE_TIME: Final = re.compile(r"from (\d{1,9}\.\d) s on")
_ROUNDING_US: Final = 50 * MS


def find_plan(run: Branch) -> Reenactment | None:
    """Return the plan of a re-enactment, with `fidelity` sentences that hold for `run`. Return None for another run."""
    plan = run.setup.reenactment
    if plan is None or not run.setup.overrides:
        return plan
    last_unchanged_step = min(parse_override(line).before for line in run.setup.overrides) - 1
    run.advance_to(last_unchanged_step)
    branch_us = run.at_us(min(last_unchanged_step, run.steps_available))
    return replace(plan, fidelity=(*_describe_branch(plan, branch_us), CLIENTS_DIFFER))


def _describe_branch(plan: Reenactment, branch_us: Micros) -> list[str]:
    begins = f"Its saved branch begins at {format_time(branch_us)}."
    if not plan.is_faithful and not _differs_only_after(plan, branch_us):
        return [*plan.fidelity[:1], begins]
    if plan.steered_until_us < branch_us:
        return [f"This simulation matches the live run until {format_time(plan.steered_until_us)}.", begins]
    return [
        f"This simulation matches the live run only until its branch begins, at {format_time(branch_us)}.",
        "Later events are not compared with the live run.",
    ]


def _differs_only_after(plan: Reenactment, at_us: Micros) -> bool:
    found = _DIFFERENCE_TIME.search(" ".join(plan.fidelity[:1]))
    return found is not None and float(found[1]) * SECOND - _ROUNDING_US > at_us
