"""The declaration of zones, and the commands that name them."""

import pytest

from cluster.commands import Roster, complete, display_command, parse
from cluster.commands.dialect import USER_NODE_LAB, zoned_dialect
from cluster.commands.places import Places
from cluster.commands.tuning import parse_assignment, with_tuning
from cluster.commands.zone_options import format_zones, parse_zones, read_zones
from cluster.core.errors import UsageError
from cluster.core.policy import Policy

ZONES = parse_zones("three-regions")
DIALECT = zoned_dialect(ZONES)
ROSTER = Roster(nodes=ZONES.nodes, voters=ZONES.nodes, leader="n2", down=("n3",), zones=ZONES)


def name_nodes(count):
    return tuple(f"n{number}" for number in range(1, count + 1))


@pytest.mark.parametrize(
    ("preset", "count", "sizes", "profile"),
    [
        ("three-zones", 5, [2, 2, 1], "demo"),
        ("two-regions", 5, [3, 2], "lan"),
        ("three-regions", 3, [1, 1, 1], "lan"),
        ("Three_Regions", 9, [3, 3, 3], "lan"),
        ("three-regions us:ap=600ms", 50, [17, 17, 16], "wan"),
    ],
)
def test_preset_spreads_any_number_of_nodes(preset, count, sizes, profile):
    zones = parse_zones(preset, name_nodes(count))
    assert [len(zone.nodes) for zone in zones.zones] == sizes
    assert zones.default_profile == profile
    assert parse_zones(format_zones(zones), zones.nodes) == zones


def test_option_and_script_declare_the_same_zones():
    script = "\ufeffZones US=n1-n2  eu = n3, n4 # two\r\nrtt eu us 80 ms\r\nclients in eu, eu, us\r\nat 1 crash eu\r\n"
    zoned = read_zones("", script, "script")
    assert zoned.zones == parse_zones("us=n1,n2 eu=n3,n4 rtt=80ms clients=eu,eu,us")
    assert zoned.text == "\n\n\nat 1 crash eu"
    assert [zoned.zones.zone_of_client(number) for number in (1, 2, 3, 4)] == ["eu", "eu", "us", "eu"]


@pytest.mark.parametrize(
    ("option", "script", "error"),
    [
        ("three-region", "", "--zones: unknown preset 'three-region' (did you mean 'three-regions'?)"),
        ("us=n1,n2 eu=n2,n3 rtt=1ms", "", "--zones: n2 is in two zones: us and eu"),
        ("us=n1 eu=n3 rtt=1ms", "", "--zones: n2 is in no zone"),
        ("us=n1 eu=n2", "", "--zones: the round trip between us and eu is missing"),
        ("us=n1 eu=n2 us:eu=-5ms", "", "--zones: invalid round trip '-5ms'"),
        ("us=n1 eu=n2 us:eu=80", "", "--zones: invalid round trip '80'"),
        ("us=n1 eu=n2 us:ap=5ms", "", "--zones: unknown zone 'ap'"),
        ("us=n1,n2", "", "--zones: a cluster needs at least two zones"),
        ("leader=n1 eu=n2", "", "--zones: 'leader' cannot be the name of a zone"),
        ("n7=n1 eu=n2", "", "--zones: 'n7' cannot be the name of a zone"),
        ("us=leader eu=n2", "", "--zones: invalid nodes 'leader'"),
        ("two-regions", "zones three-regions", "s:1: the zones are already set by --zones"),
        ("", "\nrtt us eu 80ms", "s:2: 'rtt' needs zones"),
        ("", "zones two-regions\nclients in ap", "s:2: unknown zone 'ap'"),
    ],
)
def test_invalid_declaration_gets_one_line(option, script, error):
    with pytest.raises(UsageError) as raised:
        read_zones(option, script, "s")
    assert str(raised.value).startswith(error)
    assert "\n" not in str(raised.value)


