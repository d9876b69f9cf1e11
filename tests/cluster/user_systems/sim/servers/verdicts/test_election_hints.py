"""What `sim` says about the example election, with bugs that keep it from electing or from saving its term."""

import json

import pytest

from tests.programs import needs
from tui.cli import run
from tui.cli.own.examples import copy_examples

pytestmark = [needs("native"), pytest.mark.exhaustive]

TUTORIAL_FIX = ('self.change("follower", self.term, None)', 'self.change("follower", self.term, self.voted_for)')


@pytest.fixture
def simulate(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    copy_examples(tmp_path)
    source = (tmp_path / "election.py").read_text().replace(*TUTORIAL_FIX)

    def simulate(old, new, *options):
        assert old in source
        (tmp_path / "election.py").write_text(source.replace(old, new))
        return run(["sim", "election.toml", "--no-shrink", *options]), capsys.readouterr().out

    return simulate


def test_sweep_without_any_election_stops_early_and_quotes_the_state_lines(simulate):
    code, out = simulate("TICK_S = 0.1", "TICK_S = 999", "--faults", "none", "--json")
    report = json.loads(out)
    assert (code, report["seeds"]) == (3, 3)
    assert report["unknowns"][0]["hint"].startswith("every state line showed a follower in term 0, and the servers")


def test_unsaved_term_is_named_with_a_way_around_it(simulate, tmp_path):
    (tmp_path / "s.txt").write_text("at 2 crash leader for 1s")
    code, out = simulate("    save_vote(term, voted_for)", "    pass", "--script", "s.txt", "--for", "4s")
    assert code == 1
    assert "did not save its term" in out
    assert "--faults partition,latency,pause" in " ".join(out.split())


def test_term_that_decreases_without_a_restart_gets_no_hint(simulate, tmp_path):
    (tmp_path / "s.txt").write_text("at 0 crash all for 0.1s\nat 2 isolate leader for 2s")
    code, out = simulate("if term > self.term:", "if term != self.term:", "--script", "s.txt", "--for", "6s")
    assert (code, "decreased" in out, "did not save" in out) == (1, True, False)


def test_stall_explains_a_failed_expectation(simulate, tmp_path):
    (tmp_path / "s.txt").write_text("at 2 pause leader for 20s\nat 3 expect leader within 16s")
    old, new = 'self.role != "leader" and', "self.term == 0 and"
    code, out = simulate(old, new, "--script", "s.txt", "--for", "20s", "--seeds", "0..0")
    assert code == 1
    assert "were connected and had no fault, but elected no leader; the term stayed at 1" in " ".join(out.split())
