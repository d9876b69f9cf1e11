"""Loading `incident.toml`: each error is one line that names the file, the key and the expected value."""

import re
from pathlib import Path

import pytest

import scenarios
from cluster.core.errors import UsageError
from scenarios.catalog import load_incident
from scenarios.spec.backends import needed_backends
from scenarios.spec.parser import parse_spec
from scenarios.spec.parts import duration_ms
from scenarios.spec.processes import resolve_arguments
from scenarios.spec.settings import resolve_settings, spec_for_settings, with_live_setting, without_faults
from scenarios.verdict.matrix import name_of_run, skip_reason_by_run

pytestmark = pytest.mark.exhaustive

FILE = Path(scenarios.__file__).parent / "incidents/election/stale_lock_holder/incident.toml"
TEXT = FILE.read_text(encoding="utf-8")


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        ('slug = "stale-lock-holder"', 'slug = "Stale"', "scenario.slug: invalid slug 'Stale'"),
        ("n = 2", 'n = "2"', "scenario.n: expected an integer, not '2'"),
        ("duration_s = 12.0", "duration_s = 0.0", "scenario.duration_s: expected a number greater than 0"),
        ('slug = "stale-lock-holder"\n', "", "scenario.slug: missing required key; expected a string"),
        ('name = "fraud"', 'nom = "fraud"', "process[0].nom: unknown key (did you mean 'name'?); valid keys: name, "),
        ('name = "fraud"', 'name = "payd"', "process[1].name: the name 'payd' is already used by process[0]"),
        ('name = "fraud"', 'name = "a-name/with"', "process[0].name: invalid name 'a-name/with'"),
        (
            '"$lock"',
            '"$lok"',
            "process[2].args.lock: '$lok' is neither $workload nor a setting (did you mean '$lock'?)",
        ),
        ('"$lock"', '"$fencing"', "process[2].args.lock: fencing is a live setting"),
        (
            'name = "fraud"',
            'name = "fraud"\nwhen = "lock=raf"',
            "process[0].when: unknown setting or value in 'lock=raf'",
        ),
        ("worker.holds_all@w1", "worker.holds_all@w3", "process[3].start_on: expected 'trace:EVENT@PROCESS'"),
        ('fixed = "on"', 'fixed = "yes"', "setting[0].fixed: 'yes' is not one of off, on"),
        (
            'patterns = ["No fencing token"]',
            'patterns = ["No token"]',
            "setting[0].patterns: 'No token' is not listed in the original report",
        ),
        (
            "failpoint:pay.before_charge@w1",
            "pay.before_charge",
            "fault[0].trigger: invalid trigger 'pay.before_charge'",
        ),
        ('target = "w1"', 'target = "w2"', "fault[0].target: expected 'w1'"),
        ('type = "pause"', 'type = "explode"', "fault[0].type: expected one of delay, drop_response, "),
        ('type = "pause"', 'type = "Pause"', "not 'Pause' (did you mean 'pause'?)"),
        (
            'duration_ms = "ttl_ms * 2.5"',
            'duration_ms = "soon"',
            "fault[0].duration_ms: expected a number, a setting whose name ends in _ms, "
            "or 'SETTING * NUMBER', not 'soon'",
        ),
        ("nth = 10", "nth = 0", "fault[0].nth: expected 1 or more"),
        (
            "args = { check_ms = 300 }",
            "args = { check_ms = 300 }\nbaseline_args = { chek_ms = 0 }",
            "process[0].baseline_args.chek_ms: cannot override",
        ),
        ('name = "fraud"', 'name = "kv2"', "backend.kv: the name 'kv2' is already used"),
        (
            'when = "lock=raft"',
            'policy.pre_vote = "$lok"',
            "backend.kv.policy.pre_vote: unknown setting '$lok' (did you mean 'lock'?)",
        ),
        (
            'when = "lock=raft"',
            'policy.pre_votes = "on"',
            "backend.kv.policy: unknown field 'pre_votes' (did you mean 'pre_vote'?)",
        ),
        (
            'when = "lock=raft"',
            'timers_ms.election = "$lock"',
            "backend.kv.timers_ms.election: expected milliseconds, not 'redis'",
        ),
        ('when = "lock=redis"', 'policy.pre_vote = "on"', "backend.redis.policy: requires `kind` to be 'etcd' or"),
        (
            'when = "lock=redis"',
            "replicate = true",
            "backend.redis.replicate: requires `kind` to be 'redis' and `count` to be 2 or more",
        ),
        (
            'when = "lock=redis"',
            'when = "lock=radis"',
            "backend.redis.when: unknown setting or value in 'lock=radis'",
        ),
        ("count = 5", "count = 0", "backend.redlock.count: expected 1 to 9"),
        (
            'fencing = "on" }\nreason',
            'fenzing = "on" }\nreason',
            "conflict[0].settings: unknown setting or value in 'fenzing=on'",
        ),
        ("min_violations = 10", "min_violations = -10", "verdict.min_violations: expected 1 or more"),
        ('name = "fraud"', 'name = "fraud"\ncount = 65', "process[0].count: expected at most 64"),
        ('name = "fraud"', 'name = "w"\ncount = 2', "process[2].name: the name 'w1' is already used by process[0]"),
        ('name = "fraud"', 'name = "fraudulently"\ncount = 2', "process[0].name: invalid name 'fraudulently2'"),
        ("[verdict]", "[verdict", "Expected ']'"),
    ],
)
def test_invalid_field_error_names_file_key_and_expected_value(old: str, new: str, said: str) -> None:
    assert old in TEXT
    with pytest.raises(UsageError) as caught:
        parse_spec(TEXT.replace(old, new, 1), "here/incident.toml")
    first = str(caught.value).splitlines()[0]
    assert re.match(r"here/incident\.toml:\d+: ", first)
    assert said in first


