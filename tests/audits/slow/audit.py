"""Asks `why slow` about generated runs, and judges the answers by raw records and by reruns without their faults.

The answer finds a write's entry by its index, and its latency in the clients' log. The audit instead searches the
messages for the written bytes, and takes the latency from the history that the checkers get.

To read the misses of seeds 100 to 199, run `python -m tests.audits.slow.audit 100 200`.
"""

import random
import sys
from bisect import bisect_right
from collections import Counter
from dataclasses import dataclass, field
from statistics import median_low
from typing import NamedTuple

from msgspec.structs import replace

from cluster.core.kv.ops import Cas, Put, encode_command
from cluster.core.types import MS, SECOND
from cluster.debugger.debugger import NotReached
from cluster.sim.debugging.debugger import Debugger
from cluster.sim.workload.clients import PROCESS_STEP
from cluster.telemetry.history.history_line import NOT_SWAPPED
from tests.audits.slow.cases import record, sample_setup

MEDIAN = "the write is real, and its zone's median"
SUM = "the parts and the shares add up"
PATH = "the parts agree with the raw trace"
DISTANCE = "the distance agrees with theory"
FASTER = "without the named faults, writes are faster"
COMPLETE = "without any fault, they are no faster than claimed"
REFUSED = "a refusal is right"
RULES = (MEDIAN, SUM, PATH, DISTANCE, FASTER, COMPLETE, REFUSED)

_ASKED_AFTER_US = 3 * SECOND  # from the first election, which is in the middle of the faults
_REACH_US = 5 * SECOND  # the manual says that an answer covers no later write
_ROUND_TRIPS_MS = {("eu", "us"): 80, ("ap", "us"): 150, ("ap", "eu"): 220}  # availability zones are 2 ms apart
# The rerun's median is another write, so it can differ from a prediction by this much, or by a fifth.
_MEDIAN_NOISE_US = 10 * MS


class Write(NamedTuple):
    client: int
    start_us: int
    latency_us: int
    line: object


@dataclass
class Judgement:
    """`errors` has a list for each rule that applies."""

    seed: int
    script: tuple
    sentence: str
    errors: dict = field(default_factory=dict)

    @property
    def broken_rules(self):
        return {rule for rule, errors in self.errors.items() if errors}

    def __str__(self):
        errors = [f"ERROR ({rule}): {error}" for rule, errors in self.errors.items() for error in errors]
        return "\n  ".join([f"seed {self.seed}", *self.script, self.sentence, *errors])


