"""Reads the Raft screen's text during simulated runs, and compares it with the nodes' real logs."""

import re
from collections import Counter, defaultdict
from typing import NamedTuple

import pytest

from cluster.core.kv.ops import Cas, Put, decode_command
from cluster.sim.setup import Setup
from cluster.sim.stepped_run import SteppedRun
from cluster.telemetry.fold import fold
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.view import EMPTY
from tests.tui.row_text import joined_text, lines
from tui.modes.lab.panes.raft import logs, narration
from tui.state import UiState
from tui.widgets.logs_picture import comparison
from tui.widgets.logs_picture.comparison import Fate

pytestmark = pytest.mark.exhaustive

STEPS = 6_000
STEPS_PER_FRAME = 25
SEEDS = (0, 7, 10)


class Cell(NamedTuple):
    first: int
    last: int
    term: int  # 0 if the cell does not name one term
    name: str
    mark: str


def read_cells(rows):
    """Return each node's cells. The indexes come from the top row."""
    columns = [(int(first), int(last or first)) for first, last in re.findall(r"(\d+)(?:–(\d+))?", lines(rows)[0])]
    cells = {}
    for row, line in zip(rows, lines(rows), strict=True):
        if node := re.match(r"[▸ ]\S (n\d+) ", line):
            texts = [text for text, style in row if style.endswith(("+tinted", "+inverse"))]
            cells[node[1]] = [read_cell(text, *column) for text, column in zip(texts, columns, strict=False)]
    return cells


def read_cell(text, first, last):
    words, mark = text[:-2].strip(), text[-2]
    end = re.search(r"\bto (\d+)$", words)
    term = re.match(r"(?:term |t)(\d+)(?: (.*))?$", words)
    name = term[2] if term and not end else ""
    return Cell(first, int(end[1]) if end else last, int(term[1]) if term else 0, name or "", mark)


class Truth:
    """A simulated run, with every entry that a node has held or committed."""

    def __init__(self, setup):
        self.view = EMPTY
        self.committed = {}  # the term by index
        self.held = defaultdict(dict)  # by node: the entry by index and term
        self.run = SteppedRun(setup, self._fold)

    def _fold(self, event):
        if not isinstance(event, HistoryLine):
            self.view = fold(self.view, event)

    def rafts(self):
        hosts = self.run.world.hosts
        return {name: host.replica.raft for name, host in hosts.items() if host.replica and host.replica.raft}

    def step(self):
        self.run.advance(1)
        for name, raft in self.rafts().items():
            log = raft.log
            for index in range(log.last_index, log.first_index - 1, -1):
                if (index, log.term_at(index)) in self.held[name]:
                    break
                self.held[name][index, log.term_at(index)] = log.slice(index, index)[0]
            for index in range(len(self.committed) + 1, raft.commit + 1):
                self.committed[index] = self._find_committed_term(log, index)

    def _find_committed_term(self, log, index):
        """One step can commit an entry and compact it."""
        if index >= log.first_index:
            return log.term_at(index)
        terms = {term for entries in self.held.values() for each, term in entries if each == index}
        return max(term for term in terms if term <= log.term_at(log.first_index - 1))


def check_claims(truth, cells, text):
    """Check what must be true however old the nodes' reports are."""
    for node, row in cells.items():
        for cell in row:
            for index in (cell.first, cell.last):
                if cell.mark == "✓":
                    assert cell.term in (0, truth.committed[index]), f"{node}'s entry {index} is not committed"
                elif cell.term:
                    assert (index, cell.term) in truth.held[node], f"{node} never had entry {index}"
            if cell.name and (entry := truth.held[node].get((cell.first, cell.term))) and entry.kind == 1:
                check_name(cell.name, decode_command(entry.data))
        if doomed := next((cell for cell in row if cell.mark == "✗"), None):
            assert doomed.first in truth.committed, f"{node}'s entry {doomed.first} may still be committed"
            assert truth.committed[doomed.first] != doomed.term, f"{node}'s entry {doomed.first} is committed"
    if claim := re.search(r"Uncommitted entr\w+ (\d+)\S* (?:\(.*?\) )?on (.*) will be overwritten.*term (\d+)", text):
        assert truth.committed[int(claim[1])] == int(claim[3])
        for node in re.findall(r"n\d+", claim[2]):
            assert next(cell.first for cell in cells[node] if cell.mark == "✗") == int(claim[1])
    if commit := re.search(r"committed up to (\d+)", text):
        assert int(commit[1]) <= len(truth.committed)


