"""Runs the original and the changed script from step 0 with other seeds, to find the real effects of a change.

An answer is about one moment of one run. If an earlier fault has deposed the leader there, a run in which it has not is
no evidence. So a seed is used only if its run is in the same *situation* when the fault begins: the faults so far have
struck the same nodes, up to their names, and the same one of those nodes is the leader.

A claimed effect *recurs* if a one-sided rank test of the direct runs gives p < 0.05 in its direction. An effect is
*real* if a two-sided test gives p < 0.01, and its size matters. Twelve runs of each side can err in both directions, so
a finding against an answer stands only if it also holds in three times as many.
"""

import random
from bisect import bisect_left, bisect_right
from itertools import islice
from statistics import mean

from msgspec.structs import replace

from cluster.core.types import MS
from cluster.telemetry.events import FaultBegan
from tests.audits.what_if.cases import list_fault_lines, split_fault_line
from tests.audits.what_if.raw_run import LAB_CLIENTS, RawRun

_RUN_COUNTS = (12, 36)
_SEEDS_MAX = 400  # a situation that fewer than 3% of the seeds reach is not judged
_FIRST_SEED = 1_000_000  # above the seeds of all generated runs
_PERMUTATIONS = 2_000
_RECURS_P_MAX = 0.05
_REAL_P_MAX = 0.01 / 2  # for each direction
# A difference of the means matters from half an event or half of the shortest outage, if it is a fifth of the mean.
_COUNT_DIFFERENCE_MIN = 0.5
_TIME_DIFFERENCE_MIN_US = 50 * MS
_SHARE_MIN = 0.2
_SETTING_LEAD_US = 300 * MS  # every timer has been restarted under the new setting by then
_RECOVERY_MS = 600  # two election timeouts, in which a fault that has ended still has consequences
_SCRIPT_POLL_US = 10 * MS  # a script starts at the first multiple of this at which there is a leader
_LOOKAHEAD_US = 300 * MS  # enough to see whether a gap at the end of the period is long