@pytest.mark.parametrize(
    ("old", "new", "key"),
    [
        ("n = 2", 'n = "2"', "scenario.n"),
        ('fixed = "on"', 'fixed = "yes"', "setting[0].fixed"),
        ('name = "fraud"', 'nom = "fraud"', "process[0].nom"),
        ("nth = 10", "nth = 0", "fault[0].nth"),
        ('when = "lock=raft"', 'when = "lock=rift"', "backend.kv.when"),
        ('kind = "etcd"', 'kind = "ETCD"', "backend.kv.kind"),
    ],
)
def test_error_has_the_line_of_the_key(old: str, new: str, key: str) -> None:
    with pytest.raises(UsageError) as caught:
        parse_spec(TEXT.replace(old, new, 1), "f")
    line = int(str(caught.value).split(":")[1])
    spoilt = TEXT[: TEXT.index(old)].count("\n") + 1
    assert str(caught.value).startswith(f"f:{line}: {key}")
    assert line == spoilt


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        ('slug = "stale-lock-holder"', "slug = “stale-lock-holder”", "'“”'"),
        ("n = 2", "n\u00a0= 2", r"'\xa0'"),
        ("n = 2", "\u200bn = 2", r"'\u200b'"),
        ("n = 2", "n = \uff12", "'\uff12'"),
        ("n = 2", "n = 2\x1a", r"'\x1a'"),
    ],
)
def test_lookalike_character_is_named(old: str, new: str, said: str) -> None:
    with pytest.raises(UsageError) as caught:
        parse_spec(TEXT.replace(old, new, 1), "f")
    assert str(caught.value).startswith(f"f:{TEXT[: TEXT.index(old)].count(chr(10)) + 1}: ")
    assert str(caught.value).endswith(f"not plain ASCII in this line: {said}")


def test_all_errors_of_a_file_are_reported_together() -> None:
    with pytest.raises(UsageError) as caught:
        parse_spec(TEXT.replace("nth = 10", "nth = 0").replace('fixed = "on"', 'fixed = "yes"', 1), "f")
    assert len(str(caught.value).splitlines()) == 2


