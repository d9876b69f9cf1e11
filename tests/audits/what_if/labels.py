"""Reads the labels off the drawn chart, and checks each against the raw events of its lane.

The chart is drawn so wide that every bar has room for its longest label, and that a bar's cells give its times.
"""

import re
from collections import Counter
from typing import NamedTuple

from cluster.commands import display_command
from cluster.core.types import MS
from cluster.sim.questions.chart import draw_chart
from cluster.telemetry.events import FaultBegan, FaultEnded
from tests.audits.what_if.lanes import SAMPLE_US
from tests.audits.what_if.outages import total_us
from tests.audits.what_if.raw_run import OUTAGE, SLOW
from tests.audits.what_if.sentences import TIME, is_printed_as

_CELL_US = 100
_TITLE_WIDTH = 13
_BAR = re.compile("┃(?:([^━┃]*?) (?=━))?━*")
_NODES = r"(n\d+(?: n\d+)*)"
_MOMENT_US = 20 * MS
_HEAD_MAX_US = 50 * MS  # a request that is under way when the fault begins starts the outage a little earlier


class Bar(NamedTuple):
    start_us: int
    end_us: int
    label: str


def read_chart(answer):
    """Return the text of each row by its title, for the upper and for the lower lane."""
    cell_count = (answer.end_us - answer.start_us) // _CELL_US
    lanes = []
    for row in draw_chart(answer, _TITLE_WIDTH + cell_count)[:-1]:
        line = "".join(text for text, _ in row)
        title = line[:_TITLE_WIDTH].strip()
        if title.isupper():
            lanes.append({"fault": line[_TITLE_WIDTH:]})
        elif title:
            lanes[-1][title] = line[_TITLE_WIDTH:]
    return lanes


def find_false_labels(answer, rows, lane):
    """Describe each false label among the `rows` of one `Lane`."""
    checks = _Checks(answer, lane)
    for title, text in rows.items():
        if text.startswith(("none", "no one new")) and checks.has_bars(title):
            yield f"the row '{title}' is empty"
        if text.startswith("only for a moment") and checks.measure_longest_campaign() > _MOMENT_US:
            yield f"a campaign lasts {checks.measure_longest_campaign()}, and not a moment"
        for found in _BAR.finditer(text):
            start_us, end_us = (answer.start_us + cell * _CELL_US for cell in found.span())
            if found[1] and not checks.is_true(title, Bar(start_us, end_us, found[1])):
                yield f"'{found[1]}' is false of the row '{title}' from {start_us} to {end_us}"


class _Checks:
    def __init__(self, answer, lane):
        self._answer = answer
        self._lane = lane
        self._spans = lane.raw.list_spans()

    def has_bars(self, title):
        """Return whether a row must have a bar. The audit of the lanes' figures covers the other rows."""
        whole = Bar(self._answer.start_us, self._answer.end_us, "")
        roles = {"candidate": {"candidate", "precandidate"}, "leader": {"leader"}}.get(title, set())
        return any(role in roles for _, role, _ in self._list_states(whole, margin_us=-SAMPLE_US))

    def measure_longest_campaign(self):
        """Return the longest time in the period for which some node always campaigns."""
        longest_us = length_us = 0
        for span in self._spans:
            if any(role.endswith("candidate") for role, _ in span.roles.values()):
                length_us += total_us([span[:2]], self._answer.start_us, self._answer.end_us)
            else:
                length_us = 0
            longest_us = max(longest_us, length_us)
        return longest_us

    def is_true(self, title, bar):
        checks = {
            "fault": self._check_fault,
            "also": self._check_other_faults,
            "leader": self._check_leader,
            "old leader": self._check_leader,
            "candidate": self._check_campaign,
            "outage": self._check_outage,
            "slow": lambda bar: self._lane.has_time(SLOW, bar.label),
            "suspected": self._check_suspects,
        }
        return checks[title](bar)

    def _list_states(self, bar, margin_us):
        """Return each (node, role, term) that occurs during a bar, which the margin extends at both ends."""
        states = set()
        for span in self._spans:
            if span.start_us < bar.end_us + margin_us and span.end_us > bar.start_us - margin_us:
                states.update((node, role, term) for node, (role, term) in span.roles.items())
        return states

    def _check_fault(self, bar):
        raw = self._lane.raw
        for began in raw.find(FaultBegan):
            if abs(began.at_us - bar.start_us) > MS or not _describes(bar.label, began):
                continue
            length = re.search(f" for ({TIME})$", bar.label)
            lengths_us = [ended.at_us - began.at_us for ended in raw.find(FaultEnded) if ended.id == began.id]
            if not length or any(is_printed_as(length[1], each - self._answer.startup_us) for each in lengths_us):
                return True
        return False

    def _check_other_faults(self, bar):
        faults = [began for began in self._lane.raw.find(FaultBegan) if began.at_us <= bar.end_us + MS]
        texts = bar.label.removeprefix("+ ").split(", ")
        return all(any(_describes(text, began) for began in faults) for text in texts)

    def _check_leader(self, bar):
        node, term = re.fullmatch(r"(n\d+) term (\d+)", bar.label).groups()
        return (node, "leader", int(term)) in self._list_states(bar, SAMPLE_US)

    def _check_campaign(self, bar):
        nodes, words, lowest, highest = re.fullmatch(rf"{_NODES}: (\D+?)(?: (\d+)(?:–(\d+))?)?", bar.label).groups()
        named = set(nodes.split())
        # A bar's cells round its times.
        states = sorted(state for state in self._list_states(bar, _CELL_US) if state[0] in named)
        pre_votes = [(node, term) for node, role, term in states if role == "precandidate"]
        last_terms = {node: term for node, role, term in states if role == "candidate"}
        if "pre-votes" in words and {node for node, _ in pre_votes} != named:
            return False
        if words in ("pre-votes only", "pre-votes only, term stays"):
            return not last_terms and (lowest is None or {term for _, term in pre_votes} == {int(lowest)})
        if words not in ("term rises to", "pre-votes, then term") or set(last_terms) != named:
            return False
        return (min(last_terms.values()), max(last_terms.values())) == (int(lowest), int(highest or lowest))

    def _check_outage(self, bar):
        lane = self._lane
        if ("in all" in bar.label) != (lane.outage_count > 1) or not lane.has_time(OUTAGE, bar.label):
            return False
        if head := re.search(f"from -({TIME})", bar.label):
            return is_printed_as(head[1], lane.outage_head_us)
        return lane.outage_head_us < _HEAD_MAX_US or "at least" in bar.label

    def _check_suspects(self, bar):
        counts = Counter()
        for at_us, node in self._lane.raw.list_suspicions():
            if max(self._answer.start_us, bar.start_us - MS) <= at_us < min(self._answer.end_us, bar.end_us + MS):
                counts[node] += 1
        mainly, nodes = re.fullmatch(f"(mainly )?{_NODES}", bar.label).groups()
        named = set(nodes.split())
        if not mainly:
            return named == set(counts)
        return min(counts[node] for node in named) > max(counts[node] for node in set(counts) - named)


def _describes(label, began):
    """Return whether a label has a fault's verb, and only nodes that the fault's command names."""
    verb = display_command(began.text).split()[0]
    return label.split()[0] == verb and set(re.findall(r"\bn\d+", label)) <= set(re.findall(r"\bn\d+", began.text))
