"""Oracle: measure the outage from the return of power until 95% of the probes succeed for a full second.

Violations: each second of an outage that exceeds ten seconds, and any row that returns a value other than the one
written.

Coverage: all nodes stopped, most restarted together, and the seed db1 restarted much later.
"""

from __future__ import annotations

import msgspec

from scenarios.records import Evidence, Judgement, Line, Params, Records

PROBER = "prober"
SEED = "db1"
OTHERS = tuple(f"db{number}" for number in range(2, 10))
ALLOWED_MS = 10_000  # the longest tolerated outage
SEED_DOWN_MS = 23_500
TOGETHER_MS = 2_000
ROWS_MIN = 500
TOGETHER_MIN = 6  # nodes that must restart within TOGETHER_MS
GAVE_UP_MIN = 6  # required exits of nodes that could not reach a seed
SERVED = 0.95  # share of a round's probes that must succeed
ROUNDS = 4  # consecutive successful rounds, at four rounds per second
NO_SEEDS_EXIT_STATUS = 1


class ProbeRound(msgspec.Struct):
    """The probes sent at the same time, one per token range: `asked` lists them, and `answered` counts successes."""

    at_ns: int
    asked: list[Line]
    answered: int = 0

    @property
    def served(self) -> bool:
        return self.answered >= SERVED * len(self.asked)


def judge(records: Records, params: Params) -> Judgement:
    """Check that the cluster recovered in time after the power failure, with its data intact."""
    history = records.history(PROBER)
    recorded = [(line["index"], line["type"] == "invoke") for line in history]
    rows_written = sum(line["f"] == "put" and line["type"] == "ok" for line in history)
    power_ns = _power_back_at(records)
    rounds = [round_ for round_ in _group_rounds(history) if round_.at_ns >= power_ns > 0]
    recovered_at = next(
        (i for i in range(len(rounds) - ROUNDS + 1) if all(round_.served for round_ in rounds[i : i + ROUNDS])), None
    )
    until_ns = rounds[-1 if recovered_at is None else recovered_at].at_ns if rounds else power_ns
    second_ns = 1e9 * params.scale
    outage_s = (until_ns - power_ns) / second_ns
    late = outage_s > ALLOWED_MS / 1_000
    violations = (
        [_unserved_second(rounds, power_ns, second, second_ns) for second in range(int(outage_s))] if late else []
    )
    violations += [
        _lost_row(line) for line in history if line["f"] == "probe" and line["type"] == "ok" and _is_lost(line)
    ]
    no_seed_exits = sum(
        line["event"] == "exited" and line["status"] == NO_SEEDS_EXIT_STATUS for line in records.supervisor()
    )
    return Judgement(
        tuple(violations),
        {
            f"{ROWS_MIN} rows were written before the shutdown": rows_written >= ROWS_MIN,
            **_coverage(records, params, power_ns, no_seed_exits),
        },
        {
            "outage_s": round(outage_s, 2),
            "gave_up": no_seed_exits,
            "probes": sum(len(round_.asked) for round_ in rounds),
        },
        finished={
            "all ranges recovered for 1 s, or the outage exceeded the limit": recovered_at is not None or late,
            "each probe was recorded once": len(recorded) == len(set(recorded)),
        },
    )


def _power_back_at(records: Records) -> int:
    """Return the time of the first restart after all nodes stopped, or 0 if they did not all stop."""
    ends = [records.deaths(node)[:1] for node in (SEED, *OTHERS)]
    if not all(ends):
        return 0
    return min((time_ns for node in OTHERS for time_ns in records.births(node)[1:2]), default=0)


def _coverage(records: Records, params: Params, power_ns: int, no_seed_exits: int) -> dict[str, bool]:
    ms = 1e6 * params.scale
    restarts_ns = [time_ns for node in OTHERS for time_ns in records.births(node)[1:2]]
    seed_ns = next(iter(records.births(SEED)[1:2]), 0)
    coverage = {
        "all nodes were stopped": power_ns > 0,
        f"at least {TOGETHER_MIN} nodes restarted within 2 s": (
            sum(time_ns - power_ns <= TOGETHER_MS * ms for time_ns in restarts_ns) >= TOGETHER_MIN
        ),
        "db1 restarted 24 s after the other nodes": seed_ns - power_ns >= SEED_DOWN_MS * ms,
    }
    settings = params.toggles
    if (settings["seeds"], settings["on_no_seed"], settings["saved_peers"]) == ("one", "exit", "off"):
        coverage["nodes exited because no seed was reachable"] = no_seed_exits >= GAVE_UP_MIN
    return coverage


def _group_rounds(history: list[Line]) -> list[ProbeRound]:
    """Group the probes into rounds, in chronological order."""
    rounds: dict[int, ProbeRound] = {}
    round_by_index: dict[int, ProbeRound] = {}
    for line in history:
        if line["f"] != "probe":
            continue
        if line["type"] == "invoke":
            round_ = rounds.setdefault(line["value"]["round"], ProbeRound(line["time"], []))
            round_.asked.append(line)
            round_by_index[line["index"]] = round_
        elif line["type"] == "ok" and line["index"] in round_by_index:
            round_by_index[line["index"]].answered += 1
    return [rounds[number] for number in sorted(rounds)]


def _unserved_second(rounds: list[ProbeRound], power_ns: int, second: int, second_ns: float) -> Evidence:
    """Return the violation for one second of the outage, citing the first probe in it."""
    where = [round_.asked[0].where for round_ in rounds if int((round_.at_ns - power_ns) / second_ns) == second]
    return Evidence(
        "not_served",
        tuple(where[:1]),
        f"token ranges unavailable {second} to {second + 1} s after power returned",
        subjects=(),
    )


def _is_lost(line: Line) -> bool:
    return bool(line["value"]["value"] != line["value"]["key"])


def _lost_row(line: Line) -> Evidence:
    return Evidence(
        "lost_row",
        (line.where,),
        f"{line['value']['key']} returned {line['value']['value']} instead of the written value",
        subjects=(),
    )
