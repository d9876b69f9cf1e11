"""Parsing of debugger commands and patterns, including syntax errors."""

import pytest
from msgspec.structs import replace

from cluster.commands import model
from cluster.core.errors import UsageError
from cluster.debugger.built_in.protocols import PROTOCOLS
from cluster.debugger.debug_commands import (
    Blame,
    Branches,
    Compare,
    DelayMessage,
    Drop,
    ExportSteps,
    Find,
    GoTo,
    LabCommand,
    MoveBySteps,
    RunPosition,
    Save,
    Show,
    Undo,
    Why,
    parse_command,
    parse_pattern_line,
)
from cluster.debugger.search.patterns import Condition, Pattern, find_matches
from tests.cluster.debugger.runs import PARTITIONED, traced_run

LEADS = Pattern(text="role leader of n4", event="role", argument="leader", at_nodes=("n4",))


@pytest.mark.parametrize(
    ("line", "asked"),
    [
        ("to 877", GoTo(RunPosition("step", 877))),
        ("to m906", GoTo(RunPosition("message", 906))),
        ("m906", GoTo(RunPosition("message", 906))),
        ("877", GoTo(RunPosition("step", 877))),
        ("to step 877", GoTo(RunPosition("step", 877))),
        ("to 20 s", GoTo(RunPosition("time", 20_000_000))),
        ("find leader of n4", Find(Pattern(text="leader of n4", event="role", argument="leader", at_nodes=("n4",)))),
        ("find MsgApp", Find(Pattern(text="MsgApp", event="message", kinds=("AppendEntries",)))),
        ("why n4", Why(pattern=Pattern(text="n4", event="becomes", at_nodes=("n4",)))),
        ("find n4 candidate", Find(Pattern(text="n4 candidate", event="role", argument="candidate", at_nodes=("n4",)))),
        (
            "to n4 commit 21",
            GoTo(
                RunPosition(
                    "pattern", pattern=Pattern(text="n4 commit 21", event="commit", argument="21", at_nodes=("n4",))
                )
            ),
        ),
        ("to 1.188s", GoTo(RunPosition("time", 1_188_000))),
        ("to end", GoTo(RunPosition("end"))),
        ("to violation", GoTo(RunPosition("violation"))),
        ("to role leader of n4", GoTo(RunPosition("pattern", pattern=LEADS))),
        (
            "TO  Role  leader of N4",
            GoTo(
                RunPosition(
                    "pattern",
                    pattern=Pattern(text="Role leader of N4", event="role", argument="leader", at_nodes=("n4",)),
                )
            ),
        ),
        ("step", MoveBySteps(1)),
        ("step 20", MoveBySteps(20)),
        ("back 3", MoveBySteps(-3)),
        ("find commit 21", Find(Pattern(text="commit 21", event="commit", argument="21"))),
        ("find get k0 of n4", Find(Pattern(text="get k0 of n4", event="get", argument="k0", at_nodes=("n4",)))),
        ("find fault #2", Find(Pattern(text="fault #2", event="fault", argument="2"))),
        ("why", Why()),
        ("why m906", Why(message_id=906)),
        ("why 877", Why(step=877)),
        ("why step 0", Why(step=0)),
        ("why violation", Why(violation=True)),
        ("why role leader of n4", Why(pattern=LEADS)),
        ("show", Show(())),
        ("show all", Show(())),
        ("show leader,n2", Show(("leader", "n2"))),
        ("show leader progress", Show(("leader",), "progress")),
        ("show log", Show((), "log")),
        ("drop m906", Drop(906)),
        ("drop", Drop(0)),
        ("late m906 80ms", DelayMessage(906, 80_000)),
        ("late 80ms", DelayMessage(0, 80_000)),
        ("futures", Branches()),
        ("future b", Branches("b")),
        ("undo", Undo()),
        ("compare", Compare()),
        ("compare a", Compare("a")),
        ("save my run.json", Save("my run.json")),
        ("blame", Blame()),
        ("export shiviz a.log", ExportSteps("shiviz", "a.log")),
        ("export mermaid a.md from 20 to 90", ExportSteps("mermaid", "a.md", 20, 90)),
    ],
)
def test_command_is_parsed(line: str, asked: object) -> None:
    assert parse_command(line, PROTOCOLS) == asked


def test_message_pattern_matches_endpoints_and_fields() -> None:
    asked = parse_command("find requestvote from n4 to n1,n2 lost with term>1 and pre = no", PROTOCOLS)
    assert isinstance(asked, Find)
    assert asked.pattern.kinds == ("RequestVote",)
    assert (asked.pattern.sender, asked.pattern.receiver, asked.pattern.lost) == (("n4",), ("n1", "n2"), True)
    assert asked.pattern.conditions == (Condition("term", ">", 1), Condition("pre", "=", 0))


