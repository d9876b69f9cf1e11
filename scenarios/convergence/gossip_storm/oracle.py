"""Judges by the maps on the nodes' disks, beside the moves that were really made: how long after the last one every node knew all of them.

Two seconds are allowed; each second more is a violation, and so is a request that was sent on five times, or found nobody, after that.
It was a trial only if every node had been restarted, every range had moved, clients were asking, and all nodes ran when it mattered: a
cluster in parts knows no better, and for another reason.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

import msgspec

from scenarios.records import Evidence, Judgement, Line, Params, Records

ROLLOUT = "rollout"
NODES = tuple(f"n{number}" for number in range(1, 51))
CLIENTS = ("c1", "c2", "c3", "c4")
ALLOWED_MS = 2_000
REQUESTS_MIN = 100  # answered to each client
SENT_ON_MAX = 0.01  # of the requests of a second: with more, clients notice


class Look(msgspec.Struct):
    """The maps of all nodes at one moment."""

    at_ns: int
    maps: dict[str, Line]

    def old(self, true: list[str]) -> list[Line]:
        """Those of nodes that do not know the owner of every range."""
        return [line for line in self.maps.values() if line["owners"].split() != true]


def judge(records: Records, params: Params) -> Judgement:
    book = records.ledger(ROLLOUT)
    moves = [line for line in book if line["kind"] == "moved"]
    maps = [line for line in book if line["kind"] == "map"]
    true = list(NODES)
    for move in sorted(moves, key=lambda line: line["epoch"]):
        true[move["range"]] = move["owner"]
    second_ns = 1e9 * params.scale
    last_ns = max((line["mono_ns"] for line in moves), default=0)
    after = [look for look in _looks(maps) if look.at_ns > last_ns > 0]
    agreed = next((look for look in after if len(look.maps) == len(NODES) and not look.old(true)), None)
    until_ns = agreed.at_ns if agreed is not None else max((look.at_ns for look in after), default=last_ns)
    late = [_late(look, true, second) for second, look in _seconds(after, last_ns, until_ns, second_ns)]
    asked = [line for client in CLIENTS for line in records.history(client)]
    lost = list(_lost(asked, last_ns + ALLOWED_MS * 1e6 * params.scale))
    told = [(line["look"], line["node"]) for line in maps]
    return Judgement(
        (*late, *lost),
        _coverage(records, moves, last_ns, until_ns),
        {
            "converged_s": round((until_ns - last_ns) / second_ns, 2),
            "rounds": round((until_ns - last_ns) / (float(params.toggles["interval_ms"]) * 1e6 * params.scale)),
            "redirected_s": _redirected_s(asked, last_ns, second_ns),
        },
        finished={
            "the maps converged or missed the deadline": agreed is not None or bool(late),
            "each map was recorded once per sample": len(told) == len(set(told)),
            "each slot move was recorded once": len(moves) == len({line["epoch"] for line in moves}),
        },
    )


def _looks(maps: Iterable[Line]) -> list[Look]:
    """In their order."""
    looks: dict[int, Look] = {}
    for line in maps:
        looks.setdefault(line["look"], Look(line["mono_ns"], {})).maps[line["node"]] = line
    return [looks[number] for number in sorted(looks)]


def _seconds(after: list[Look], last_ns: int, until_ns: int, second_ns: float) -> Iterator[tuple[int, Look]]:
    """Each second that was begun beyond what is allowed, with the last look before it."""
    allowed_ns = ALLOWED_MS * second_ns / 1_000
    second = 0
    while last_ns + allowed_ns + second * second_ns < until_ns:
        due_ns = last_ns + allowed_ns + second * second_ns
        second += 1
        yield second, [look for look in after if look.at_ns <= due_ns or look is after[0]][-1]


def _late(look: Look, true: list[str], second: int) -> Evidence:
    old = look.old(true)
    count = len(old) + len(NODES) - len(look.maps)
    said = f"{count} of {len(NODES)} maps {'is' if count == 1 else 'are'} stale or missing"
    return Evidence(
        "old_maps", tuple(line.where for line in old[:3]), f"second {second} past the deadline: {said}", subjects=()
    )


def _lost(asked: Iterable[Line], from_ns: float) -> Iterator[Evidence]:
    begun = dict[tuple[str, int], int]()
    for line in asked:
        if line["type"] == "invoke":
            begun[line["process"], line["index"]] = line["time"]
        elif line["type"] == "fail" and begun.get((line["process"], line["index"]), 0) > from_ns > 0:
            yield Evidence(
                "lost_request",
                (line.where,),
                f"no owner found for slot {line['value']['slot']} after {line['value']['hops']} hops",
                subjects=(),
            )


def _redirected_s(asked: Iterable[Line], last_ns: int, second_ns: float) -> int:
    """Seconds after the last move in which more than one request in a hundred was sent on."""
    answers: dict[int, list[bool]] = {}
    for line in asked:
        if line["type"] == "ok" and line["time"] > last_ns > 0:
            answers.setdefault(int((line["time"] - last_ns) / second_ns), []).append(line["value"]["hops"] > 0)
    return sum(sum(sent_on) > SENT_ON_MAX * len(sent_on) for sent_on in answers.values())


def _coverage(records: Records, moves: list[Line], last_ns: int, until_ns: int) -> dict[str, bool]:
    fates: dict[str, list[Line]] = {node: [] for node in NODES}
    for line in records.supervisor():
        if line["process"] in fates and line["mono_ns"] <= until_ns:
            fates[line["process"]].append(line)
    answered = {client: sum(line["type"] == "ok" for line in records.history(client)) for client in CLIENTS}
    return {
        "every node was restarted": all(
            sum(line["event"] == "started" for line in fate) > 1 for fate in fates.values()
        ),
        "every slot range was moved": {line["range"] for line in moves} == set(range(len(NODES))),
        f"each client received at least {REQUESTS_MIN} responses": all(
            count >= REQUESTS_MIN for count in answered.values()
        ),
        "all nodes were running after the last move": last_ns > 0
        and all(fate and fate[-1]["event"] in ("started", "continued") for fate in fates.values()),
    }
