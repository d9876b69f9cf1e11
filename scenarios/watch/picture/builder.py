"""Chooses the subject that a picture follows, and builds its `Sequence`."""

import sys
from collections import deque
from collections.abc import Iterable, Iterator
from fnmatch import fnmatchcase
from itertools import takewhile
from operator import attrgetter, is_
from typing import NamedTuple

from msgspec.structs import replace

from cluster.telemetry.display.sequence import Actor, Condition, Sequence, Step
from scenarios.spec.picture import PictureSpec, list_fault_names
from scenarios.watch.picture.default import find_picture
from scenarios.watch.picture.faults import add_groups, describe_fault, describe_sides, list_expiries
from scenarios.watch.picture.rules import SHARED, Event, fill, list_events
from scenarios.watch.picture.verdict import apply_verdict
from scenarios.watch.run_view import PICTURE_RECORDS_MAX, RunView

# How far the log of a fault can lag behind the records of the process that it strikes.
TOUCH_NS = 100_000_000
_recent_events = deque[tuple[tuple[object, ...], list[Event]]](maxlen=8)  # a finished run outlasts a few live frames


class Picture(NamedTuple):
    """`label` names the subject in words, and `times_ns` has the time of each step."""

    spec: PictureSpec
    subject: str
    label: str
    sequence: Sequence
    times_ns: tuple[int, ...]


def build_picture(run: RunView, preferred_subject: str = "", until_ns: int = sys.maxsize) -> Picture:
    """Return the picture of a run, with the cards as they were at `until_ns`.

    It follows `preferred_subject` if that shows as much as any other, so that two runs can follow the same one.
    """
    spec = find_picture(run.view_spec)
    all_events = list_run_events(run)
    subject = _choose_subject(run, all_events, preferred_subject)
    own = [event for event in all_events if event.subject in (subject, SHARED)]
    events = sorted(_add_context(run, spec, own, subject), key=attrgetter("at_ns"))
    ids = _list_actors(spec, events)
    timed = _fold(_list_steps(spec, events, ids))
    timed += _list_caveats(run, timed)
    began_ns = timed[0][0] if timed else 0
    steps = tuple(replace(step, at_s=(at_ns - began_ns) / 1e9 / run.scale) for at_ns, step in timed)
    actors = tuple(_describe_actors(spec, ids, events, until_ns))
    sequence = Sequence(actors, steps, sum(at_ns <= until_ns for at_ns, _ in timed))
    label = subject and fill(spec.label, {"subject": subject})
    return Picture(spec, subject, label, sequence, tuple(at_ns for at_ns, _ in timed))


def list_run_events(run: RunView) -> list[Event]:
    """Return the events of all subjects. Most frames have no new records, so recent results are reused."""
    inputs = (run.picture_records, run.faults, run.outcome, run.description)
    events = next(
        (events for known, events in tuple(_recent_events) if all(map(is_, known, inputs, strict=True))), None
    )
    if events is None:
        events = apply_verdict(run, list(list_events(run, find_picture(run.view_spec))))
        _recent_events.append((inputs, events))
    return events


def _choose_subject(run: RunView, events: list[Event], preferred: str) -> str:
    """Prefer harm, and then its prevention. Among equals, keep to the subject that the first fault touched."""
    ranks: dict[str, int] = {}
    for event in events:
        if event.subject != SHARED and event.step.text:
            rank = {"harm": 0, "good": 1}.get(event.step.tone, 2)
            if rank < ranks.get(event.subject, 3):
                ranks.pop(event.subject, None)  # so that the first to reach a rank comes first
                ranks[event.subject] = rank
    fault_ns = run.faults[0].started_ns if run.faults else 0
    earlier = (each for each in reversed(events) if each.subject in ranks and each.at_ns <= fault_ns)
    touched = next((each.subject for each in earlier if fault_ns - each.at_ns < TOUCH_NS * run.scale), "")
    return min(ranks, key=lambda name: (ranks[name], name != preferred, name != touched), default=SHARED)


def _add_context(run: RunView, spec: PictureSpec, own: list[Event], subject: str) -> Iterable[Event]:
    """Add the faults and expiries of the subject's time, and hide what follows its end, except the user's faults."""
    drawn = [event for event in own if event.step.text and event.subject == subject]
    began_ns = min((event.at_ns for event in own if event.step.text), default=0)
    is_concluded = subject != SHARED and any(event.step.tone in ("harm", "good") for event in drawn)
    ended_ns = max(event.at_ns for event in own if event.subject == subject) if is_concluded else sys.maxsize
    yield from (event for event in (*own, *list_expiries(run, own)) if event.at_ns <= ended_ns)
    involved = {actor for event in own for actor in (event.step.sender, event.step.receiver, *event.cards)}
    declared = {rule.source.removeprefix("hit:") for rule in spec.step}
    for fault in run.faults:
        events = list(describe_fault(run, fault, lambda name: name in involved or bool(_find_name(spec, name))))
        was_over = 0 < fault.ended_ns < began_ns and all(event.at_ns < began_ns for event in events)
        moved = (_precede_activity(event, own) for event in events)
        if fault.step < 0:  # the user has injected it, and expects to see it
            yield from moved
        elif fault.fault_type not in declared and not was_over:
            if any(name in spec.minor_faults for name in list_fault_names(fault.fault_type, fault.target)):
                moved = (event._replace(step=replace(event.step, text="")) for event in moved)
            yield from (event for event in moved if event.at_ns <= ended_ns)


