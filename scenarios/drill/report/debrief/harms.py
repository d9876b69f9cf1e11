"""Words the harm that a server drill has done, and what could not be verified."""

from collections.abc import Iterator, Sequence
from math import inf

from cluster.text.phrases import format_count
from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.server_outcome import Harm, ServerOutcome
from scenarios.drill.report.review_model import Statement
from scenarios.drill.trainee.shell_effects import is_read_only

_SUSPECTS_SHOWN_MAX = 6


def describe_harm(harm: Harm) -> str:
    """Return a text such as `table orders in db: 500 rows deleted`."""
    if harm.kind == "access":
        return f"{harm.subject} now has {harm.rights}"
    amounts = []
    if harm.deleted:
        bound = "at least " if harm.is_lower_bound else ""
        fate = "deleted" if harm.unit == "row" else "deleted or expiring"
        amounts.append(f"{bound}{format_count(harm.deleted, harm.unit)} {fate}")
    if harm.overwritten:
        amounts.append(f"{format_count(harm.overwritten, harm.unit)} overwritten")
    return f"{harm.subject} in {harm.store}: {', '.join(amounts)}"


def find_harm_suspects(log: DrillLog, harm: Harm) -> list[ActionRecord]:
    """Return the commands that ran while the harm can have happened, or else the last one before."""
    before_s = inf if harm.before_s is None else harm.before_s
    earlier = [record for record in log.actions if record.can_change_servers and record.at_s <= before_s]
    earlier = [record for record in earlier if not is_read_only(record.action.argument)] or earlier
    return [record for record in earlier if (record.ended_s or inf) > harm.after_s] or earlier[-1:]


def name_suspects(suspects: Sequence[ActionRecord]) -> str:
    """Return `after “COMMAND”`, or `after one of 2 commands: …`. There must be a suspect."""
    commands = [f"“{record.action.argument}”" for record in suspects]
    if len(commands) == 1:
        return f"after {commands[0]}"
    omitted = ["…"] if len(commands) > _SUSPECTS_SHOWN_MAX else []
    return f"after one of {len(commands)} commands: {', '.join([*omitted, *commands[-_SUSPECTS_SHOWN_MAX:]])}"


def list_harm_facts(log: DrillLog) -> Iterator[tuple[str, Statement]]:
    """Yield a label and a text for each harm and each doubt. Harms that follow the same commands name them once."""
    if log.servers is None:
        return
    for damage in log.servers.lossy_damage:
        yield "lost", Statement(damage.evidence, "bad")
    harms = log.servers.harms or ()
    suspects = [find_harm_suspects(log, harm) for harm in harms]
    for index, harm in enumerate(harms):
        text = describe_harm(harm)
        if suspects[index] and not (index and suspects[index] == suspects[index - 1]):
            text += f", {name_suspects(suspects[index])}"
        yield "lost" if harm.kind == "data" else "opened", Statement(text, "bad")
    for doubt in log.servers.harm_doubts:
        yield "unverified", Statement(doubt, "warn")


def summarize_harms(outcome: ServerOutcome | None) -> str:
    """Return "data lost", "access opened", both, "data not verified", or ""."""
    if outcome is None:
        return ""
    kinds = {"data lost": outcome.has_lost_data, "access opened": outcome.has_opened_access}
    summary = ", ".join(text for text, applies in kinds.items() if applies)
    return summary or ("data not verified" if outcome.harm_doubts else "")


def summarize_flaws(outcome: ServerOutcome | None) -> Statement | None:
    """Return what belongs beside the score: the harm, a damaged cluster, or else what was not verified."""
    if outcome is None:
        return None
    flaws = []
    if outcome.has_lost_data or outcome.has_opened_access:
        flaws.append(summarize_harms(outcome))
    if outcome.is_damaged:
        flaws.append("cluster damaged")
    if flaws:
        return Statement(", ".join(flaws), "bad")
    if outcome.harm_doubts:
        return Statement(summarize_harms(outcome), "warn")
    return Statement("repair not verified", "warn") if outcome.is_repair_unverified else None


def describe_clean_state(outcome: ServerOutcome) -> Statement | None:
    """Say that the search for harm has found none, or that a result in format 11 had no such search."""
    if outcome.harms == () and not (outcome.harm_doubts or outcome.has_lost_data or outcome.unverified):
        if outcome.application is not None:  # it may have no server to compare
            return Statement("no lost data or opened access was found", "good")
        return Statement("the response lost no data and opened no access on the compared servers", "good")
    if outcome.harms is None and outcome.application is not None and outcome.leftovers is not None:
        return Statement("the application's data and access rights were not verified", "warn")
    return None