class Case:
    """One question, with the raw records of its run."""

    def __init__(self, seed):
        self.setup = sample_setup(seed)
        self._debugger = Debugger(self.setup, None)
        self._debugger.execute("to role leader")
        self.at_us = self._debugger.execute(f"continue {_ASKED_AFTER_US // MS}ms").at_us
        self._zone = random.Random(seed).choice(("", *self.setup.zones.names))
        self._raw = record(self.setup, self.at_us + _REACH_US)
        self._healed = {}

    def ask(self):
        return self._debugger.execute(f"why slow from {self._zone}" if self._zone else "why slow").slow

    def judge_refusal(self, error):
        judgement = Judgement(self.setup.seed, self.setup.script, str(error))
        nearby = self._list_writes(self._raw, self._zone, self.at_us - SECOND // 2, self.at_us + SECOND // 2)
        judgement.errors[REFUSED] = [f"{len(nearby)} writes succeeded within 0.5 s"] if len(nearby) > 1 else []
        return judgement

    def judge(self, answer):
        judgement = Judgement(self.setup.seed, self.setup.script, answer.sentence)
        errors = judgement.errors
        writes = self._list_writes(self._raw, answer.zone, answer.start_us, answer.end_us)
        write = next((each for each in writes if each[:2] == (answer.client, answer.parts[0].start_us)), None)
        median_us = median_low(each.latency_us for each in writes)
        is_median = write is not None and write.latency_us == median_us == answer.total_us
        errors[MEDIAN] = [] if is_median else [f"the median is {median_us} µs"]
        errors[SUM] = list(_find_wrong_sums(answer))
        if write is not None:
            errors[PATH] = list(self._find_wrong_parts(answer, write))
            errors[DISTANCE] = list(self._find_wrong_distance(answer, write))
        shares = answer.shares
        if shares.faults:
            after_us = self._measure_without(answer, shares.faults)
            is_faster = after_us is not None and after_us <= median_us - shares.faults_us / 2
            errors[FASTER] = [] if is_faster else [f"without {shares.faults}, the median is {after_us} µs"]
        if active := tuple(each.id for each in self._raw.faults if each.at_us <= answer.start_us < each.until_us):
            after_us = self._measure_without(answer, active)
            claimed_us = median_us - shares.faults_us - shares.retries_us
            is_missed = after_us is not None and claimed_us - after_us > max(_MEDIAN_NOISE_US, claimed_us / 5)
            errors[COMPLETE] = [f"without any fault, the median is {after_us} µs"] if is_missed else []
        return judgement

    def _list_writes(self, recording, zone, start_us, end_us):
        writes = []
        invoked_us = {}
        for line in recording.history:
            client = line.process % PROCESS_STEP
            if line.kind == "invoke":
                invoked_us[client] = line.at_us
            elif line.f != "read" and (line.kind == "ok" or line.error == NOT_SWAPPED):
                writes.append(Write(client, invoked_us[client], line.at_us - invoked_us[client], line))
        in_zone = [each for each in writes if zone in ("", self.setup.zones.zone_of_client(each.client))]
        return [each for each in in_zone if start_us <= each.start_us < end_us]

    def _measure_without(self, answer, faults):
        """Return the zone's median in a rerun in which these faults end when the answer's period begins."""
        if faults not in self._healed:
            step = bisect_right(self._raw.step_times_us, answer.start_us)
            overrides = (*self.setup.overrides, *(f"before {step} after 1ms heal #{fault}" for fault in faults))
            self._healed[faults] = record(replace(self.setup, overrides=overrides), answer.end_us)
        # The first part of the period is left to the nodes and the clients to catch up.
        since_us = answer.start_us + min(SECOND, (answer.end_us - answer.start_us) // 2)
        writes = self._list_writes(self._healed[faults], answer.zone, since_us, answer.end_us)
        return median_low(each.latency_us for each in writes) if writes else None

    def _find_wrong_parts(self, answer, write):
        leader = write.line.node
        turns = [turn for turn in self._raw.turns if write.start_us <= turn.at_us <= write.line.at_us]
        appended, request = _find_request([turn for turn in turns if turn.node == leader], write)
        replied = next(turn for turn in turns if any(reply.token == request.token for reply in turn.replies))
        last = replied.sender or leader
        if (answer.leader, answer.completed_by) != (leader, last):
            yield f"{last} completed the quorum at {leader}"
        ends_us = {"reply": {write.line.at_us}, "queueing": {appended.at_us}, "disk": {replied.at_us}}
        if last != leader:
            ends_us |= self._list_follower_times(turns, request, replied)
        for part in answer.parts:
            end_us = part.start_us + part.duration_us
            if part.kind in ("redirect", "retry", "request"):
                is_right = end_us <= appended.at_us
            else:
                is_right = end_us in ends_us.get(part.kind, ())
            if not is_right:
                yield f"no {part.kind} ends at {end_us} µs"

    def _list_follower_times(self, turns, request, replied):
        """Return the times at which each kind of part can end at the follower that completed the quorum."""
        data = encode_command(getattr(request.operation, "write", request.operation))
        sent_us = {sent.number: sent.at_us for turn in self._raw.turns for sent in turn.sent}
        own = [turn for turn in turns if turn.node == replied.sender]
        received = next(turn for turn in own if turn.writes and _carries(turn, data))
        stored = next(turn for turn in own if turn.step > received.step and _completes(turn, received.writes[-1]))
        return {
            "resend": {sent_us[received.trigger], sent_us[replied.trigger]},
            "replication": {received.at_us},
            "disk": {stored.at_us},
            "acknowledgement": {replied.at_us},
        }

    def _find_wrong_distance(self, answer, write):
        zones = self.setup.zones
        home = zones.zone_of(write.line.node)
        trips_ms = sorted(_find_round_trip_ms(home, zones.zone_of(node)) for node in self.setup.voters)
        theory_ms = _find_round_trip_ms(answer.zone, home) + trips_ms[len(trips_ms) // 2]
        if answer.shares.distance_us != theory_ms * MS:
            yield f"the distance is {theory_ms} ms"


def _find_round_trip_ms(first, second):
    return 0 if first == second else _ROUND_TRIPS_MS.get(tuple(sorted((first, second))), 2)


def _find_request(turns, write):
    """Return the last turn in which the leader appended this write, and the request."""
    for turn in reversed(turns):
        for request in getattr(turn.input, "requests", (turn.input,)):
            operation = getattr(request, "operation", None)
            operation = getattr(operation, "write", operation)
            if isinstance(operation, Put | Cas) and (operation.key, operation.value) == (
                write.line.key,
                write.line.value[-1],
            ):
                return turn, request
    raise AssertionError("an acknowledged write has reached the leader")


def _carries(turn, data):
    entries = getattr(getattr(turn.input, "message", None), "entries", ())
    return any(data in entry.data for entry in entries)


def _completes(turn, token):
    return turn.input_kind == "disk" and turn.input.token >= token


def _find_wrong_sums(answer):
    at_us = answer.parts[0].start_us
    for part in answer.parts:
        if part.start_us != at_us or part.distance_us + sum(part.fault_delays_us.values()) > part.duration_us:
            yield f"the {part.kind} does not fit"
        at_us += part.duration_us
    shares = answer.shares
    times_us = (shares.distance_us, shares.faults_us, shares.retries_us, shares.other_us)
    if min(times_us) < 0 or not at_us - answer.parts[0].start_us == sum(times_us) == answer.total_us:
        yield f"the shares are {times_us}"


def judge_case(case):
    try:
        return case.judge(case.ask())
    except NotReached as error:
        return case.judge_refusal(error)


def audit(seeds):
    return [judge_case(Case(seed)) for seed in seeds]


def format_report(judgements):
    totals = Counter(rule for judgement in judgements for rule in judgement.errors)
    misses = Counter(rule for judgement in judgements for rule in judgement.broken_rules)
    wrong = [judgement for judgement in judgements if judgement.broken_rules]
    lines = [*map(str, wrong), *(f"{rule}: {totals[rule] - misses[rule]} of {totals[rule]}" for rule in RULES)]
    return "\n".join([*lines, f"right in every respect: {len(judgements) - len(wrong)} of {len(judgements)}"])


if __name__ == "__main__":
    sys.stdout.write(format_report(audit(range(int(sys.argv[1]), int(sys.argv[2])))) + "\n")
