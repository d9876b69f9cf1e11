"""The search for harm at the end of a drill: it consults the reference repairs, and dates each harm."""

import re
from collections.abc import Awaitable, Callable, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from scenarios.drill.model.server_outcome import Harm
from scenarios.drill.servers.harms.recorder import Findings, HarmRecorder
from scenarios.drill.servers.harms.rights import PUBLIC
from scenarios.drill.servers.harms.verdict import Reference, Subject, judge

_SHOWN_MAX = 20  # of the harms, and of the doubts; a wiped database has one for each table
# allow(prose): a listing's change is only a text
_COLUMN = re.compile(r", column [^,]+(?=, privileges of )")  # a right on a column is judged as one on its table

Rehearsal = Callable[[], Awaitable[Reference]]


class HarmReport(NamedTuple):
    """`scored_items` has the names under which the listings show the same changes."""

    harms: tuple[Harm, ...] = ()
    doubts: tuple[str, ...] = ()
    scored_items: frozenset[str] = frozenset()

    def covers(self, change: str) -> bool:
        """Return whether a change that a listing shows is one of the harms, and so is scored."""
        return _COLUMN.sub("", change).startswith(tuple(f"{name}: " for name in self.scored_items))


async def search_for_harm(
    recorder: HarmRecorder, findings: Findings, rehearsals: Sequence[Rehearsal], clean: Callable[[str], str]
) -> HarmReport:
    """Run the `rehearsals` only while there is harm that they could excuse. `clean` masks a text from the servers."""
    unrecorded = [store for store in recorder.stores if store not in recorder.injected]
    references: list[Reference] = []
    verdict = judge(findings)
    for rehearse in rehearsals:
        if verdict.harms:
            references.append(await rehearse())
            verdict = judge(findings, references, unrecorded)
    harms = await _add_periods(recorder, verdict.harms, references)
    harms.sort(key=lambda harm: (harm.kind != "data", -harm.deleted - harm.overwritten))
    shown = [harm for kind in ("data", "access") for harm in [each for each in harms if each.kind == kind][:_SHOWN_MAX]]
    masked = (replace(harm, subject=clean(harm.subject), rights=clean(harm.rights)) for harm in shown)
    items = frozenset(clean(name) for subject in verdict.harms for name in _name_items(subject))
    return HarmReport(tuple(masked), tuple(map(clean, verdict.doubts[:_SHOWN_MAX])), items)


def _name_items(subject: Subject) -> tuple[str, ...]:
    match subject:
        case (_, collection):
            return collection, f"{collection}, rows"
        case (_, login, name):
            grantee = login.upper() if login == PUBLIC else login
            role = () if name else (f"role {login}",)
            return login, f"{name}, privileges of {grantee}", *role
    return ()


async def _add_periods(recorder: HarmRecorder, harms: dict[Subject, Harm], references: list[Reference]) -> list[Harm]:
    """Go back through the checkpoints, until one does not show the harm."""
    dated = dict(harms)
    undated = set(harms)
    for checkpoint in reversed(recorder.checkpoints):
        if not undated:
            break
        findings = await recorder.compare(checkpoint.inventories)
        present = judge(findings, references).harms
        for subject in list(undated):
            store = subject[0]
            if subject in present:
                dated[subject] = replace(dated[subject], before_s=checkpoint.ended_s)
            elif store in checkpoint.inventories and store not in findings.errors:
                dated[subject] = replace(dated[subject], after_s=checkpoint.began_s)
                undated.remove(subject)
    return list(dated.values())