def check_name(name, command):
    while getattr(command, "write", None):
        command = command.write
    if isinstance(command, Put | Cas):
        assert command.key.rpartition("/")[2][-2:] in name or command.key.startswith(name.partition("=")[0].rstrip("…"))


def check_completeness(truth, cells, text):
    """Check that nothing is missing from the logs of the running nodes, which have just reported."""
    running = {name: raft for name, raft in truth.rafts().items() if truth.view.nodes[name].process == "up"}
    commit = max((raft.commit for raft in running.values()), default=0)
    assert int((re.findall(r"committed up to (\d+)", text) or [0])[0]) >= commit
    known_from = max((raft.log.first_index for raft in truth.rafts().values()), default=1)
    for node in running.keys() & cells.keys():
        log = running[node].log
        assert max((cell.last for cell in cells[node]), default=0) == log.last_index
        for cell in (cell for cell in cells[node] if cell.term):
            assert log.term_at(cell.first) == log.term_at(cell.last) == cell.term
        shared = range(log.first_index, min(commit, log.last_index) + 1)
        stale = next((index for index in shared if log.term_at(index) != truth.committed[index]), 0)
        if stale >= known_from:  # a snapshot has no terms to compare
            assert [cell.mark == "✗" for cell in cells[node]] == [cell.first >= stale for cell in cells[node]]
            assert any(cell.first == stale for cell in cells[node])
            assert min(map(int, re.findall(r"diverge at (\d+)", text))) <= stale


def check_run(seed):
    """Return how many frames had each kind of content."""
    truth = Truth(Setup(seed=seed, steps=STEPS, fault_kinds=("cut", "crash", "pause"), clients=3, think_us=20_000))
    seen = Counter()
    for frame in range(STEPS // STEPS_PER_FRAME):
        for _ in range(STEPS_PER_FRAME):
            truth.step()
        # As in a live lab, most frames mix reports of different ages.
        hosts = [host for host in truth.run.world.hosts.values() if not host.paused]
        is_fresh = frame % 4 == 0
        for host in hosts if is_fresh else hosts[frame % 5 :][:1]:
            truth.run.world.checker.check_state(host)
        rows = logs.rows(truth.view, UiState(), 160, 30)
        text = joined_text([*rows, *narration.rows(truth.view, UiState(), 160, 2)])
        cells = read_cells(rows)
        try:
            check_claims(truth, cells, text)
            if is_fresh:
                check_completeness(truth, cells, text)
        except AssertionError as error:
            error.add_note("\n".join([f"seed {seed}, frame {frame}", *lines(rows)]))
            raise
        seen.update(kind for kind in ("will be overwritten:", "undecided", "└ had", "behind") if kind in text)
    return seen


def test_screen_agrees_with_the_real_logs():
    seen = sum(map(check_run, SEEDS), Counter())
    assert seen.keys() == {"will be overwritten:", "undecided", "└ had", "behind"}


def test_an_overwrite_that_is_claimed_too_early_is_caught(monkeypatch):
    """The planted bug calls an entry overwritten as soon as it differs from the leader's."""
    compare = comparison._compare_with_newest

    def compare_too_eagerly(standing, newest):
        result = compare(standing, newest)
        return result._replace(fate=Fate.OVERWRITTEN) if result.fate else result

    monkeypatch.setattr(comparison, "_compare_with_newest", compare_too_eagerly)
    with pytest.raises(AssertionError, match="may still be committed"):
        list(map(check_run, SEEDS))