class DirectRuns:
    """The direct runs of a case, measured from `start_us` to `end_us`, which count from the start of the fault."""

    def __init__(self, case, start_us, end_us):
        self._case = case
        self._period_us = (start_us, end_us)
        self._line = list_fault_lines(case.setup)[case.fault - 1]
        self._at_ms, self._command, _ = split_fault_line(self._line)
        self._pairs = []
        self._further_pairs = self._run_pairs()

    @property
    def is_available(self):
        return len(self._list_pairs(_RUN_COUNTS[0])) == _RUN_COUNTS[0]

    def recurs(self, name, direction):
        """Return whether the change moves a measure in this direction, which is 1 or -1."""
        return any(
            _compute_p_value(*self._list_values(name, count), direction) < _RECURS_P_MAX for count in _RUN_COUNTS
        )

    def find_real_effect(self, name, *, is_shown):
        """Return the direction of a real effect on a measure, or 0. `is_shown` says whether the answer has one."""
        for direction in (1, -1):
            counts = _RUN_COUNTS[:1] if is_shown else _RUN_COUNTS
            if all(self._is_clear(name, direction, count) for count in counts):
                return direction
        return 0

    def describe(self, name):
        original, changed = self._list_values(name, len(self._pairs))
        return f"{format_values(name, original)} -> {format_values(name, changed)}"

    def _is_clear(self, name, direction, count):
        original, changed = self._list_values(name, count)
        if not original:
            return False
        least = _TIME_DIFFERENCE_MIN_US if name.endswith("_us") else _COUNT_DIFFERENCE_MIN
        least = max(least, _SHARE_MIN * mean(original + changed))
        if direction * (mean(changed) - mean(original)) < least:
            return False
        return _compute_p_value(original, changed, direction) < _REAL_P_MAX

    def _list_values(self, name, count):
        """Return the values of both sides, from the pairs in which both have the measure."""
        pairs = [pair for pair in self._list_pairs(count) if name in pair[0] and name in pair[1]]
        return [original[name] for original, _ in pairs], [changed[name] for _, changed in pairs]

    def _list_pairs(self, count):
        self._pairs += islice(self._further_pairs, max(0, count - len(self._pairs)))
        return self._pairs[:count]

    def _run_pairs(self):
        case = self._case
        situation = self._describe_situation(case.real, case.fault_start_us)
        for seed in range(_FIRST_SEED, _FIRST_SEED + _SEEDS_MAX):
            setup = replace(case.setup, seed=seed, overrides=(f"before 1 {LAB_CLIENTS}",) if case.is_sparse else ())
            original = RawRun(setup).advance_to(self._at_ms * MS)
            while not original.list_election_times():  # regions have longer timeouts
                original.advance_to(original.end_us + _SCRIPT_POLL_US)
            polls = original.list_election_times()[0] // _SCRIPT_POLL_US + 1
            fault_us = polls * _SCRIPT_POLL_US + self._at_ms * MS
            if self._describe_situation(original.advance_to(fault_us), fault_us) == situation:
                changed = RawRun(self._change(setup, fault_us))
                yield self._measure(original, fault_us), self._measure(changed, fault_us)

    def _describe_situation(self, run, fault_us):
        faults = [event for event in run.find(FaultBegan) if event.id <= self._case.fault and event.at_us <= fault_us]
        span = next(span for span in run.list_spans() if span.end_us >= fault_us)
        leaders = [node for _, node in span.list_leaders()]
        script = " ".join(self._case.setup.script).split()
        script += self._case.setting.split()
        nodes = []
        for node in self._case.setup.members:
            struck_by = sorted({fault.id for fault in faults if node in fault.targets})
            name = node if node in script else ""  # as in `expect n2 not suspected`
            nodes.append((struck_by, node in leaders, name, self._case.setup.zones.zone_of(node)))
        return len({fault.id for fault in faults}), sorted(nodes)

    def _change(self, setup, fault_us):
        case = self._case
        if case.setting:
            at_us = fault_us - self._choose_setting_lead_us()
            return replace(setup, overrides=(*setup.overrides, f"before 1 after {at_us // MS}ms {case.setting}"))
        script = list(setup.script)
        # Two faults can have equal lines, which are then interchangeable.
        index = script.index(self._line)
        if case.duration_ms:
            script[index] = f"at {self._at_ms}ms {self._command} for {case.duration_ms}ms"
        else:
            # The fault is postponed beyond the period, because a script without a clock fault turns lease reads on.
            del script[index]
            script.append(f"at 60s {self._command} for 1s")
        return replace(setup, script=tuple(script))

    def _choose_setting_lead_us(self):
        """Apply a setting early, unless it would then change what an earlier fault does before the period."""
        for line in list_fault_lines(self._case.setup):
            at_ms, _, duration_ms = split_fault_line(line)
            if at_ms < self._at_ms < at_ms + duration_ms + _RECOVERY_MS + _SETTING_LEAD_US // MS:
                return MS
        for line in self._case.setup.script:
            _, time, verb, _ = line.split(" ", 3)
            if verb in ("set", "rtt") and self._at_ms * MS - _SETTING_LEAD_US <= int(time.removesuffix("ms")) * MS:
                return (self._at_ms - int(time.removesuffix("ms")) - 1) * MS  # or else that line could undo it
        return _SETTING_LEAD_US

    def _measure(self, run, fault_us):
        start_us, end_us = (fault_us + offset_us for offset_us in self._period_us)
        # The part of an outage before the period differs between seeds, and would hide an effect on the rest.
        return run.advance_to(end_us + _LOOKAHEAD_US).measure(start_us, end_us, clips_outage=True)


def _compute_p_value(original, changed, direction):
    """Estimate how often a random half of all values ranks at least as far in this direction as `changed` does."""
    ordered = sorted(original + changed)
    ranks = [direction * (bisect_left(ordered, value) + bisect_right(ordered, value)) for value in original + changed]
    observed = sum(ranks[len(original) :])
    rng = random.Random(0)
    as_extreme = sum(sum(rng.sample(ranks, len(changed))) >= observed for _ in range(_PERMUTATIONS))
    return (as_extreme + 1) / (_PERMUTATIONS + 1)


def format_values(name, values):
    if not values:
        return "none"
    scale, unit = (MS, " ms") if name.endswith("_us") else (1, "")
    return f"{min(values) // scale}..{max(values) // scale}{unit} (mean {mean(values) / scale:.1f} of {len(values)})"
