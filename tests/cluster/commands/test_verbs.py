"""The verb table matches the grammar: everything in the help parses, and every verb has help."""

import re
from typing import get_args

import pytest

from cluster.commands import model
from cluster.commands.completion import complete
from cluster.commands.grammar import parse
from cluster.commands.roster import Roster
from cluster.commands.verb import Verb
from cluster.commands.verbs import BY_STORED_NAME, VERBS

ROSTER = Roster(nodes=("n1", "n2", "n3"), voters=("n1", "n2", "n3"), leader="n1", faults=(4,))
# Released verbs, which must keep working. A new verb need not be added.
PROMISED = [
    "cut",
    "isolate",
    "pause",
    "crash",
    "restart",
    "wipe",
    "slow",
    "loss",
    "dup",
    "reorder",
    "throttle",
    "skew",
    "drift",
    "disk",
    "heal",
    "undo",
    "freeze",
    "thaw",
    "transfer",
    "timeout",
    "add",
    "remove",
    "forget",
    "replace",
    "put",
    "get",
    "workload",
    "rumour",
    "tune",
    "set",
    "reset",
    "every",
    "expect",
    "to",
    "pace",
    "keep",
    "messages",
]


@pytest.mark.preflight
def test_table_has_the_documented_verbs() -> None:
    names = [verb.verb for verb in VERBS]
    assert len(names) == len(set(names))
    assert set(names) >= set(PROMISED)
    assert BY_STORED_NAME.keys() >= {
        *PROMISED,
        "reject",
        "corrupt",
        "blackhole",
        "truncate",
        "refuse",
        "stop",
        "action",
        "lose-request",
        "lose-response",
        "lose-connection",
        "delay-response",
    }


@pytest.mark.parametrize("verb", VERBS, ids=lambda verb: verb.verb)
class TestEveryVerb:
    def test_help_fits_on_one_line(self, verb: Verb) -> None:
        assert verb.help.endswith(".")
        assert len(verb.help) <= 100
        assert verb.usage.startswith(verb.name)
        assert verb.group

    def test_undo_is_documented_exactly_for_undoable_verbs(self, verb: Verb) -> None:
        assert bool(verb.undo) == (verb.danger in ("reversible", "residue"))

    def test_example_round_trips(self, verb: Verb) -> None:
        command = parse(verb.example)
        assert command.verb == verb.verb
        assert parse(command.canonical()) == command

    def test_verb_completes_from_its_prefix(self, verb: Verb) -> None:
        assert verb.name in complete(verb.name[:2], ROSTER)

    def test_only_faults_with_an_end_have_a_duration(self, verb: Verb) -> None:
        assert verb.lasts == isinstance(parse(verb.example), model.Fault)
        if verb.lasts:
            command = parse(f"{re.sub(r' for .*| 2s$', '', verb.example)} for 7s")
            assert isinstance(command, model.Fault)
            assert model.active_duration_us(command) == 7_000_000


def test_fault_without_a_duration_expires_by_default() -> None:
    for kind in get_args(model.Fault):
        assert "for_us" in kind.__struct_fields__
    assert model.active_duration_us(model.Pause(targets=("n1",))) == 10_000_000
    assert model.active_duration_us(model.Crash(targets=("n1",))) == 600_000_000
