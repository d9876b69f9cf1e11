"""The command grammar, verb by verb: valid lines, and the one-line errors for invalid ones."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cluster.commands import model as m
from cluster.commands.dialect import incident_dialect
from cluster.commands.grammar import parse
from cluster.commands.verbs import VERBS
from cluster.commands.zones import RoundTrip
from cluster.core.errors import UsageError

pytestmark = pytest.mark.exhaustive

RIGHT: list[tuple[str, m.Command]] = [
    ("cut n1 n2 | n3 n4", m.Partition(sides=(("n1", "n2"), ("n3", "n4")))),
    ("cut leader > rest", m.Partition(sides=(("leader",), ("rest",)), one_way=True)),
    ("cut n1|n2|rest for 3s", m.Partition(sides=(("n1",), ("n2",), ("rest",)), for_us=3_000_000)),
    ("cut ring", m.ShapedPartition(shape="ring")),
    ("cut bridge for 5s", m.ShapedPartition(shape="bridge", for_us=5_000_000)),
    ("isolate leader,followers.1", m.Isolate(targets=("leader", "followers.1"))),
    ("pause leader 2s", m.Pause(targets=("leader",), for_us=2_000_000)),
    ("pause leader for 2s", m.Pause(targets=("leader",), for_us=2_000_000)),
    ("crash leader+1", m.Crash(targets=("leader+1",))),
    ("restart all", m.Restart(("all",))),
    ("wipe n3,n4", m.Wipe(("n3", "n4"))),
    ("slow n1>n2 80ms ±20ms", m.Latency(links=m.Links(("n1",), ("n2",)), delay_us=80_000, jitter_us=20_000)),
    ("slow leader 80ms for 3s", m.Latency(links=m.Links(("leader",)), delay_us=80_000, for_us=3_000_000)),
    ("loss minority 20%", m.RandomLinkFault(verb="loss", links=m.Links(("minority",)), chance=0.2)),
    ("dup all 5%", m.RandomLinkFault(verb="dup", links=m.Links(("all",)), chance=0.05)),
    (
        "reorder n1 > n2,n3 10% 4s",
        m.RandomLinkFault(verb="reorder", links=m.Links(("n1",), ("n2", "n3")), chance=0.1, for_us=4_000_000),
    ),
    ("throttle n1>n2 64kB/s", m.Throttle(links=m.Links(("n1",), ("n2",)), bytes_per_s=64_000)),
    ("skew majority +500ms", m.Skew(targets=("majority",), skew_us=500_000)),
    ("skew n1 -2s for 1min", m.Skew(targets=("n1",), skew_us=-2_000_000, for_us=60_000_000)),
    ("drift any 1.02", m.Drift(targets=("any",), factor=1.02)),
    ("disk leader slow 200ms", m.Disk(targets=("leader",), mode="slow", delay_us=200_000)),
    ("disk n1 n2 hang for 2s", m.Disk(targets=("n1", "n2"), mode="hang", for_us=2_000_000)),
    ("disk n1 fail", m.Disk(targets=("n1",), mode="fail")),
    ("heal", m.Heal()),
    ("heal #3 4", m.Heal(ids=(3, 4))),
    ("heal leader", m.Heal(targets=("leader",))),
    ("undo", m.Undo()),
    ("freeze", m.Freeze()),
    ("messages on", m.Messages(on=True)),
    ("thaw", m.Thaw()),
    ("keep", m.Keep()),
    ("pace 1/4", m.SetPace(0.25)),
    ("pace 0.1", m.SetPace(0.1)),
    ("pace 1", m.SetPace(1.0)),
    ("pace slower", m.StepPace(slower=True)),
    ("pace faster", m.StepPace(slower=False)),
    ("to role leader", m.RunTo("role leader")),
    ("to leader", m.RunTo("role leader")),
    ("reset", m.Reset()),
    ("add n6", m.Add(("n6",))),
    ("add n6,n7 n8 learner", m.Add(("n6", "n7", "n8"), learner=True)),
    ("remove leader", m.Remove(("leader",))),
    ("replace followers.1 n6", m.Replace(("followers.1",), "n6")),
    ("timeout n2,n3", m.Timeout(("n2", "n3"))),
    ("transfer followers.2", m.Transfer(("followers.2",))),
    ("put colour dark  blue", m.Put("colour", "dark  blue")),
    ("put a|b>c 1 > 0 | 1", m.Put("a|b>c", "1 > 0 | 1")),
    ("get colour", m.Get("colour")),
    ("get a>b serializable", m.Get("a>b", "serializable")),
    ("get a>b lease", m.Get("a>b", "lease")),
    ("workload on", m.Workload(None)),
    ("workload off", m.Workload(0)),
    ("workload 250", m.Workload(250)),
    ("forget n4 n5", m.Forget(("n4", "n5"))),
    ("rumour", m.Rumour()),
    ("rumour from n5", m.Rumour("", "n5")),
    ("rumour FROM Leader deploy v2", m.Rumour("deploy v2", "leader")),
    ("rumour from n3 , text", m.Rumour(", text", "n3")),
    ("rumour from n3, text", m.Rumour("text", "n3")),
    ("rumour from follower text", m.Rumour("text", "followers.1")),
    ("crash follower", m.Crash(targets=("followers.1",))),
    ("rumour from any from n5", m.Rumour("from n5")),
    *((f"rumour {text}", m.Rumour(text)) for text in ("n5", "hello from n5", "from here", "from all", "from n1, n2")),
    ("rumour n1 > n2 | tea", m.Rumour("n1 > n2 | tea")),
    ("rumour , he said", m.Rumour(", he said")),
    ("put , 1", m.Put(",", "1")),
    ("put \u200b colour\u200b dark\ufeff  blue\u200b", m.Put("colour", "dark   blue")),
    ("put team \U0001f469\u200d\U0001f527", m.Put("team", "\U0001f469\u200d\U0001f527")),
    ("tune", m.Tune()),
    ("tune threshold 12 fanout 2", m.Tune((("threshold", "12"), ("fanout", "2")))),
    ("set pre_vote off", m.SetSetting("pre_vote", "off")),
    ("set election-timeout 1s-2s at n1 n2", m.SetAtNodes(("n1", "n2"), "election_timeout", "1s")),
    ("rtt zone:us zone:eu 80 ms", m.SetRoundTrip(RoundTrip("us", "eu", 80_000))),
    ("clients in zone:eu, zone:us", m.PlaceClients(("eu", "us"))),
    ("every 5s pause any 1s", m.Repeat(every_us=5_000_000, command=m.Pause(targets=("any",), for_us=1_000_000))),
    (
        "every 500ms for 1min put a>b 1 | 2",
        m.Repeat(every_us=500_000, for_us=60_000_000, command=m.Put("a>b", "1 | 2")),
    ),
    (
        "every 5s expect writes within 1s",
        m.Repeat(every_us=5_000_000, command=m.Expect(condition="writes", within_us=1_000_000)),
    ),
    ("expect leader within 2s", m.Expect(condition="leader", within_us=2_000_000)),
    ("expect no leader for 5s", m.Expect(condition="leader", is_negated=True, for_us=5_000_000)),
    ("expect no writes within 500ms", m.Expect(condition="writes", is_negated=True, within_us=500_000)),
    ("expect n3 up within 1s", m.Expect(condition="up", targets=("n3",), within_us=1_000_000)),
    ("expect n1 n2,rest voter for 1s", m.Expect(condition="voter", targets=("n1", "n2", "rest"), for_us=1_000_000)),
    ("expect n2 leader within 1s", m.Expect(condition="leader", targets=("n2",), within_us=1_000_000)),
    ("expect n3 suspected within 5s", m.Expect(condition="suspected", targets=("n3",), within_us=5_000_000)),
    ("expect n3 convicted within 5s", m.Expect(condition="suspected", targets=("n3",), within_us=5_000_000)),
    (
        "expect n3 not suspected for 5s",
        m.Expect(condition="suspected", targets=("n3",), is_negated=True, for_us=5_000_000),
    ),
    ("expect a leader in 2s", m.Expect(condition="leader", within_us=2_000_000)),
    ("expect leader dead within 1s", m.Expect(condition="down", targets=("leader",), within_us=1_000_000)),
    ("expect leader down within 1s", m.Expect(condition="down", targets=("leader",), within_us=1_000_000)),
]


@pytest.mark.parametrize(("text", "command"), RIGHT, ids=[text for text, _ in RIGHT])
def test_valid_line_parses_to_its_command(text: str, command: m.Command) -> None:
    assert parse(text) == command
    assert parse(f"  {text.replace(' for ', '   for  ')} ") == command


@pytest.mark.preflight
def test_every_verb_has_a_valid_case() -> None:
    assert {text.split()[0] for text, _ in RIGHT} == {verb.verb for verb in VERBS}


WRONG = [
    ("", "column 1: incomplete command: expected a command such as 'pause leader 2s'"),
    ("stop n1", "column 1: unknown command 'stop' (did you mean 'pause'?)"),
    ("partiton n1 | n2", "column 1: unknown command 'partiton' (did you mean 'partition'?)"),
    ("Paus n1", "column 1: unknown command 'Paus' (did you mean 'pause'?)"),
    ("lose response n1", "column 1: unknown command 'lose response' (did you mean 'lose-response'?)"),
    ("Lose requests n1", "column 1: unknown command 'Lose requests' (did you mean 'lose-request'?)"),
    ("drop response a > b", "column 1: unknown command 'drop response' (did you mean 'drop-response'?)"),
    ("zzz", "column 1: unknown command 'zzz'"),
    ("rtt us 5ms", "column 8: invalid argument '5ms': expected a zone, such as eu"),
    ("clients eu", "column 9: invalid argument 'eu': expected 'in' and zones, as in 'clients in eu,us'"),
    ("cut", "column 4: incomplete command: expected a node or a role"),
    ("cut n1", "column 7: incomplete command: expected '|' (two sides) or '>' (one way), as in 'partition n1 | n2'"),
    ("cut n1 |", "column 9: incomplete command: expected a node or a role"),
    ("cut n1 | n2 > n3", "column 13: invalid argument '>': expected '|' or the end of the line"),
    ("cut n1 > n2 > n3", "column 13: unexpected argument '>' (only a duration such as 'for 3s' can follow)"),
    ("cut xyz", "column 5: invalid argument 'xyz': expected a node, a role, 'ring' or 'bridge'"),
    (
        "cut rings",
        "column 5: invalid argument 'rings': expected a node, a role, 'ring' or 'bridge' (did you mean 'ring'?)",
    ),
    (
        "cut n1 n2 5",
        "column 11: invalid argument '5': expected '|' (two sides) or '>' (one way), as in 'partition n1 | n2'",
    ),
    (
        "isolate leadr",
        "column 9: invalid argument 'leadr': expected a node (n1, n2 …) or a role (leader, followers, rest …) "
        "(did you mean 'leader'?)",
    ),
    ("isolate n1, n2,", "column 16: expected a node or a role on both sides of the comma"),
    ("isolate n1,, n2", "column 12: expected a node or a role on both sides of the comma"),
    (
        "crash primary",
        "column 7: invalid argument 'primary': expected a node (n1, n2 …) or a role (leader, followers, rest …) "
        "(did you mean 'leader'?)",
    ),
    (
        "isolate others",
        "column 9: invalid argument 'others': expected a node (n1, n2 …) or a role (leader, followers, rest …) "
        "(did you mean 'rest'?)",
    ),
    ("recover", "column 1: unknown command 'recover' (did you mean 'heal'?)"),
    (
        "isolate n1, n02",
        "column 13: invalid argument 'n02': expected a node (n1, n2 …) or a role (leader, followers, rest …) "
        "(did you mean 'n2'?)",
    ),
    ("isolate n0", "column 9: invalid argument 'n0': expected a node (n1, n2 …) or a role (leader, followers, rest …)"),
    ("isolate +1", "column 9: invalid argument '+1': expected a node (n1, n2 …) or a role (leader, followers, rest …)"),
    (
        "heal followers.0",
        "column 6: invalid argument 'followers.0': expected a fault ID, a node or a role (did you mean 'followers'?)",
    ),
    ("throttle n1 8Mb/s", "column 13: invalid argument '8Mb/s': expected bytes or bits, as in 8MB/s or 8Mbit/s"),
    ("pause leader 2", "column 14: unexpected argument '2' (for a duration, write 2s or 2ms)"),
    ("pause leader 1,500s", "column 14: unexpected argument '1,500s' (for a duration, write 1.5s or 1500s)"),
    (
        "pause leader for 1,500s",
        "column 18: invalid argument '1,500s': expected a duration such as 3s or 500ms (write 1.5s or 1500s)",
    ),
    ("pause leader 1 min 30 s", "column 14: unexpected argument '1 min' (give one duration, such as 90s)"),
    ("pause leader 2s — now", "column 17: '—' is not valid in a command; in a script, comments start with '#'"),
    ("pause leader 2s – like a GC", "column 17: '–' is not valid in a command; in a script, comments start with '#'"),
    ("pause leader for", "column 17: incomplete command: expected a duration such as 3s"),
    ("pause leader for ever", "column 18: invalid argument 'ever': expected a duration such as 3s or 500ms"),
    ("pause leader for -3s", "column 18: invalid argument '-3s': expected a duration such as 3s or 500ms"),
    ("pause leader for 2h", "column 18: invalid argument '2h': expected a duration of at most 1h"),
    ("pause leader for 2s now", "column 14: misplaced 'for': put the duration, such as 'for 3s', at the end"),
    ("crash", "column 6: incomplete command: expected a node or a role"),
    ("restart n1 for 3s", "column 12: unexpected argument 'for'"),
    (
        "wipe 3",
        "column 6: invalid argument '3': expected a node (n1, n2 …) or a role (leader, followers, rest …) "
        "(did you mean 'n3'?)",
    ),
    ("slow n1>n2", "column 11: incomplete command: expected a delay such as 80ms"),
    ("slow n1>n2 80", "column 12: invalid argument '80': expected a delay such as 80ms (write 80ms or 80s)"),
    (
        "slow n1>n2 80ms 20ms",
        "column 17: invalid argument '20ms': expected a jitter such as ±20ms (no larger than the delay)",
    ),
    (
        "slow n1>n2 80ms ±90ms",
        "column 17: invalid argument '±90ms': expected a jitter such as ±20ms (no larger than the delay)",
    ),
    ("loss n1", "column 8: incomplete command: expected a percentage such as 20%"),
    (
        "loss n1 20",
        "column 9: invalid argument '20': expected a percentage between 0% and 100%, such as 20% (write 20%)",
    ),
    ("loss n1 0.2", "column 9: invalid argument '0.2': expected a percentage such as 20% (write 20% or 0.2%)"),
    ("dup n1 101%", "column 8: invalid argument '101%': expected a percentage between 0% and 100%, such as 20%"),
    ("reorder n1 0%", "column 12: invalid argument '0%': expected a percentage between 0% and 100%, such as 20%"),
    ("throttle n1 fast", "column 13: invalid argument 'fast': expected a rate such as 64kB/s"),
    ("throttle n1 64", "column 13: invalid argument '64': expected a rate such as 64kB/s (write 64kB/s or 64kbit/s)"),
    (
        "throttle n1 99999999999999999MB/s",
        "column 13: invalid argument '99999999999999999MB/s': expected a rate such as 64kB/s (at most 10000MB/s)",
    ),
    ("skew n1", "column 8: incomplete command: expected a signed duration such as +500ms"),
    ("skew n1 0ms", "column 9: invalid argument '0ms': expected a signed duration such as +500ms (at most 1h)"),
    ("skew n1 +61min", "column 9: invalid argument '+61min': expected a signed duration such as +500ms (at most 1h)"),
    ("drift n1 0", "column 10: invalid argument '0': expected a factor between 0.1 and 10, such as 1.02"),
    ("disk n1", "column 8: incomplete command: expected 'slow', 'hang' or 'fail'"),
    ("disk n1 slo", "column 9: invalid argument 'slo': expected 'slow', 'hang' or 'fail' (did you mean 'slow'?)"),
    ("disk n1 slow", "column 13: incomplete command: expected a delay such as 200ms"),
    ("disk n1 hang 5ms", "column 14: unexpected argument '5ms' (only a duration such as 'for 3s' can follow)"),
    ("heal 3 now", "column 8: invalid argument 'now': expected a fault ID, a node or a role"),
    ("heal 1234567890", "column 6: invalid argument '1234567890': expected a fault ID, a node or a role"),
    ("heal ²", "column 6: invalid argument '²': expected a fault ID, a node or a role"),
    ("undo 3", "column 6: unexpected argument '3'"),
    ("messages", "column 9: incomplete command: expected 'on' or 'off'"),
    ("freeze for 3s", "column 8: unexpected argument 'for'"),
    ("keep it", "column 6: unexpected argument 'it'"),
    ("thaw 3s", "column 6: invalid argument '3s': expected a node (n1, n2 …) or a role (leader, followers, rest …)"),
    ("reset all", "column 7: unexpected argument 'all'"),
    ("add", "column 4: incomplete command: expected a node such as n6"),
    ("add leader", "column 5: invalid argument 'leader': expected a node such as n6"),
    ("add n101", "column 5: invalid argument 'n101': expected a node from n1 to n100"),
    ("add n6 voter", "column 8: invalid argument 'voter': expected a node such as n6"),
    ("add learner", "column 5: invalid argument 'learner': expected a node such as n6"),
    ("forget", "column 7: incomplete command: expected a node or a role"),
    ("remove", "column 7: incomplete command: expected a node or a role"),
    ("replace n1", "column 11: incomplete command: expected a node such as n6"),
    ("replace n1 n6,n7", "'replace' takes one new node, got 2"),
    ("timeout", "column 8: incomplete command: expected a node or a role"),
    ("transfer", "column 9: incomplete command: expected a node or a role"),
    ("pace", "column 5: incomplete command: expected a pace (1, 1/2, 1/4, 1/10), 'slower' or 'faster'"),
    ("pace 1/3", "column 6: invalid argument '1/3': expected a pace (1, 1/2, 1/4, 1/10), 'slower' or 'faster'"),
    ("pace 2", "column 6: pace must be at most 1 (real time); use --profile for shorter timers"),
    ("to role", "column 8: incomplete command: expected 'leader'"),
    ("to role follower", "column 9: invalid argument 'follower': expected 'role leader'"),
    ("put", "column 4: incomplete command: expected a key"),
    ("put colour", "column 11: incomplete command: expected a value"),
    ("get", "column 4: incomplete command: expected a key"),
    (
        "get colour linear",
        "column 12: invalid argument 'linear': expected 'linearizable', 'lease' or 'serializable' "
        "(did you mean 'linearizable'?)",
    ),
    ("get colour serializable now", "column 25: unexpected argument 'now'"),
    ("workload", "column 9: incomplete command: expected 'on', 'off' or a rate in operations per second"),
    (
        "workload -5",
        "column 10: invalid argument '-5': expected 'on', 'off' or a rate of at most 100000 operations per second",
    ),
    (
        "workload 100001",
        "column 10: invalid argument '100001': expected 'on', 'off' or a rate of at most 100000 operations per second",
    ),
    ("set", "column 4: incomplete command: expected a setting"),
    (
        "why n3 suspected",
        "column 1: unknown command 'why' "
        "(available only in the debugger: record with --record FILE --messages, then run 'faultline debug FILE')",
    ),
    ("tune fanout", "column 12: incomplete command: expected a value for fanout: a whole number from 1 to 100"),
    ("tune fanout 2 fanout 3", "fanout is given twice: give each field one value"),
    ("set pre_vote", "column 13: incomplete command: expected a value"),
    ("set pre_vote 3", "column 14: invalid argument '3': expected 'on' or 'off'"),
    ("every", "column 6: incomplete command: expected an interval such as 5s"),
    ("every 0s pause any", "column 7: invalid argument '0s': expected an interval such as 5s"),
    ("every 50ms pause any", "column 7: invalid argument '50ms': expected an interval of at least 100ms"),
    ("every 5s", "column 9: incomplete command: expected the command to repeat, such as 'pause any 1s'"),
    ("every 5s for 1min paws any", "column 19: unknown command 'paws' (did you mean 'pause'?)"),
    ("every 5s every 1s undo", "column 10: 'every' cannot be nested"),
    ("expect", "column 7: incomplete command: expected 'leader', 'writes', or a node and a state, such as 'n1 down'"),
    (
        "expect leadr within 2s",
        "column 8: invalid argument 'leadr': "
        "expected 'leader', 'writes', or a node and a state, such as 'n1 down' (did you mean 'leader'?)",
    ),
    ("expect no n1 within 2s", "column 11: invalid argument 'n1': expected 'leader' or 'writes'"),
    ("expect leader", "column 14: incomplete command: expected 'within 2s' or 'for 5s'"),
    ("expect leader within", "column 21: incomplete command: expected a duration such as 2s"),
    ("expect leader within 2s now", "column 25: unexpected argument 'now'"),
    (
        "expect n1 within 2s",
        "column 11: invalid argument 'within': expected a node state (up, paused, down, suspected, leader, voter)",
    ),
    (
        "expect n1 dwn within 2s",
        "column 11: invalid argument 'dwn': expected a node state (up, paused, down, suspected, leader, voter) "
        "(did you mean 'down'?)",
    ),
    (
        "expect n1 up soon",
        "column 14: invalid argument 'soon': expected a node state (up, paused, down, suspected, leader, voter) "
        "(did you mean 'down'?)",
    ),
    (
        "expect 3 up within 2s",
        "column 8: invalid argument '3': expected 'leader', 'writes', or a node and a state, such as 'n1 down' "
        "(did you mean 'n3'?)",
    ),
    ("every 5s at 3 pause any", "column 10: 'at' must come before 'every', as in 'at 3 every 5s pause any 1s'"),
    ("rumour " + "x" * 201, "rumor too long: 201 characters (maximum 200)"),
    ("put " + "k" * 257 + " v", "column 5: key too long (maximum 256 bytes)"),
    ("put a b\nheal", "column 8: '\\n' is not a printable character"),
    ("rumour \x1b[2J", "column 8: '\\x1b' is not a printable character"),
    ("put k \udcff", "column 7: '\\udcff' is not a printable character"),
    ("x" * 2_001, "line too long: 2001 characters (maximum 2000)"),
]


@pytest.mark.parametrize(
    ("text", "answer"), WRONG, ids=[text[:30].encode("unicode_escape").decode() for text, _ in WRONG]
)
def test_invalid_line_error_gives_column_and_expectation(text: str, answer: str) -> None:
    with pytest.raises(UsageError) as refused:
        parse(text)
    assert str(refused.value) == answer


@pytest.mark.preflight
def test_every_verb_with_restricted_arguments_has_an_invalid_case() -> None:
    # `rumour` and `heal` are valid without arguments; their error cases above have invalid arguments.
    assert {text.split()[0] for text, _ in WRONG if text} >= {verb.verb for verb in VERBS}


def test_partition_sides_are_bounded() -> None:
    with pytest.raises(UsageError, match=r"17 .*maximum 16"):
        parse("cut " + " | ".join(f"n{number}" for number in range(1, 18)))


_SOUP = st.lists(
    st.one_of(
        st.sampled_from([verb.verb for verb in VERBS]),
        st.sampled_from(
            [
                "n1",
                "n99",
                "leader",
                "rest",
                "all",
                "leader+1",
                "followers.1",
                "|",
                ">",
                ",",
                "for",
                "3s",
                "80ms",
                "±20ms",
                "20%",
            ]
        ),
        st.sampled_from(["64kB/s", "+500ms", "1.02", "slow", "hang", "#3", "ring", "on", "off", "pre_vote"]),
        st.text(max_size=6),
        st.text("0123456789", min_size=300, max_size=500),
    ),
    max_size=9,
)


@given(_SOUP)
def test_arbitrary_input_parses_or_gives_a_one_line_error(words: list[str]) -> None:
    assert len(_answer(" ".join(words)).splitlines()) <= 1


def _answer(text: str) -> str:
    try:
        parse(text)
    except UsageError as refused:
        return str(refused)
    return ""


RUN = incident_dialect(("w1", "w2", "payd"), {"fencing": ("off", "on")})


@pytest.mark.parametrize(
    ("text", "command"),
    [
        ("pause w1 2s", m.Pause(targets=("w1",), for_us=2_000_000)),
        ("crash w1,payd", m.Crash(targets=("w1", "payd"))),
        ("restart w2", m.Restart(("w2",))),
        ("heal w1", m.Heal(targets=("w1",))),
        ("cut w1 > payd for 1s", m.Partition(sides=(("w1",), ("payd",)), one_way=True, for_us=1_000_000)),
        ("set fencing on", m.SetSetting("fencing", "on")),
    ],
)
def test_incident_run_accepts_process_names_and_settings(text: str, command: m.Command) -> None:
    assert parse(text, RUN) == command


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("pause leader", "column 7: invalid argument 'leader': expected a process of this run (w1, w2, payd)"),
        (
            "pause w11",
            "column 7: invalid argument 'w11': expected a process of this run (w1, w2, payd) (did you mean 'w1'?)",
        ),
        ("pause", "column 6: incomplete command: expected a process"),
        (
            "set pre_vote off",
            "column 5: invalid argument 'pre_vote': expected a setting that can change during a run (fencing)",
        ),
        ("set fencing 2", "column 13: invalid argument '2': expected a value for fencing (off, on)"),
    ],
)
def test_incident_run_error_lists_the_valid_choices(text: str, said: str) -> None:
    with pytest.raises(UsageError) as caught:
        parse(text, RUN)
    assert str(caught.value) == said


def test_unknown_setting_error_suggests_a_setting_or_a_write() -> None:
    with pytest.raises(UsageError, match=r"column 5: unknown setting 'prevote' \(did you mean 'pre_vote'"):
        parse("set prevote off")
    with pytest.raises(UsageError, match=r"unknown setting 'x'; to write a key, use 'put x 1'$"):
        parse("set x=1")
