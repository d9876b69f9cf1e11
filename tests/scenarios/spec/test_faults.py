"""Validation of faults and links in an incident spec: each error is one line that begins with the key."""

import re
from pathlib import Path

import pytest

import scenarios
from cluster.core.errors import UsageError
from scenarios.catalog import CatalogEntry, list_entries
from scenarios.spec.parser import parse_spec

pytestmark = pytest.mark.exhaustive

FILE = Path(scenarios.__file__).parent / "incidents/election/stale_lock_holder/incident.toml"
BEFORE, _, _REST = FILE.read_text(encoding="utf-8").partition("[[fault]]")
AFTER = _REST[_REST.index("[verdict]") :]
LINKS = """
[[link]]
src = "w1"
dst = "payd"

[[link]]
src = "w1"
dst = "redis"
"""


AT_LINE = 'target = "w1"\ntrigger = "failpoint:a@w1"\nduration_ms = 1\n'


def read(text: str) -> None:
    parse_spec(f"{BEFORE}{LINKS}{text}\n{AFTER}", "f")


@pytest.mark.parametrize(
    "fault",
    [
        'type = "pause"\ntarget = "w1"\ntrigger = "failpoint:pay.before_charge@w1"\n'
        'duration_ms = "ttl_ms * 2.5"\nnth = 10\nhold = true',
        'type = "pause"\ntarget = "redis"\nat_ms = 3000\nduration_ms = 500',
        'type = "kill"\ntarget = "redlock3"\ntrigger = "trace:lock.acquired@w1"\nafter_ms = "ttl_ms"',
        'type = "term"\ntarget = "w2"\nat_ms = 0\nduration_ms = 10',
        'type = "restart"\ntarget = "w2"\nat_ms = 100',
        'type = "delay"\ntarget = "payd"\ntrigger = "failpoint:payd.in_flight@payd"\nduration_ms = 900\n'
        'where = { order = ["o-1"] }',
        'type = "partition"\ntarget = "w1 w2 | payd fraud"\nat_ms = 3000',
        'type = "partition"\ntarget = "redis > w1"\nat_ms = 3000\nduration_ms = 500',
        'type = "latency"\ntarget = "w1>redis"\nat_ms = 3000\ndelay_ms = 80\njitter_ms = 20',
        'type = "loss"\ntarget = "w1>payd"\nat_ms = 3000\npercent = 20',
        'type = "reset"\ntarget = "w1 | redis"\nat_ms = 3000',
        'type = "drop_response"\ntarget = "w1>payd"\nat_ms = 0\nwhere = { order = ["o-1", "o-2"] }\n'
        'hits = 2\nmethod = "charge"',
        'type = "hold_response"\ntarget = "w1>payd"\nat_ms = 0\nwhere = { order = ["o-1"] }\nduration_ms = 1500',
        'type = "kill"\ntarget = "w2"\nat_ms = 100\nwhen = "watchdog=on"',
    ],
)
def test_valid_faults_and_links_are_accepted(fault: str) -> None:
    read(f"[[fault]]\n{fault}\n")


