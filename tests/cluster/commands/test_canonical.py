"""Every command round-trips through its canonical text."""

from typing import get_args

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from cluster.commands import model
from cluster.commands.dialect import LAB, server_dialect
from cluster.commands.grammar import parse
from cluster.commands.settings import validate_setting
from cluster.commands.verbs import BY_STORED_NAME, INCIDENT_VERBS_BY_NAME
from cluster.commands.words import LINE_CHARS_MAX, Word
from cluster.core.errors import UsageError
from tests.cluster.commands.strategies import COMMANDS, RUN
from tests.marks import exhaustive_except


@pytest.mark.preflight
def test_strategies_cover_every_command() -> None:
    assert set(COMMANDS) == {*get_args(model.Command), *model.LinkCommand.__subclasses__()} - {model.LinkCommand}


@pytest.mark.parametrize("kind", exhaustive_except(COMMANDS, list(COMMANDS)[:5]), ids=lambda kind: kind.__name__)
@given(data=st.data())
def test_canonical_text_round_trips_and_has_a_known_verb(kind: type, data: st.DataObject) -> None:
    command = data.draw(COMMANDS[kind])
    if isinstance(command, model.SetSetting) and not _fits(command):
        return
    text = command.canonical()
    dialect = RUN if isinstance(command, model.IncidentCommand) else LAB
    if kind in (model.Truncate, model.Refuse, model.Action, model.LoseResponse, model.DelayResponse):
        dialect = replace(server_dialect({"db": ("n1",)}), actions=("remove",))
    assert command.verb in BY_STORED_NAME | (INCIDENT_VERBS_BY_NAME if dialect is RUN else {})
    if len(text) <= LINE_CHARS_MAX:
        assert parse(text, dialect) == command
        assert parse(text, dialect).canonical() == text


def _fits(command: model.SetSetting) -> bool:
    try:
        validate_setting(Word(command.setting, 1), Word(command.value, 1))
    except UsageError:
        return False
    return True


@pytest.mark.parametrize(
    ("asked", "written"),
    [
        ("slow n1>n2 0.08s +-20ms", "slow n1 > n2 80ms ±20ms"),
        ("cut n1 n2|n3", "cut n1,n2 | n3"),
        ("pause leader 2s", "pause leader for 2s"),
        ("loss all .5%", "loss all 0.5%"),
        ("throttle leader 64000B/s", "throttle leader 64kB/s"),
        ("throttle leader 64KB/s", "throttle leader 64kB/s"),
        ("throttle leader 8Mbps", "throttle leader 1MB/s"),
        ("skew n2 500ms", "skew n2 +500ms"),
        ("skew n2 -0.5s", "skew n2 -500ms"),
        ("workload 0", "workload off"),
        ("get colour linearizable", "get colour"),
        ("heal #3 4 n1 leader", "heal 3 4 n1,leader"),
        ("crash n1 1min", "crash n1 for 60s"),
    ],
)
def test_equivalent_spellings_have_one_canonical_text(asked: str, written: str) -> None:
    assert parse(asked).canonical() == written


@pytest.mark.parametrize(
    "asked", ['pause db 2s after "POST /a"', "pause db AFTER POST /a for 2 s", "pause db after “POST /a” 2s"]
)
def test_duration_can_precede_or_follow_a_request(asked: str) -> None:
    assert parse(asked, server_dialect({"db": ("n1",)})).canonical() == 'pause n1 for 2s after "POST /a"'
