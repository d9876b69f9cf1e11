"""Generated scripts whose outcome is known from a table, independently of the evaluator.

Each script makes n1 the leader of three nodes, puts the cluster into a steady condition, and then states one
expectation. In a steady condition a statement is either always true or always false, so `within` and `for` have the
same outcome for any window.
"""

from hashlib import sha256
from itertools import product
from typing import NamedTuple

NODES = 3
EXPECT_AT_S = 5
CONDITIONS = {
    "healthy": "put key value",
    "no quorum": "crash n2,n3",
    "all down": "crash all",
    "paused quorum": "pause n2,n3 60s",
}
# One letter per condition, in the order above: T if the statement is true there.
TRUTH = {
    "leader": "T---",
    "no leader": "-TTT",
    "writes": "T---",
    "no writes": "-TTT",
    "n2 up": "T---",
    "n2 not up": "-TTT",
    "n1 up": "TT-T",
    "n2 down": "-TT-",
    "n2 not down": "T--T",
    "n2 paused": "---T",
    "n2 not paused": "TTT-",
    "n2 suspected": "-T-T",  # with all nodes down, no node is left to suspect it
    "n2 not suspected": "T-T-",
    "n1 leader": "T---",
    "n1 not leader": "-TTT",
    "n2 voter": "TTTT",
    "n2 not voter": "----",
    "all up": "T---",
    "leader up": "T---",
    "leader not up": "----",  # a role that matches no node is a miss
}
MODES = ("within", "for")
WINDOWS = ("400ms", "2s")
TIMINGS = ("at", "every")


class KnownScript(NamedTuple):
    statement: str
    mode: str
    condition: str
    window: str
    timing: str

    @property
    def setup_lines(self) -> str:
        return f"at 0 transfer n1\nat 1 {CONDITIONS[self.condition]}\n"

    @property
    def expect_line(self) -> str:
        repetition = "every 1s " if self.timing == "every" else ""
        return f"at {EXPECT_AT_S} {repetition}expect {self.statement} {self.mode} {self.window}\n"

    @property
    def text(self) -> str:
        return self.setup_lines + self.expect_line

    @property
    def is_met(self) -> bool:
        return TRUTH[self.statement][list(CONDITIONS).index(self.condition)] == "T"

    def __str__(self) -> str:
        return "-".join(self).replace(" ", "_")

    def check_entry(self, entry) -> None:
        """Compare the expectation's report entry with the table. Repetitions still open at the end are cancelled."""
        outcome = "met" if self.is_met else "missed"
        assert (entry["outcome"], set(entry["counts"]) - {"cancelled"}) == (outcome, {outcome}), (self, entry)

    def check_report(self, report, exit_code) -> None:
        transfer, condition, expectation = report["script"]
        assert transfer["outcome"] in ("done", "needless"), transfer
        assert condition["outcome"] == "done", condition
        self.check_entry(expectation)
        assert exit_code == report["exit_code"] == (0 if self.is_met else 1)


KNOWN_SCRIPTS = [KnownScript(*values) for values in product(TRUTH, MODES, CONDITIONS, WINDOWS, TIMINGS)]


def sample(count: int) -> list[KnownScript]:
    """Return a fixed pseudo-random sample."""
    return sorted(KNOWN_SCRIPTS, key=lambda known: sha256(str(known).encode()).digest())[:count]
