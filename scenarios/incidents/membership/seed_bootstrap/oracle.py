"""Oracle: measure the store's outage, from the return of power until 95% of the probes succeed for a full second.

The incident simulates a power failure by stopping all nodes. The first restart after that marks the return of power.

A probe reads and writes one key. Four times per second, the prober process sends a round of probes, one per token
range.

Violations:
- The outage lasts longer than ten seconds. Each full second of the outage then counts as one violation.
- A probe reads a value other than the one that was written.

Coverage (required for a conclusive run): all nodes stopped, most restarted together, and the seed node db1 restarted
much later.
"""

import msgspec

from scenarios.records import Line, OracleResult, Records, RunParams, Violation

PROBER_PROCESS = "prober"
SEED_NODE = "db1"
OTHER_NODES = tuple(f"db{number}" for number in range(2, 10))
MAX_OUTAGE_MS = 10_000  # the longest tolerated outage
MIN_SEED_DELAY_MS = 23_500  # the seed node must restart at least this long after power returns
RESTART_WINDOW_MS = 2_000  # counted from the return of power
MIN_ROWS = 500  # rows that must be written before the shutdown
MIN_RESTARTED_NODES = 6  # nodes that must restart within RESTART_WINDOW_MS
MIN_NO_SEED_EXITS = 6  # if nodes are configured to exit without a seed, at least this many exits must occur
MIN_SUCCESS_FRACTION = 0.95  # share of a round's probes that must succeed
RECOVERY_ROUNDS = 4  # consecutive healthy probe rounds (one second) that end the outage
NO_SEEDS_EXIT_STATUS = 1  # the exit status of a node that could not reach a seed


class ProbeRound(msgspec.Struct):
    """The probes that were sent at the same time, one per token range, and the number of them that succeeded."""

    sent_ns: int
    probes: list[Line]
    success_count: int = 0

    @property
    def is_healthy(self) -> bool:
        return self.success_count >= MIN_SUCCESS_FRACTION * len(self.probes)


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check that the cluster recovered in time after the power failure, with its data intact."""
    history = records.history(PROBER_PROCESS)
    record_keys = [(line["index"], line["type"] == "invoke") for line in history]
    rows_written = sum(line["f"] == "put" and line["type"] == "ok" for line in history)
    power_restored_ns = _find_power_restored_ns(records)
    rounds = [round_ for round_ in _group_rounds(history) if round_.sent_ns >= power_restored_ns > 0]
    recovery_index = next(
        (
            i
            for i in range(len(rounds) - RECOVERY_ROUNDS + 1)
            if all(round_.is_healthy for round_ in rounds[i : i + RECOVERY_ROUNDS])
        ),
        None,
    )
    outage_end_ns = rounds[-1 if recovery_index is None else recovery_index].sent_ns if rounds else power_restored_ns
    second_ns = 1e9 * params.scale
    outage_s = (outage_end_ns - power_restored_ns) / second_ns
    outage_too_long = outage_s > MAX_OUTAGE_MS / 1_000
    violations = (
        [_build_outage_violation(rounds, power_restored_ns, second, second_ns) for second in range(int(outage_s))]
        if outage_too_long
        else []
    )
    violations += [
        _build_lost_row_violation(line)
        for line in history
        if line["f"] == "probe" and line["type"] == "ok" and _has_wrong_value(line)
    ]
    no_seed_exits = sum(
        line["event"] == "exited" and line["status"] == NO_SEEDS_EXIT_STATUS for line in records.supervisor_log()
    )
    return OracleResult(
        tuple(violations),
        {
            f"{MIN_ROWS} rows were written before the shutdown": rows_written >= MIN_ROWS,
            **_check_coverage(records, params, power_restored_ns, no_seed_exits),
        },
        {
            "outage_s": round(outage_s, 2),
            "gave_up": no_seed_exits,
            "probes": sum(len(round_.probes) for round_ in rounds),
        },
        finished={
            "all token ranges were available again for 1 s, or the outage exceeded its time limit": recovery_index
            is not None
            or outage_too_long,
            "each availability probe was recorded once": len(record_keys) == len(set(record_keys)),
        },
    )


def _find_power_restored_ns(records: Records) -> int:
    """Return the time of the first restart after all nodes stopped, or 0 if they did not all stop."""
    first_exits = [records.exit_times_ns(node)[:1] for node in (SEED_NODE, *OTHER_NODES)]
    if not all(first_exits):
        return 0
    return min((time_ns for node in OTHER_NODES for time_ns in records.start_times_ns(node)[1:2]), default=0)


def _check_coverage(
    records: Records, params: RunParams, power_restored_ns: int, no_seed_exit_count: int
) -> dict[str, bool]:
    scaled_ms_in_ns = 1e6 * params.scale
    restarts_ns = [time_ns for node in OTHER_NODES for time_ns in records.start_times_ns(node)[1:2]]
    seed_ns = next(iter(records.start_times_ns(SEED_NODE)[1:2]), 0)
    coverage = {
        "all nodes were stopped": power_restored_ns > 0,
        f"at least {MIN_RESTARTED_NODES} nodes restarted within 2 s": (
            sum(time_ns - power_restored_ns <= RESTART_WINDOW_MS * scaled_ms_in_ns for time_ns in restarts_ns)
            >= MIN_RESTARTED_NODES
        ),
        "db1 restarted 24 s after the other nodes": seed_ns - power_restored_ns >= MIN_SEED_DELAY_MS * scaled_ms_in_ns,
    }
    settings = params.settings
    if (settings["seeds"], settings["on_no_seed"], settings["saved_peers"]) == ("one", "exit", "off"):
        coverage["nodes exited because no seed was reachable"] = no_seed_exit_count >= MIN_NO_SEED_EXITS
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
            round_.probes.append(line)
            round_by_index[line["index"]] = round_
        elif line["type"] == "ok" and line["index"] in round_by_index:
            round_by_index[line["index"]].success_count += 1
    return [rounds[number] for number in sorted(rounds)]


def _build_outage_violation(
    rounds: list[ProbeRound], power_restored_ns: int, outage_second: int, second_ns: float
) -> Violation:
    """Return the violation for one second of the outage, citing the first probe in it.

    `outage_second` counts from 0. A run may scale all durations, so `second_ns` gives the real length of one second.
    """
    where = [
        round_.probes[0].where
        for round_ in rounds
        if int((round_.sent_ns - power_restored_ns) / second_ns) == outage_second
    ]
    return Violation(
        "not_served",
        tuple(where[:1]),
        f"token ranges were unavailable from {outage_second} s to {outage_second + 1} s after power returned",
        subjects=(),
    )


def _has_wrong_value(probe: Line) -> bool:
    """Return whether a probe read an unexpected value. Every row was written with its key as its value."""
    return bool(probe["value"]["value"] != probe["value"]["key"])


def _build_lost_row_violation(probe: Line) -> Violation:
    return Violation(
        "lost_row",
        (probe.where,),
        f"{probe['value']['key']} returned {probe['value']['value']} instead of the written value",
        subjects=(),
    )