@pytest.mark.parametrize(
    ("setting", "said"),
    [
        ("fencing", "--set fencing: expected SETTING=VALUE"),
        ("=on", "--set =on: expected SETTING=VALUE"),
        ("fenzing=on", "has no setting 'fenzing' (did you mean 'fencing'?)"),
        ("fencing=maybe", "fencing=maybe: expected one of off, on"),
    ],
)
def test_invalid_setting_is_rejected_in_one_line(setting: str, said: str) -> None:
    with pytest.raises(UsageError) as caught:
        resolve_settings(load_incident("stale-lock-holder").spec, "broken", [setting])
    assert said in str(caught.value)
    assert len(str(caught.value).splitlines()) == 1


@pytest.mark.parametrize("setting", ["fencing=on", "Fencing=ON", "fencing = yes", " FENCING=true"])
def test_setting_accepts_alternative_spellings(setting: str) -> None:
    assert resolve_settings(load_incident("stale-lock-holder").spec, "broken", [setting])["fencing"] == "on"


def test_only_hot_settings_can_be_changed_during_a_run() -> None:
    card = load_incident("stale-lock-holder").spec
    before = resolve_settings(card, "broken", [])
    assert with_live_setting(card, before, "fencing", "on") == {**before, "fencing": "on"}
    for name, value, said in (
        ("lock", "redlock5", "lock cannot be changed during a run; live settings: fencing"),
        ("fencing", "maybe", "expected one of off, on"),
        ("fenzing", "on", "has no setting 'fenzing'"),
    ):
        with pytest.raises(UsageError, match=said):
            with_live_setting(card, before, name, value)


def test_unavailable_value_is_rejected_with_a_reason() -> None:
    values = 'values = ["redis", "redlock5", "raft"]'
    assert values in TEXT
    card = parse_spec(TEXT.replace(values, f'{values}\nunsupported.paper = "it tears"'), "f")
    with pytest.raises(UsageError, match="lock=paper is not supported: it tears"):
        resolve_settings(card, "broken", ["lock=paper"])


def test_former_value_name_is_accepted() -> None:
    card = load_incident("2pc-in-doubt").spec
    assert resolve_settings(card, "broken", ["protocol=2PC"])["protocol"] == "two-phase"


def test_invalid_combination_is_rejected_with_a_reason() -> None:
    card = load_incident("stale-lock-holder").spec
    with pytest.raises(UsageError, match=re.escape(f"lock=redlock5 with fencing=on: {card.conflicts[0].reason}")):
        resolve_settings(card, "canonical", ["lock=redlock5"])


def test_setting_that_is_invalid_alone_has_a_reason() -> None:
    spec = load_incident("token-bucket-burst").spec
    found = {name_of_run(settings): why for settings, why in skip_reason_by_run(spec).items()}
    assert [setting for setting, why in found.items() if why] == ["clock_source=redis"]
    assert any(found["clock_source=redis"].endswith(conflict.reason) for conflict in spec.conflicts)
    assert found["capacity=200"] == ""


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        (
            'registry = "registry"',
            'registry = "db"',
            "backend.db.registry: requires `kind` to be 'ringstore', and must name a previously defined etcd backend",
        ),
        (
            'registry = "registry"',
            "",
            "backend.db.registry: must name a backend that is enabled whenever policy.seeds is 'registry'",
        ),
        (
            'when = "seeds=registry"',
            'when = "seeds=one"',
            "backend.db.registry: must name a backend that is enabled whenever",
        ),
    ],
)
def test_a_store_finds_its_registry(old: str, new: str, said: str) -> None:
    text = (FILE.parents[2] / "membership" / "seed_bootstrap" / "incident.toml").read_text(encoding="utf-8")
    assert text.count(old) == 1
    with pytest.raises(UsageError, match=re.escape(said)):
        parse_spec(text.replace(old, new), "f")


def test_only_the_backends_that_are_used_are_needed() -> None:
    card = parse_spec(TEXT, "f")
    assert list(needed_backends(card.backends, resolve_settings(card, "broken", []))) == ["redis"]
    assert list(needed_backends(card.backends, resolve_settings(card, "broken", ["lock=redlock5"]))) == ["redlock"]


