"""Builds the log of one test, with times, from the changes of its nodes."""

from tests.cluster.user_systems.logs.lines import state


class Timed:
    """Starts with S0 as the leader of term 1, and entry 1 committed by all nodes but those that are `behind`."""

    def __init__(self, count=3, behind=(), life=1, timeout_s=0.3):
        self.lines = []
        self.nodes = [{"role": "follower", "term": 0, "vote": -1, "life": life} for _ in range(count)]
        self.change(0, *range(count), log=[], commit=0)
        self.elect(timeout_s, 0, 1, *range(1, count))
        self.replicate(timeout_s + 0.1, [1], *(node for node in range(count) if node not in behind))

    def change(self, at_s, *nodes, **fields):
        for node in nodes:
            self.nodes[node].update(fields)
            self.lines.append(state(node, prefix=f"10:00:{at_s:06.3f} ", **self.nodes[node]))
        return self

    def campaign(self, at_s, node, term, *voters):
        self.change(at_s, node, role="candidate", term=term, vote=node)
        return self.change(at_s, *voters, role="follower", term=term, vote=node)

    def elect(self, at_s, node, term, *voters):
        return self.campaign(at_s, node, term, *voters).change(at_s, node, role="leader")

    def replicate(self, at_s, log, *nodes):
        return self.change(at_s, *nodes, log=log).change(at_s, *nodes, commit=len(log))

    def fail(self, name="TestA", at_s=12):
        return [f"=== RUN   {name}", *self.lines, f"--- FAIL: {name} ({at_s:.2f}s)"]


def build_starved_election(life=1):
    """S0 is disconnected. S2 has an older log than S1, which rejects it in terms 2 to 7."""
    test = Timed(behind=[2], life=life)
    for term in range(2, 8):
        test.campaign(term * 1.5, 2, term).change(term * 1.5, 1, term=term, vote=-1)
    return test


def build_stuck_follower():
    """S0 follows S1 in term 2, but keeps its own entry 2."""
    test = Timed().change(1, 0, log=[1, 1]).elect(2, 1, 2, 2)
    return test.change(3, 0, role="follower", term=2, vote=-1).replicate(4, [1, 2], 1, 2)