@pytest.mark.parametrize(
    ("text", "resolved"),
    [
        ("crash eu", "crash n3,n4"),
        ("disk us,n5 slow 40ms", "disk n1,n2,n5 slow 40ms"),
        ("isolate eu for 4s", "partition n3,n4 | n1,n2,n5 for 4s"),
        ("isolate eu,n1", "partition n3,n4 | n1 | n2,n5"),
        ("partition us | rest", "partition n1,n2 | n3,n4,n5"),
        ("transfer eu", "transfer n4"),
        ("transfer us", "transfer n2"),
        ("set heartbeat-interval 20ms at eu", "set heartbeat-interval 20ms at n3,n4"),
        ("get x serializable at eu from ap", "get x serializable at n4 from ap"),
        ("put x zone:us from eu", "put x zone:us from eu"),
        ("add n6 learner in ap", "add n6 learner in ap"),
        ("rtt us eu 200ms", "rtt us eu 200ms"),
        ("clients in eu,ap", "clients in eu,ap"),
    ],
)
def test_command_is_stored_without_its_lab_and_shown_as_typed(text, resolved):
    command = parse(text, DIALECT)
    assert parse(command.canonical()) == command
    assert display_command(command.canonical()) == text
    assert display_command(command.resolved(ROSTER).canonical()) == resolved


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("crash uk", "a zone (us, eu, ap)"),
        ("put x 1 from mars", "unknown zone 'mars': the zones are us, eu and ap"),
        ("transfer ue", "did you mean 'eu'?"),
        ("rtt us us 5ms", "us is named twice"),
        ("rtt us eu", "expected a round trip"),
        ("set election-timeout 0s at eu", "expected a duration between 1ms and 30min"),
        ("set fanout 0 at n1", "a whole number between 1 and"),
        ("set attempts 3 at n1", "a setting of the clients"),
        ("get x at followers", "expected one node"),
        ("zones two-regions", "zones are set at the start"),
    ],
)
def test_invalid_command_names_its_cause(text, error):
    with pytest.raises(UsageError) as raised:
        parse(text, DIALECT).resolved(ROSTER)
    assert error in str(raised.value)


def test_lab_without_zones_takes_from_as_part_of_a_value():
    assert parse("put x hello from us").value == "hello from us"
    with pytest.raises(UsageError, match="this lab has no zones"):
        parse("rtt us eu 5ms").resolved(Roster(nodes=("n1",), voters=("n1",)))


def test_new_node_needs_a_zone_or_inherits_one():
    places = Places(ZONES)
    with pytest.raises(UsageError, match="n6 needs a zone, as in 'add n6 in us'"):
        places.with_members(parse("add n6"), ROSTER)
    assert places.with_members(parse("add n6 in ap", DIALECT), ROSTER).zones.zone_of("n6") == "ap"
    assert places.with_members(parse("replace n3 n6"), ROSTER).zones.zone_of("n6") == "eu"


def test_zones_are_completed():
    assert complete("isolate e", ROSTER, DIALECT) == ["isolate eu"]
    assert complete("set election-timeout 1s at e", ROSTER, DIALECT) == ["set election-timeout 1s at eu"]
    assert complete("rtt us a", ROSTER, DIALECT) == ["rtt us ap"]


def test_set_option_takes_every_setting():
    changes = map(parse_assignment, ("election-timeout=1s-3s", "heartbeat_us=200ms", "pre-vote=off"))
    raft = with_tuning(Policy(), changes).raft
    assert (raft.election_min_us, raft.election_max_us, raft.heartbeat_us) == (1_000_000, 3_000_000, 200_000)
    assert not raft.pre_vote


def test_zone_can_be_named_like_the_article_of_an_expectation():
    dialect = zoned_dialect(parse_zones("a=n1,n2 b=n3 rtt=5ms"))
    assert parse("expect a down for 1s", dialect).targets == ("zone:a",)


@pytest.mark.parametrize("text", ["rtt us eu 80ms", "clients in eu", "crash zone:eu", "zones three-regions"])
def test_zone_command_for_users_nodes_names_the_cause(text):
    with pytest.raises(UsageError, match="only the built-in cluster has zones"):
        parse(text, USER_NODE_LAB)
