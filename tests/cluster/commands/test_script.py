"""Script parsing: timed commands, and all errors reported together with file, line, column and reason."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cluster.commands import model as m
from cluster.commands.dialect import server_dialect
from cluster.commands.script import SCRIPT_LINES_MAX, parse_script, parse_script_lines, unrolled
from cluster.core.errors import UsageError

_SERVERS = server_dialect({"api": ("n1",)})


def _refused(text: str, name: str = "drill.txt") -> list[str]:
    with pytest.raises(UsageError) as refused:
        parse_script(text, name)
    return str(refused.value).splitlines()


def test_commands_are_sorted_by_time() -> None:
    script = "\n# first a pause\nat 3.0 pause leader 2s  # like a GC\n\n  at 1500ms heal\nat 3 thaw\nat 0 crash n1\n"
    assert parse_script(script) == [
        (0, m.Crash(targets=("n1",))),
        (1_500_000, m.Heal()),
        (3_000_000, m.Pause(targets=("leader",), for_us=2_000_000)),
        (3_000_000, m.Thaw()),  # equal times keep their file order
    ]


@pytest.mark.parametrize(
    ("line", "at_us"),
    [
        ("At 3 s pause n1", 3_000_000),
        ("at 3sec pause n1", 3_000_000),
        ("at 1,5 pause n1", 1_500_000),
        ("at 3: pause n1", 3_000_000),
        ("at 2 min pause n1", 120_000_000),
        ("at\u00a03\u00a0pause\u00a0n1", 3_000_000),
        ("at 3 PAUSE N1", 3_000_000),
        ("at 3 “pause n1”", 3_000_000),
    ],
)
def test_common_time_spellings(line: str, at_us: int) -> None:
    assert parse_script(line) == [(at_us, m.Pause(targets=("n1",)))]


@pytest.mark.parametrize("ends", ["\r", "\r\n", "\n", "\x85", "\u2028"])
def test_all_line_endings_are_accepted(ends: str) -> None:
    assert parse_script(f"at 1 undo{ends}# one{ends}at 2 heal{ends}") == [(1_000_000, m.Undo()), (2_000_000, m.Heal())]


def test_empty_script_has_no_commands() -> None:
    assert parse_script("") == parse_script("# nothing\n\n   \n") == []


@pytest.mark.parametrize(
    ("line", "command"),
    [
        ("at 1 heal #3 # and a comment", m.Heal(ids=(3,))),
        ("at 1 heal#", None),
        ("#1 a comment may begin with a number", ...),
        ("  #2 and be indented", ...),
        ("at 1 put k a#b", m.Put("k", "a#b")),
        ("at 1 put k it's # isn't it", m.Put("k", "it's")),
        ('at 1 put size 5" # or 6"', m.Put("size", '5"')),
        ('at 1 put after "a # b"', m.Put("after", '"a')),
        ('at 1 undo # after "a # b"', m.Undo()),
        ("\ufeffat 1 undo", m.Undo()),
        ("at 1 undo\r", m.Undo()),
        ("at 1 undo \u200b# copied from a page", m.Undo()),
        ("at 1 put\u200b a b\u200b", m.Put("a", "b")),
        ("\ufeff", ...),
    ],
)
def test_comment_start_is_recognized(line: str, command: m.Command | None) -> None:
    if command is None:
        assert _refused(line)
    else:
        assert parse_script(line + "\n") == ([] if command is ... else [(1_000_000, command)])


@pytest.mark.parametrize("prefix", ["at 1", "every 2s"])
@pytest.mark.parametrize(
    ("text", "pattern"),
    [
        ('"SELECT a #> b"', "SELECT a #> b"),
        ('"SELECT a #> b"  # real comment', "SELECT a #> b"),
        ('"a #> b #>> c" # the "last" one, or 5"', "a #> b #>> c"),
        ('"a #> b" for 1s # comment', "a #> b"),
        ('"a #> b, "c" #> d" # comment', 'a #> b, "c" #> d'),
        ('"COMMIT" # not "BEGIN"', "COMMIT"),
        ('COMMIT # after "a # b"', "COMMIT"),
        ("it's # isn't it", "it's"),
        ("'tis # the users'", "'tis"),
    ],
)
def test_comment_starts_outside_the_quotes_of_a_pattern(prefix: str, text: str, pattern: str) -> None:
    [line] = parse_script_lines(f"{prefix} crash api after {text}", dialect=_SERVERS)
    assert f'after "{pattern}"' in line.text
    assert parse_script_lines(line.text, dialect=_SERVERS) == [line]


@pytest.mark.parametrize("comment", ["", " # comment", ' # not "BEGIN"'])
def test_pattern_without_a_closing_quote_is_rejected(comment: str) -> None:
    with pytest.raises(UsageError, match="script:1:22: the request has no closing quote"):
        parse_script_lines(f'at 1 crash api after "COMMIT{comment}', dialect=_SERVERS)


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ("pause leader 2s", "1: a line must start with a time, as in 'at 3.0 pause leader 2s'"),
        ("   crash n1", "4: a line must start with a time, as in 'at 3.0 pause leader 2s'"),
        ("at", "1: a line must start with a time, as in 'at 3.0 pause leader 2s'"),
        ("at 3", "5: incomplete command: expected a command"),
        ("at soon crash n1", "4: invalid time 'soon': expected seconds, such as 3 or 3.5 (maximum 24h)"),
        ("at -1 crash n1", "4: invalid time '-1': expected seconds, such as 3 or 3.5 (maximum 24h)"),
        (
            "at 1,500 crash n1",
            "4: invalid time '1,500': expected seconds, such as 3 or 3.5 (maximum 24h) (write 1.5 or 1500)",
        ),
        ("at +1s crash n1", "4: invalid time '+1s': expected seconds, such as 3 or 3.5 (maximum 24h)"),
        ("at 25h crash n1", "4: invalid time '25h': expected seconds, such as 3 or 3.5 (maximum 24h)"),
        (
            "at 3 pause ledaer",
            "12: invalid argument 'ledaer': expected a node (n1, n2 …) or a role (leader, followers, rest …) "
            "(did you mean 'leader'?)",
        ),
        ("at 3.0   stop n1", "10: unknown command 'stop' (did you mean 'pause'?)"),
        ("at 3 loss n1", "13: incomplete command: expected a percentage such as 20%"),
        ("at 3 crash n1 #1 of two", "15: unexpected argument '#1' (only a duration such as 'for 3s' can follow)"),
        ("\x1b[32mat 3 undo", "1: '\\x1b' is not a printable character"),
        ("at 3 rumour \x07", "13: '\\x07' is not a printable character"),
    ],
    ids=lambda text: text[:16].encode("unicode_escape").decode(),
)
def test_error_gives_file_line_column_and_reason(line: str, reason: str) -> None:
    assert _refused(f"# a drill\nat 1 undo\n{line}\nat 9 heal\n") == [f"drill.txt:3:{reason}"]


def test_very_long_time_is_rejected_with_a_shortened_message() -> None:
    (error,) = _refused(f"at {'9' * 400} crash n1")
    assert error.startswith("drill.txt:1:4: invalid time '999")
    assert "9…9" in error
    assert "invalid time" in error


def test_all_errors_are_reported_and_nothing_runs() -> None:
    told = _refused("at 1 undoo\nat 2 crash n1\nat x heal\n")
    assert [line.split(": ")[0] for line in told] == ["drill.txt:1:6", "drill.txt:3:4"]


def test_form_feed_does_not_start_a_line() -> None:
    """The number must be the one that an editor shows."""
    assert [line.split(": ")[0] for line in _refused("# one\x0cstill one\nat 1 undoo\n")] == ["drill.txt:2:6"]


def test_errors_beyond_fifty_are_only_counted() -> None:
    told = _refused("nonsense\n" * 60)
    assert len(told) == 51
    assert told[-1] == "… and 10 more invalid lines"


def test_script_length_is_bounded() -> None:
    assert _refused("\n" * (SCRIPT_LINES_MAX + 5), "big") == [
        f"big: script too long: {SCRIPT_LINES_MAX + 5} lines (maximum 10000)"
    ]


@given(st.text(max_size=200))
def test_arbitrary_text_parses_or_gives_located_errors(text: str) -> None:
    try:
        steps, told = parse_script(f"at 1 {text}", "f"), []
    except UsageError as refused:
        steps, told = [], str(refused).splitlines()
    assert all(line.startswith("f:") for line in told)
    assert steps == sorted(steps, key=lambda step: step[0])


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ("at 1 pause n9 2s", "s.txt:1:1: unknown node n9"),
        ("at 1 cut n1,n7 | rest", "s.txt:1:1: unknown node n7"),
        ("at 1 crash followers.9", "s.txt:1:1: no node matches 'followers.9'"),
    ],
)
def test_unknown_node_is_a_script_error(line: str, reason: str) -> None:
    with pytest.raises(UsageError, match=reason.replace(".", r"\.")):
        parse_script(line, "s.txt", ("n1", "n2", "n3"))
    assert len(parse_script(line, "s.txt")) == 1, "for whom the lab is not known, any node may be"


def test_script_may_name_a_node_that_it_adds() -> None:
    assert (
        len(
            parse_script(
                "at 1 crash n4\nat 2 add n4\nat 3 replace n1 n5\nat 4 pause n5 1s", "s.txt", ("n1", "n2", "n3")
            )
        )
        == 4
    )


def test_currently_empty_role_is_not_an_error() -> None:
    assert (
        len(parse_script("at 1 crash leader\nat 2 restart all\nat 3 cut minority | rest", "s.txt", ("n1", "n2", "n3")))
        == 3
    )


def test_repeat_is_one_command_starting_at_zero_or_its_time() -> None:
    pause = m.Pause(targets=("any",), for_us=1_000_000)
    assert parse_script("at 3 every 5s for 30s pause any 1s\nevery 10s expect leader within 2s") == [
        (0, m.Repeat(every_us=10_000_000, command=m.Expect(condition="leader", within_us=2_000_000))),
        (3_000_000, m.Repeat(every_us=5_000_000, for_us=30_000_000, command=pause)),
    ]


def test_repeat_may_not_name_an_unknown_node() -> None:
    with pytest.raises(UsageError, match="unknown node n9"):
        parse_script("every 5s pause n9 1s", "s.txt", ("n1", "n2", "n3"))


@pytest.mark.parametrize(
    ("script", "played"),
    [
        ("every 5s pause any\nat 5 crash n1", "0 pause any,5 pause any,5 crash n1,10 pause any"),
        ("at 3 every 5s for 10s pause any", "3 pause any,8 pause any"),
        ("every 4s pause any\nat 8 heal", "0 pause any,4 pause any,8 heal"),
        ("every 4s pause any\nat 3 heal n1\nat 5 reset", "0 pause any,3 heal n1,4 pause any,5 reset"),
        ("at 1 heal\nat 1 every 9s pause any", "1 heal,1 pause any,10 pause any"),
    ],
)
def test_repeats_are_unrolled_to_the_end_of_the_run(script: str, played: str) -> None:
    steps = list(unrolled(parse_script(script), 15_000_000))
    assert ",".join(f"{at_us // 1_000_000} {command.canonical()}" for at_us, command in steps) == played
