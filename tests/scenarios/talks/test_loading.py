"""Reading a talk's file."""

import pytest

from cluster.core.errors import UsageError
from scenarios.talks.loading import SHIPPED_TALKS, load_talk
from scenarios.talks.recorded import recording_path

FIRST = 'title = "T"\n[[step]]\nid = "a"\ncaption = "{leader} führt"\n'


def load(tmp_path, text, encoding="utf-8"):
    (tmp_path / "t.toml").write_text(text, encoding=encoding)
    return load_talk(str(tmp_path / "t.toml"))


@pytest.mark.parametrize("name", SHIPPED_TALKS)
def test_every_shipped_caption_has_an_expectation(name):
    assert all(step.expect for step in load_talk(name.upper()).steps)


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ('untill = "2s"', r"untill: unknown key \(did you mean 'until'"),
        ('expect = ["{logs} != 1, 2"]', "expect .*cannot be '1, 2'; it looks like '1 2 / 1 / 1'"),
        ('expect = ["{reply} != ok"]', "expect .*cannot be 'ok'"),
        ('expect = ["no AppendEntries with last_term = 1"]', "expect .*no numeric field 'last_term'; it has term, "),
        ('until = "message with reason = 1"', "until .*a message has no numeric field 'reason'"),
        ('question = "{n1, n2}"', "question: unknown value .*literal braces"),
        ('do = "crash n1"', "do: expected an array of strings"),
        ('do = ["crsh n1"]', "do 'crsh n1': .*crash"),
        ('do = ["crash n9"]', "do 'crash n9': .*n9"),
        ('prepare = ["freeze"]', "prepare 'freeze': a talk freezes"),
        ('do = ["crash {leader}"]', "do .* is not known before the step runs"),
        ('do = ["crash {b.leader}"]', "do .*no earlier step in this part has the id 'b'"),
        ('part = "P"\nquestion = "{a.leader}?"', "question: no earlier step in this part"),
        ('until = "role king"', "until 'role king': .*king"),
        ('until = "no role"', "until 'no role': a step cannot stop at the absence"),
        ('expect = ["no crash of n7"]', "expect .*the lab has no node 'n7'"),
        ('expect = ["{vote} = 3"]', "expect .*unknown value 'vote'.*votes"),
        ('expect = ["{elapsed} < 3"]', "expect .*cannot compare a duration with a whole number"),
        ('expect = ["{leader} < n3"]', "expect .*names have no order"),
        ('expect = ["{leader} != a.leader"]', "expect .*no node 'a.leader'; write a value in braces"),
        ('expect = ["{leader} != {a.leader} and {term} > 99"]', "expect .*one value on each side"),
        ('expect = ["{votes} => 2"]', "expect .*unknown operator"),
        ('expect = ["{leader} != n1 and n2"]', "expect .*no node 'n1 and n2'"),
        ('expect = ["{voters} != n1 and n6"]', "expect .*no node 'n6'"),
        ('until = "{check} != safety"', "until .*no check 'safety'"),
        pytest.param(f'peer = "{{{" " * 9000}"', "peer: the lab has no node", id="long unclosed placeholder"),
        ('question = "{a.leader?"', "question: a brace has no partner"),
        (f'question = "{"x" * 281}"', "question: 281 characters exceed the limit of 280"),
        ('view = "rafts"', "view: expected one of .*did you mean 'raft'"),
        ('peer = "n6"', "peer: the lab has no node 'n6'"),
        ('do = ["drop RequestVote"]', "do .*needs `simulated = true`"),
        ("set = { pre_vote = false }", "set: only the first step of a part"),
        ('part = "P"\nset = { foo = 1 }', "set: unknown setting 'foo'.*fanout.*election-min.*snapshot_every"),
        ('part = "P"\nset = { snapshot_every = true }', "set: invalid value 'on' for snapshot_every"),
        ('id = "A"', "id: expected a word that no other step"),
    ],
)
def test_error_is_one_line_with_the_step_and_the_cause(tmp_path, line, message):
    with pytest.raises(UsageError, match=rf"\A.*t\.toml: step 2: {message}.*\Z"):
        load(tmp_path, f'{FIRST}[[step]]\ncaption = "c"\n{line}\n')


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("title = ", r"t\.toml:1: "),
        ('title = "T"\nstep = []', "at least one"),
        (f"nodes = 1000000000\n{FIRST}", "1 to 100 nodes"),
        (f"set = {{ fanout = 0 }}\n{FIRST}", "invalid fanout"),
    ],
)
def test_error_outside_the_steps_names_its_cause(tmp_path, text, message):
    with pytest.raises(UsageError, match=message):
        load(tmp_path, text)


def test_values_can_be_compared_with_names(tmp_path):
    conditions = ["{ Leader } != N2", "{voters} = n1, n2 and n5", "{check} = Leader completeness", "{leader} != none"]
    assert load(tmp_path, f"{FIRST}expect = {conditions}").steps[0].expect == tuple(conditions)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_encoding_and_line_ends_do_not_matter(tmp_path, encoding):
    assert load(tmp_path, FIRST.replace("\n", "\r\n"), encoding) == load(tmp_path, FIRST)


def test_recording_survives_a_new_caption_but_not_a_new_command(tmp_path):
    path = recording_path(load(tmp_path, FIRST), tmp_path)
    assert recording_path(load(tmp_path, FIRST.replace("führt", "leads")), tmp_path) == path
    assert recording_path(load(tmp_path, f"retries = false\n{FIRST}"), tmp_path) != path
    assert recording_path(load(tmp_path, FIRST + 'do = ["crash n1"]'), tmp_path) != path


@pytest.mark.parametrize("command", ["add n6", "replace n1 n6"])
def test_later_step_can_name_a_new_node(tmp_path, command):
    talk = load(tmp_path, f'{FIRST}do = ["{command}"]\n[[step]]\ncaption = "c"\ndo = ["crash n6"]')
    assert talk.steps[1].do == ("crash n6",)


def test_text_can_be_as_long_as_the_limit(tmp_path):
    assert len(load(tmp_path, f'{FIRST}question = "{"x" * 280}"').steps[0].question) == 280


def test_single_word_names_a_file_if_there_is_one(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with pytest.raises(UsageError, match="unknown talk 'rafts'"):
        load_talk("rafts")
    (tmp_path / "rafts").write_text(FIRST, encoding="utf-8")
    assert load_talk("rafts").title == "T"


def test_long_duration_is_accepted_only_after_a_command_that_waits(tmp_path):
    assert load(tmp_path, f'{FIRST}do = ["expect leader for 20s"]\nuntil = "35s"').steps[0].until == "35s"
    with pytest.raises(UsageError, match="cannot wait longer than 30 s"):
        load(tmp_path, f'{FIRST}do = ["crash n1"]\nuntil = "35s"')
