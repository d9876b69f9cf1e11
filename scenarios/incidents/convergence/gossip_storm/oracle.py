"""Oracle: check that every node learns the new owners of the slots within two seconds of the last slot move.

The maps have converged when all of them show the actual owners. The oracle reads the log of the process `rollout`,
which has a "moved" record for each move and periodic samples of all maps.

Violations:
- One for each second, or part of a second, by which convergence is late. For example, convergence 4.5 s after the last
  move is 2.5 s late, which counts as three violations.
- One for each request after the deadline that does not reach the slot's owner within five redirects or retries.

Coverage (required for a conclusive run): every node was restarted, every range moved, the clients sent requests, and
all nodes were running after the last move.
"""

from collections.abc import Iterable, Iterator

import msgspec

from scenarios.records import Line, OracleResult, Records, RunParams, Violation

ROLLOUT_PROCESS = "rollout"
NODES = tuple(f"n{number}" for number in range(1, 51))
CLIENTS = ("c1", "c2", "c3", "c4")
CONVERGENCE_DEADLINE_MS = 2_000
MIN_RESPONSES = 100  # successful responses per client
MAX_REDIRECTED_FRACTION = 0.01  # share of one second's requests; clients notice a higher redirect rate


class MapSample(msgspec.Struct):
    """The slot maps of all nodes at one point in time, as one "map" record per node."""

    sampled_ns: int
    map_by_node: dict[str, Line]

    def stale_maps(self, actual_owners: list[str]) -> list[Line]:
        """Return the records whose map differs from `actual_owners`, the true owner of each range."""
        return [line for line in self.map_by_node.values() if line["owners"].split() != actual_owners]


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check that all slot maps converged in time after the last slot move."""
    ledger = records.ledger(ROLLOUT_PROCESS)
    moves = [line for line in ledger if line["kind"] == "moved"]
    maps = [line for line in ledger if line["kind"] == "map"]
    owners = list(NODES)
    for move in sorted(moves, key=lambda line: line["epoch"]):
        owners[move["range"]] = move["owner"]
    second_ns = 1e9 * params.scale
    last_move_ns = max((line["mono_ns"] for line in moves), default=0)
    samples = [sample for sample in _group_samples(maps) if sample.sampled_ns > last_move_ns > 0]
    converged_sample = next(
        (sample for sample in samples if len(sample.map_by_node) == len(NODES) and not sample.stale_maps(owners)), None
    )
    end_ns = (
        converged_sample.sampled_ns
        if converged_sample is not None
        else max((sample.sampled_ns for sample in samples), default=last_move_ns)
    )
    overdue = [
        _build_stale_map_violation(sample, owners, second)
        for second, sample in _overdue_seconds(samples, last_move_ns, end_ns, second_ns)
    ]
    if overdue:
        overdue[-1] = msgspec.structs.replace(overdue[-1], subjects=_last_stale_nodes(samples, owners))
    history = [line for client in CLIENTS for line in records.history(client)]
    deadline_ns = last_move_ns + CONVERGENCE_DEADLINE_MS * 1e6 * params.scale
    lost_requests = list(_find_unserved_requests(history, deadline_ns))
    sample_keys = [(line["look"], line["node"]) for line in maps]
    return OracleResult(
        (*overdue, *lost_requests),
        _check_coverage(records, moves, last_move_ns, end_ns),
        {
            "converged_s": round((end_ns - last_move_ns) / second_ns, 2),
            "rounds": round((end_ns - last_move_ns) / (float(params.settings["interval_ms"]) * 1e6 * params.scale)),
            "redirected_s": _count_redirected_seconds(history, last_move_ns, second_ns),
            "redirected_after_deadline": sum(
                line["type"] == "ok" and line["time"] > deadline_ns and line["value"]["hops"] > 0 for line in history
            ),
        },
        finished={
            "the run lasted until the slot maps converged or the deadline passed": converged_sample is not None
            or bool(overdue),
            "no node's slot map was recorded twice in one sample": len(sample_keys) == len(set(sample_keys)),
            "each slot move was recorded once": len(moves) == len({line["epoch"] for line in moves}),
        },
    )


def _group_samples(map_records: Iterable[Line]) -> list[MapSample]:
    """Group map records into samples, in chronological order."""
    samples: dict[int, MapSample] = {}
    for line in map_records:
        # The field `look` is the number of the sample.
        samples.setdefault(line["look"], MapSample(line["mono_ns"], {})).map_by_node[line["node"]] = line
    return [samples[number] for number in sorted(samples)]


def _overdue_seconds(
    samples: list[MapSample], last_move_ns: int, end_ns: int, second_ns: float
) -> Iterator[tuple[int, MapSample]]:
    """Yield (1, sample), (2, sample), ... for each second from the convergence deadline to `end_ns`.

    Each sample is the latest one at the start of its second. A run can stretch all durations by a factor, and
    `second_ns` is the length of one stretched second.
    """
    allowed_ns = CONVERGENCE_DEADLINE_MS * second_ns / 1_000
    second = 0
    while last_move_ns + allowed_ns + second * second_ns < end_ns:
        due_ns = last_move_ns + allowed_ns + second * second_ns
        second += 1
        yield second, [sample for sample in samples if sample.sampled_ns <= due_ns or sample is samples[0]][-1]


def _build_stale_map_violation(sample: MapSample, actual_owners: list[str], overdue_second: int) -> Violation:
    stale = sample.stale_maps(actual_owners)
    count = len(stale) + len(NODES) - len(sample.map_by_node)
    summary = f"{count} of {len(NODES)} slot maps {'is' if count == 1 else 'are'} stale or missing"
    return Violation(
        "old_maps",
        tuple(line.where for line in stale[:3]),
        f"{summary} in second {overdue_second} past the convergence deadline",
        subjects=(),
    )


def _last_stale_nodes(samples: list[MapSample], actual_owners: list[str]) -> tuple[str, ...]:
    """Return the nodes whose maps stayed stale the longest."""
    stale = next(filter(None, (sample.stale_maps(actual_owners) for sample in reversed(samples))), list[Line]())
    return tuple(line["node"] for line in stale)


def _find_unserved_requests(history: Iterable[Line], deadline_ns: float) -> Iterator[Violation]:
    """Yield a violation for each request that began after `deadline_ns` and found no owner."""
    invoked_ns = dict[tuple[str, int], int]()
    for line in history:
        if line["type"] == "invoke":
            invoked_ns[line["process"], line["index"]] = line["time"]
        elif line["type"] == "fail" and invoked_ns.get((line["process"], line["index"]), 0) > deadline_ns > 0:
            yield Violation(
                "lost_request",
                (line.where,),
                f"no owner found for slot {line['value']['slot']} after {line['value']['hops']} hops",
                subjects=(),
            )


def _count_redirected_seconds(history: Iterable[Line], last_move_ns: int, second_ns: float) -> int:
    """Count the seconds after the last move in which more than 1% of the requests were redirected."""
    by_second: dict[int, list[bool]] = {}
    for line in history:
        if line["type"] == "ok" and line["time"] > last_move_ns > 0:
            by_second.setdefault(int((line["time"] - last_move_ns) / second_ns), []).append(line["value"]["hops"] > 0)
    return sum(sum(redirected) > MAX_REDIRECTED_FRACTION * len(redirected) for redirected in by_second.values())


def _check_coverage(records: Records, moves: list[Line], last_move_ns: int, end_ns: int) -> dict[str, bool]:
    events: dict[str, list[Line]] = {node: [] for node in NODES}
    for line in records.supervisor_log():
        if line["process"] in events and line["mono_ns"] <= end_ns:
            events[line["process"]].append(line)
    responses = {client: sum(line["type"] == "ok" for line in records.history(client)) for client in CLIENTS}
    return {
        "every node was restarted": all(
            sum(line["event"] == "started" for line in node_events) > 1 for node_events in events.values()
        ),
        "every slot range was moved": {line["range"] for line in moves} == set(range(len(NODES))),
        f"each client received at least {MIN_RESPONSES} responses": all(
            count >= MIN_RESPONSES for count in responses.values()
        ),
        # This ensures that a stale map is caused by slow gossip, and not by a node being down.
        "all nodes were running after the last slot move": last_move_ns > 0
        and all(
            node_events and node_events[-1]["event"] in ("started", "continued") for node_events in events.values()
        ),
    }