def test_only_processes_enabled_by_the_settings_are_included() -> None:
    card = parse_spec(TEXT.replace('name = "fraud"', 'name = "fraud"\nwhen = "fencing=on"'), "f")
    assert [proc.name for proc in spec_for_settings(card, resolve_settings(card, "broken", [])).processes] == [
        "payd",
        "w1",
        "w2",
    ]
    assert [proc.name for proc in spec_for_settings(card, resolve_settings(card, "canonical", [])).processes] == [
        "fraud",
        "payd",
        "w1",
        "w2",
    ]


def test_arguments_and_pauses_follow_settings_and_scale() -> None:
    card = parse_spec(TEXT, "f")
    toggles = resolve_settings(card, "broken", ["ttl_ms=500"])
    given = resolve_arguments(card.processes[2], toggles, [{"id": "order-1"}], scale=2.0)
    assert given["ttl_ms"] == 1_000.0
    assert given["poll_ms"] == 200.0
    assert given["orders"] == [{"id": "order-1"}]
    assert given["watchdog"] == "off"
    assert duration_ms(card.faults[0].duration_ms, toggles, scale=2.0) == 2_500.0


def test_baseline_has_no_faults_and_uses_baseline_arguments() -> None:
    card = without_faults(load_incident("bloom-skips-urls").spec)
    assert next(proc for proc in card.processes if proc.name == "filter").args["history"] == 0
    assert without_faults(parse_spec(TEXT, "f")).faults == ()


MANY = """
[[process]]
name = "n"
count = 3
module = "kit.payd"
args = { check_ms = 300 }

[[fault]]
trigger = "trace:worker.holds_all@w1"
type = "kill"
target = "n"
in_turn = true
duration_ms = 50

[[process]]
name = "payd"
"""


def test_replicated_process_and_rolling_fault_are_expanded() -> None:
    card = parse_spec(TEXT.replace('[[process]]\nname = "payd"', MANY.strip()), "f")
    many = [proc for proc in card.processes if proc.name in ("n1", "n2", "n3")]
    assert [(proc.module, proc.args, proc.count) for proc in many] == [("kit.payd", {"check_ms": 300}, 0)] * 3
    killed = [(fault.target, fault.nth, fault.on) for fault in card.faults if fault.do == "kill"]
    assert killed == [(f"n{nth}", nth, "trace:worker.holds_all@w1") for nth in (1, 2, 3)]


@pytest.mark.parametrize(
    ("old", "new"),
    [('target = "n"', 'target = "payd"'), ("trace:worker.holds_all@w1", "failpoint:pay.before_charge@w1")],
)
def test_rolling_fault_requires_several_processes(old: str, new: str) -> None:
    wrong = MANY.strip().replace(old, new)
    with pytest.raises(UsageError, match=r"fault\[0\]\.(in_turn: requires a target process with a `count`|target)"):
        parse_spec(TEXT.replace('[[process]]\nname = "payd"', wrong), "f")


LINKS = """
[[link]]
src = "w1"
dst = "payd"

[[link]]
src = "w2"
dst = "payd"
when = "lock=raft"

[[link]]
src = "w1"
dst = "fraud"

[[fault]]
"""


def test_link_requires_both_ends_and_its_condition() -> None:
    text = TEXT.replace('name = "fraud"', 'name = "fraud"\nwhen = "fencing=on"', 1).replace(
        "[[fault]]", LINKS.strip(), 1
    )
    card = parse_spec(text, "f")

    def links(*settings: str) -> list[tuple[str, str]]:
        return [
            (link.src, link.dst) for link in spec_for_settings(card, resolve_settings(card, "broken", settings)).links
        ]

    assert links() == [("w1", "payd")]
    assert links("lock=raft", "fencing=on") == [("w1", "payd"), ("w2", "payd"), ("w1", "fraud")]
    with pytest.raises(
        UsageError,
        match=r"link\[1\]\.when: unknown setting or value in 'lock=rafts' \(did you mean 'lock=raft'",
    ):
        parse_spec(text.replace('when = "lock=raft"\n\n[[link]]', 'when = "lock=rafts"\n\n[[link]]'), "f")
