"""Judges by what a client was served: from the moment at which the power is back until 95 % of its probes are answered for a second.

Ten seconds are allowed; each second of a longer outage is a violation, and so is a row that is read and is not what was written.
It was a trial only if all nodes had stopped, most of them came back at once, and the first one long after.
"""

from __future__ import annotations

import msgspec

from scenarios.records import Evidence, Judgement, Line, Params, Records

PROBER = "prober"
SEED = "db1"
OTHERS = tuple(f"db{number}" for number in range(2, 10))
ALLOWED_MS = 10_000
DARK_MS = 23_500
TOGETHER_MS = 2_000
ROWS_MIN = 500
TOGETHER_MIN = 6
GAVE_UP_MIN = 6
SERVED, ROUNDS = 0.95, 4  # of a round's probes, so many rounds: one a quarter of a second
NO_SEEDS = 1


class Round(msgspec.Struct):
    """All probes of one moment."""

    at_ns: int
    asked: list[Line]
    answered: int = 0

    @property
    def served(self) -> bool:
        return self.answered >= SERVED * len(self.asked)


def judge(records: Records, params: Params) -> Judgement:
    history = records.history(PROBER)
    told = [(line["index"], line["type"] == "invoke") for line in history]
    filled = sum(line["f"] == "put" and line["type"] == "ok" for line in history)
    power_ns = _power_back_at(records)
    rounds = [one for one in _rounds(history) if one.at_ns >= power_ns > 0]
    up = next((i for i in range(len(rounds) - ROUNDS + 1) if all(one.served for one in rounds[i : i + ROUNDS])), None)
    until_ns = rounds[-1 if up is None else up].at_ns if rounds else power_ns
    second_ns = 1e9 * params.scale
    outage_s = (until_ns - power_ns) / second_ns
    late = outage_s > ALLOWED_MS / 1_000
    violations = (
        [_unserved_second(rounds, power_ns, second, second_ns) for second in range(int(outage_s))] if late else []
    )
    violations += [_lost(line) for line in history if line["f"] == "probe" and line["type"] == "ok" and _is_lost(line)]
    gave_up = sum(line["event"] == "exited" and line["status"] == NO_SEEDS for line in records.supervisor())
    return Judgement(
        tuple(violations),
        {
            f"{ROWS_MIN} rows were written before the shutdown": filled >= ROWS_MIN,
            **_coverage(records, params, power_ns, gave_up),
        },
        {"outage_s": round(outage_s, 2), "gave_up": gave_up, "probes": sum(len(one.asked) for one in rounds)},
        finished={
            "all ranges recovered for 1 s, or the outage exceeded the limit": up is not None or late,
            "each probe was recorded once": len(told) == len(set(told)),
        },
    )


def _power_back_at(records: Records) -> int:
    """When the first node was there again after all had been stopped; 0: they never were."""
    ends = [records.deaths(node)[:1] for node in (SEED, *OTHERS)]
    if not all(ends):
        return 0
    return min((at for node in OTHERS for at in records.births(node)[1:2]), default=0)


def _coverage(records: Records, params: Params, power_ns: int, gave_up: int) -> dict[str, bool]:
    ms = 1e6 * params.scale
    second_lives = [at for node in OTHERS for at in records.births(node)[1:2]]
    seed_ns = next(iter(records.births(SEED)[1:2]), 0)
    coverage = {
        "all nodes were stopped": power_ns > 0,
        f"at least {TOGETHER_MIN} nodes restarted within 2 s": (
            sum(at - power_ns <= TOGETHER_MS * ms for at in second_lives) >= TOGETHER_MIN
        ),
        "db1 restarted 24 s after the other nodes": seed_ns - power_ns >= DARK_MS * ms,
    }
    toggles = params.toggles
    if (toggles["seeds"], toggles["on_no_seed"], toggles["saved_peers"]) == ("one", "exit", "off"):
        coverage["nodes exited because no seed was reachable"] = gave_up >= GAVE_UP_MIN
    return coverage


def _rounds(history: list[Line]) -> list[Round]:
    """In their order."""
    rounds: dict[int, Round] = {}
    of_probe: dict[int, Round] = {}
    for line in history:
        if line["f"] != "probe":
            continue
        if line["type"] == "invoke":
            found = rounds.setdefault(line["value"]["round"], Round(line["time"], []))
            found.asked.append(line)
            of_probe[line["index"]] = found
        elif line["type"] == "ok" and line["index"] in of_probe:
            of_probe[line["index"]].answered += 1
    return [rounds[number] for number in sorted(rounds)]


def _unserved_second(rounds: list[Round], power_ns: int, second: int, second_ns: float) -> Evidence:
    """One second of an outage, with the first probe in it."""
    where = [one.asked[0].where for one in rounds if int((one.at_ns - power_ns) / second_ns) == second]
    return Evidence(
        "not_served",
        tuple(where[:1]),
        f"token ranges unavailable {second} to {second + 1} s after power returned",
        subjects=(),
    )


def _is_lost(line: Line) -> bool:
    return bool(line["value"]["value"] != line["value"]["key"])


def _lost(line: Line) -> Evidence:
    return Evidence(
        "lost_row",
        (line.where,),
        f"{line['value']['key']} returned {line['value']['value']} instead of the written value",
        subjects=(),
    )