@pytest.mark.parametrize(
    ("fault", "said"),
    [
        ('type = "kill"\ntarget = "w1"', ": set either the `trigger` key or the `at_ms` key, but not both"),
        (
            'type = "kill"\ntarget = "w1"\nat_ms = 1\ntrigger = "trace:a@w1"',
            ": set either the `trigger` key or the `at_ms` key, but not both",
        ),
        ('type = "kill"\ntarget = "w1"\nat_ms = "soon"', ".at_ms: expected a number"),
        ('type = "kill"\ntarget = "w1"\nat_ms = -1', ".at_ms: expected a number"),
        ('type = "kill"\ntarget = "w9"\nat_ms = 1', ".target: unknown process 'w9'"),
        ('type = "kill"\ntarget = "w1.leader"\nat_ms = 1', ".target: unknown process 'w1.leader'"),
        ('type = "pause"\ntarget = "w1"\nat_ms = 1', ".duration_ms: required for 'pause' faults; expected a number"),
        ('type = "restart"\ntarget = "w1"\nat_ms = 1\nduration_ms = 5', ".duration_ms: not supported by 'restart'"),
        ('type = "delay"\ntarget = "w1"\nat_ms = 1\nduration_ms = 5', ".trigger: a 'delay' fault requires a failpoint"),
        ('type = "kill"\ntarget = "w1"\nat_ms = 1\nhold = true', ".hold: requires a failpoint"),
        (
            'type = "kill"\ntarget = "w1"\ntrigger = "failpoint:a@w1"\nnth = 2\nhold = 2',
            ".hold: expected `true`, or a number less than `nth` (2)",
        ),
        (
            'type = "kill"\ntarget = "w1"\ntrigger = "failpoint:a@w1"\nafter_ms = 5',
            ".after_ms: cannot be used with a failpoint",
        ),
        ('type = "kill"\ntarget = "w1"\ntrigger = "trace:a@w1"\nwhere = { a = ["b"] }', ".where: requires a failpoint"),
        (
            'type = "partition"\ntarget = "w1 | redis"\ntrigger = "failpoint:a@w1"',
            ".trigger: a failpoint cannot trigger 'partition'",
        ),
        (
            'type = "partition"\ntarget = "w1 redis"\nat_ms = 1',
            ".target: expected links in the form 'A B | C D' or 'A > B', not 'w1 redis'",
        ),
        ('type = "partition"\ntarget = "w1 > redis > w2"\nat_ms = 1', ".target: expected links"),
        ('type = "partition"\ntarget = "w1 | w1"\nat_ms = 1', ".target: expected links"),
        (
            'type = "partition"\ntarget = "w1 | radis"\nat_ms = 1',
            ".target: unknown process 'radis' (did you mean 'redis'?)",
        ),
        (
            'type = "partition"\ntarget = "w1 | w2"\nat_ms = 1',
            ".target: faults cannot be injected on any link in 'w1 | w2'",
        ),
        (
            'type = "partition"\ntarget = "w1 | redis"\nat_ms = 1\ndelay_ms = 5',
            ".delay_ms: not supported by 'partition'",
        ),
        ('type = "latency"\ntarget = "w1 | redis"\nat_ms = 1', ".delay_ms: required for 'latency'"),
        ('type = "loss"\ntarget = "w1 | payd"\nat_ms = 1', ".percent: required for 'loss'"),
        ('type = "loss"\ntarget = "w1 | payd"\nat_ms = 1\npercent = 101', ".percent: expected 0 to 100"),
        ('type = "loss"\ntarget = "w1 | redis"\nat_ms = 1\npercent = 1', ".target: loss is not supported"),
        (
            'type = "drop_response"\ntarget = "w1 > payd"\nat_ms = 0',
            ".where: required for 'drop_response' faults; expected { FIELD = [VALUES] }",
        ),
        (
            'type = "drop_response"\ntarget = "w1 > payd"\nat_ms = 0\nwhere = { a = [] }',
            ".where: must list exactly one field, with at least one value",
        ),
        (
            'type = "drop_response"\ntarget = "w1 > payd"\nat_ms = 0\nwhere = { a = ["b"] }\nhits = 0',
            ".hits: expected 1 or more",
        ),
        (
            'type = "drop_response"\ntarget = "w1 | payd"\nat_ms = 0\nwhere = { a = ["b"] }',
            ".target: invalid target",
        ),
        (
            'type = "drop_response"\ntarget = "w1 > redis"\nat_ms = 0\nwhere = { a = ["b"] }',
            ".target: invalid target",
        ),
        (
            'type = "hold_response"\ntarget = "w1 > payd"\nat_ms = 0\nwhere = { a = ["b"] }',
            ".duration_ms: required for 'hold_response'",
        ),
        (
            'type = "kill"\ntarget = "w1"\nat_ms = 1\nwhen = "watchdog=yes"',
            ".when: unknown setting or value in 'watchdog=yes'",
        ),
        (
            'type = "kill"\ntarget = "w1"\nat_ms = 1\nwhen = "fencing=on"',
            ".when: 'fencing' differs between the variants",
        ),
        (f'{AT_LINE}type = "pause"\nwhere = {{ a = ["b", "c"] }}', ".where: expected one value and `hits = 1`"),
        (f'{AT_LINE}type = "delay"\nwhere = {{ a = ["b"] }}\nnth = 2', ".nth: must be 1 when `where` is set"),
    ],
)
def test_invalid_fault_error_names_the_key_and_expected_value(fault: str, said: str) -> None:
    with pytest.raises(UsageError) as caught:
        read(f"[[fault]]\n{fault}\n")
    assert re.match(rf"f:\d+: fault\[0\]{re.escape(said)}", str(caught.value))
    assert len(str(caught.value).splitlines()) == 1


@pytest.mark.parametrize(
    ("link", "said"),
    [
        ('src = "w9"\ndst = "payd"', "link[2].src: unknown process 'w9'"),
        (
            'src = "w1"\ndst = "w1"',
            "link[2].dst: expected another process, a backend or a server of this spec, not 'w1'",
        ),
        (
            'src = "w1"\ndst = "radis"',
            "link[2].dst: expected another process, a backend or a server of this spec, not 'radis'",
        ),
        ('src = "w1"\ndst = "payd"', "link[2].name: the name 'w1 > payd' is already used by link[0]"),
        ('src = "w2"\ndst = "payd"\ndelay_ms = "long"', "link[2].delay_ms: expected a number"),
    ],
)
def test_invalid_link_error_names_the_key_and_expected_value(link: str, said: str) -> None:
    with pytest.raises(UsageError) as caught:
        read(f"[[link]]\n{link}\n")
    assert re.match(rf"f:\d+: {re.escape(said)}", str(caught.value))


def test_process_cannot_have_a_proxys_name() -> None:
    with pytest.raises(UsageError, match=r"process\[0\]\.name: the name 'x1' is reserved"):
        parse_spec(f"{BEFORE}{LINKS}{AFTER}".replace('name = "fraud"', 'name = "x1"'), "f")


@pytest.mark.parametrize(
    "found", [found for found in list_entries() if found.spec is not None], ids=lambda found: found.row.slug
)
def test_fault_reason_contains_no_duration(found: CatalogEntry) -> None:
    """The reason is shown next to the fault's duration, which is scaled up on a busy machine."""
    assert found.spec is not None
    assert not [fault.reason for fault in found.spec.faults if re.search(r"\d s\b", fault.reason)]