def test_fault_commands_use_the_lab_grammar() -> None:
    asked = parse_command("crash n3 for 1s", PROTOCOLS)
    assert isinstance(asked, LabCommand)
    assert isinstance(asked.command, model.Crash)


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("", "column 1: .*'why'"),
        ("whi", "column 1: unknown command 'whi' .did you mean 'why'"),
        ("find RequestVot", "column 6: invalid argument 'RequestVot': .*did you mean 'RequestVote'"),
        ("print", "'print' .did you mean 'show'"),
        ("erase n1", "'erase' .did you mean 'wipe'"),
        ("to", "column 3: .*a step, "),
        ("to role king", "column 9: invalid argument 'king': expected a role"),
        ("find Heartbeat from mars", "column 21: invalid argument 'mars': expected a node, 'leader' or 'followers'"),
        ("find Heartbeat with trem > 1", "column 21: invalid argument 'trem': .*did you mean 'term'"),
        ("find Heartbeat with term > one", "column 21: invalid argument 'term > one': expected a comparison"),
        ("why m0", "column 5: invalid argument 'm0': expected a message"),
        ("drop 906", "column 6: invalid argument '906': expected a message such as m906"),
        ("late m906", "column 10: .*a duration"),
        ("step one", "column 6: invalid argument 'one': expected a number of steps"),
        ("show n1 lgo", "column 9: invalid argument 'lgo': .*did you mean 'log'"),
        ("blame n1", "column 7: unexpected argument 'n1'"),
        ("export pdf a", "column 8: invalid argument 'pdf': expected a format"),
        ("crash n3 for ever", "column "),
    ],
)
def test_invalid_command_is_reported_with_its_column(line: str, said: str) -> None:
    with pytest.raises(UsageError, match=said):
        parse_command(line, PROTOCOLS)


def test_request_pattern_matches_a_key_without_its_prefix() -> None:
    trace = traced_run(PARTITIONED)[0]
    every, of_key, of_node = (
        list(find_matches(trace, asked.pattern, 0))
        for asked in [parse_command(line, PROTOCOLS) for line in ("find get", "find get k0", "find n1 get k0")]
        if isinstance(asked, Find)
    )
    assert 0 < len(of_node) <= len(of_key) < len(every)
    assert all("(get " in hit.text and "/k0" in hit.text for hit in of_key if "requests" not in hit.text)


@pytest.mark.parametrize(
    ("standard", "alias"),
    [
        ("branch b", "future b"),
        ("branches", "futures"),
        ("branches", "branch"),
        ("continue 5s", "go 5s"),
        ("delay m906 80ms", "late m906 80ms"),
        ("delay 80ms", "late 80ms"),
        ("step 2", "next 2"),
        ("to 877", "goto 877"),
        ("compare a", "diff a"),
        ("find crash", "search crash"),
        ("partition n1 | rest", "cut n1 | rest"),
        ("latency n1 80ms", "delay n1 80ms"),
    ],
)
def test_command_alias_parses_like_the_standard_word(standard: str, alias: str) -> None:
    assert parse_command(alias, PROTOCOLS) == parse_command(standard, PROTOCOLS)


@pytest.mark.parametrize(
    ("standard", "alias"),
    [
        ("rejected of n1", "refused of n1"),
        ("n1 rejected", "reject of n1"),
        ("truncate", "cut"),
        ("n2 truncate", "truncated of n2"),
        ("crash of n3", "kill of n3"),
        ("Heartbeat lost", "Heartbeat dropped"),
    ],
)
def test_pattern_alias_matches_like_the_standard_word(standard: str, alias: str) -> None:
    assert replace(parse_pattern_line(alias, PROTOCOLS), text="") == replace(
        parse_pattern_line(standard, PROTOCOLS), text=""
    )


def test_partition_pattern_matches_only_partitions() -> None:
    faults = ("latency n1 5ms", "partition n1 | rest", "crash n2", "isolate n3", "partition ring")
    schedule = tuple(f"at 0.{number + 3} {fault} for 50ms" for number, fault in enumerate(faults))
    trace = traced_run(replace(PARTITIONED, schedule=schedule))[0]
    every = list(find_matches(trace, parse_pattern_line("fault", PROTOCOLS), 0))
    assert len(every) == len(faults)
    assert list(find_matches(trace, parse_pattern_line("partition", PROTOCOLS), 0)) == [every[1], every[3], every[4]]