def _precede_activity(event: Event, own: list[Event]) -> Event:
    """The runner logs that a process has resumed a little after that process can write its next record."""
    process = event.step.receiver
    if event.change != ((process, ""),):
        return event
    recent = (each for each in own if 0 <= event.at_ns - each.at_ns < TOUCH_NS and each.step.sender == process)
    return event._replace(at_ns=min((each.at_ns - 1 for each in recent), default=event.at_ns))


def _find_name(spec: PictureSpec, actor: str) -> str:
    return next((name for pattern, name in spec.actors.items() if fnmatchcase(actor, pattern)), "")


def _list_actors(spec: PictureSpec, events: Iterable[Event]) -> list[str]:
    """Return the plain keys of `actors` and those who take part, in the declared order."""
    ids = dict.fromkeys(key for key in spec.actors if not set(key) & set("*?["))
    for event in events:
        ids |= dict.fromkeys((event.step.sender, event.step.receiver) if event.step.text else ())
        ids |= dict.fromkeys(actor for actor in event.cards if spec.form != "sequence")
    ids.pop("", None)

    def position(actor: str) -> tuple[int, str]:
        matches = (index for index, pattern in enumerate(spec.actors) if fnmatchcase(actor, pattern))
        return next(((index, actor) for index in matches), (len(spec.actors), ""))

    return sorted(ids, key=position)


def _track_conditions(events: Iterable[Event]) -> Iterator[tuple[Event, dict[str, Condition]]]:
    """Yield each event with the actors' conditions after it."""
    conditions: dict[str, Condition] = {}
    holders: set[str] = set()  # a lock without an expiry outlasts its holder's pause or restart
    for event in events:
        conditions = conditions | dict(event.change)
        locks = dict.fromkeys(holders, True) | event.locks
        holders = {actor for actor, is_locked in locks.items() if is_locked}
        if event.lease:
            locks[event.step.sender] = bool(event.lease.duration_ms)
        for actor, is_locked in locks.items():
            if conditions.get(actor, "") in ("", "lease"):  # a pause or a crash stays visible
                conditions[actor] = "lease" if is_locked else ""
        yield event, conditions


def _label_actors(spec: PictureSpec, actors: list[str]) -> dict[str, str]:
    """Use the plain names if they are distinct, because a short sequence has no cards that show the IDs."""
    names = {actor: _find_name(spec, actor) or actor for actor in actors}
    if spec.form == "sequence" and len(set(names.values())) == len(actors):
        return names
    return {actor: actor for actor in actors}


def _list_steps(spec: PictureSpec, events: Iterable[Event], actors: list[str]) -> list[tuple[Event, Step]]:
    steps: list[tuple[Event, Step]] = []
    sides: tuple[frozenset[str], ...] = ()
    for event, conditions in _track_conditions(events):
        if event.sides is not None:
            sides = tuple(add_groups(side, spec.groups) for side in event.sides)
        step = replace(event.step, conditions=conditions, sides=sides)
        if step.text and event.sides and (names := describe_sides(sides, _label_actors(spec, actors))):
            step = replace(step, text=f"{step.text}  {names}")
        if step.text:
            steps.append((event, step))
        elif steps:  # a lease can end without a step
            steps[-1] = steps[-1][0], replace(steps[-1][1], conditions=steps[-1][1].conditions | _ended(event))
    return steps


def _ended(event: Event) -> dict[str, Condition]:
    return {event.step.sender: ""} if event.lease and not event.lease.duration_ms else {}


def _fold(steps: Iterable[tuple[Event, Step]]) -> list[tuple[int, Step]]:
    """Count a step in an earlier one if it only repeats the previous step, or if its rule says so."""
    folded: list[tuple[int, Step]] = []
    positions: dict[object, int] = {}
    previous = None
    for event, step in steps:
        key = (step.text if event.fold_key is None else event.fold_key, step.sender, step.receiver, step.tone)
        if key in positions and (key == previous or event.fold_key is not None):
            at_ns, first = folded[positions[key]]
            folded[positions[key]] = at_ns, replace(first, count=first.count + bool(step.record))
        else:
            positions[key] = len(folded)
            folded.append((event.at_ns, step))
        previous = key
    return folded


def _list_caveats(run: RunView, timed: list[tuple[int, Step]]) -> list[tuple[int, Step]]:
    """Return a last step if the picture ends before the run does."""
    if len(run.picture_records) < PICTURE_RECORDS_MAX:
        return []
    last_ns, last = timed[-1] if timed else (0, Step(0, ""))
    text = f"only the first {PICTURE_RECORDS_MAX:,} records are drawn"
    return [(max(last_ns, run.picture_records[-1].at_ns), Step(0, text, conditions=last.conditions, sides=last.sides))]


def _describe_actors(spec: PictureSpec, ids: list[str], events: list[Event], until_ns: int) -> Iterator[Actor]:
    cards: dict[str, str] = {}
    conditions: dict[str, Condition] = {}
    for event, after_event in _track_conditions(takewhile(lambda each: each.at_ns <= until_ns, events)):
        cards |= event.cards
        conditions = after_event
    for actor in ids:
        card = cards.get(actor, "")
        yield Actor(
            id=actor,
            name=_find_name(spec, actor),
            belief=card.removeprefix("!"),
            longest_belief=max((event.cards.get(actor, "").removeprefix("!") for event in events), key=len, default=""),
            is_wrong=card.startswith("!"),
            condition=conditions.get(actor, ""),
        )
