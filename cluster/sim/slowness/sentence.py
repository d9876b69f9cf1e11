"""Words the conclusion of `why slow`: how long the write takes, and how much of that is distance or a fault."""

from typing import Final

from cluster.commands.zones import Zones
from cluster.core.types import MS, Micros
from cluster.sim.slowness.answer import PartKind, SlowWrite
from cluster.sim.slowness.shares import RETRY_KINDS, is_noticeable
from cluster.text.durations import round_to_ms
from cluster.text.phrases import join_words

# Real processes add up to this much to a write on an idle machine, and a median of a few writes varies by this share.
_LIVE_EXCESS_US: Final[Micros] = 15 * MS
_LIVE_EXCESS_SHARE: Final = 0.1
_WHOLE_MS_FROM_US: Final[Micros] = 10 * MS  # below this, most parts would be rounded to 0 ms


def round_for_display(time_us: Micros, total_us: Micros) -> Micros:
    """Round a time to the precision in which the parts of a write of `total_us` are shown."""
    return round_to_ms(time_us) * MS if total_us >= _WHOLE_MS_FROM_US else round_to_ms(10 * time_us) * MS // 10


def format_ms(time_us: Micros, total_us: Micros) -> str:
    """Format a time in milliseconds, so that a reader can add it to the others of a write of `total_us`."""
    decimals = 0 if total_us >= _WHOLE_MS_FROM_US else 1
    return f"{round_for_display(time_us, total_us) / MS:.{decimals}f} ms"


def build_sentence(answer: SlowWrite, zones: Zones) -> str:
    total_us = answer.total_us
    origin = f" from {answer.zone}" if answer.zone else ""
    opening = f"The median write{origin} takes {format_ms(total_us, total_us)}"
    causes = _describe_causes(answer, zones)
    live_us = answer.latency.live_us
    if live_us is None:
        return f"{opening}. {causes}"
    opening += f" simulated, and {format_ms(live_us, total_us)} live"
    if live_us - total_us <= max(_LIVE_EXCESS_US, _LIVE_EXCESS_SHARE * total_us):
        return f"{opening}. {causes}"
    return f"{opening}: a busy machine may cause that gap. In the simulation, {causes[0].lower()}{causes[1:]}"


def _describe_causes(answer: SlowWrite, zones: Zones) -> str:
    shares = answer.shares
    total_us = answer.total_us
    causes = []
    if shares.distance_us:
        causes.append(("distance", shares.distance_us))
    if shares.faults:
        causes.append((join_words([_name_fault(answer, number) for number in shares.faults]), shares.faults_us))
    if shares.retries_us:
        is_redirected = all(part.kind is not PartKind.RETRY for part in answer.parts)
        causes.append(("finding the leader" if is_redirected else "retrying", shares.retries_us))
    is_rest_noticeable = is_noticeable(shares.other_us, total_us)
    if not any(part.kind in RETRY_KINDS for part in answer.parts) and not shares.faults:
        if not shares.distance_us and any(voter.blocking_faults for voter in answer.voters):
            return "No fault is on its path, but the quorum has fewer voters to choose from."
        if not shares.distance_us:
            return "No fault delays it."
        if not is_rest_noticeable:
            return f"Nothing is slow beyond distance: {_describe_distance(answer, zones)}."
    if is_rest_noticeable:
        causes.append(("other delays", shares.other_us))

    (subject, first_us), *others = causes
    verb = "account" if len(shares.faults) > 1 and not shares.distance_us else "accounts"
    clauses = [f"{subject[0].upper()}{subject[1:]} {verb} for {format_ms(first_us, total_us)}"]
    clauses += [f"{name} for {format_ms(time_us, total_us)}" for name, time_us in others]
    *first, last = clauses
    listing = ", ".join([*first, f"and {last}"]) if first else last
    return f"{listing}{_describe_detour(answer, zones)}."


def _name_fault(answer: SlowWrite, number: int) -> str:
    return f"fault #{number} ({answer.fault_texts[number]})"


def _describe_distance(answer: SlowWrite, zones: Zones) -> str:
    leader_zone = zones.zone_of(answer.leader)
    client_us = zones.round_trip_us(answer.zone, leader_zone)
    commit_us = answer.shares.distance_us - client_us
    clauses = []
    if client_us:
        clauses.append(f"{format_ms(client_us, answer.total_us)} to the leader in {leader_zone} and back")
    if commit_us > 0:
        where = f" in {zones.zone_of(answer.completed_by)}" if answer.completed_by else ""
        clauses.append(f"{format_ms(commit_us, answer.total_us)} to complete the quorum{where}")
    return ", and ".join(clauses)


def _describe_detour(answer: SlowWrite, zones: Zones) -> str:
    """Say why a fault costs time although the critical path does not meet it."""
    on_path = {number for part in answer.parts for number in part.fault_delays_us}
    if not answer.completed_by or on_path.issuperset(answer.shares.faults):
        return ""
    zone = zones.zone_of(answer.completed_by)
    return f". The quorum has to wait for {answer.completed_by}{f' in {zone}' if zone else ''} instead"
