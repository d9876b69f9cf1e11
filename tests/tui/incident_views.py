"""Sample runs of the incidents that have a cluster diagram, built from a few records at the height of the failure."""

from functools import cache
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from scenarios.catalog import find_entry, load_incident
from scenarios.records import RunParams
from scenarios.watch.description import describe_run
from scenarios.watch.messages import Clock, RecordLines
from scenarios.watch.reducer import apply_updates
from scenarios.watch.run_view import ObservedFault, RunView
from tui.modes.incidents.loading import build_incident_details
from tui.modes.incidents.view import IncidentView

MS = 1_000_000
BEGAN_MS = 10_000  # on the machine's clock

Lines = list[tuple[str, dict[str, Any]]]


def run_of(slug: str, lines: Lines, now_ms: int, workload: Any = ()) -> RunView:
    """Build a run as of `now_ms` from (file name without extension, record) pairs in any order, timed by `ms`."""
    card = load_incident(slug).spec
    first = describe_run(
        card, RunParams(slug, "broken", card.variant_settings("broken"), 1, 1.0), Path("/nowhere"), list(workload)
    )
    told = [
        RecordLines(f"{file}.jsonl", 1, (_timed(file, line),))
        for file, line in [("phases", {"ms": 0, "phase": "running"}), *lines]
    ]
    return apply_updates(RunView(), (first, *told, Clock((BEGAN_MS + now_ms) * MS, 0)))


def _timed(file: str, line: dict[str, Any]) -> dict[str, Any]:
    return {("time" if file.startswith("history/") else "mono_ns"): (BEGAN_MS + line["ms"]) * MS, **line}


def view_of(slug: str, run: RunView) -> IncidentView:
    return IncidentView(
        incident=build_incident_details(find_entry(slug)), runs={"broken": run}, running_variants=("broken",)
    )


def with_late_setting(view: IncidentView) -> tuple[IncidentView, IncidentView]:
    """Return the views before and after fencing is enabled in the broken run, too late for a complete fix."""
    assert view.incident is not None
    toggles = tuple(
        replace(one, mid_run_limitation="holds taken before never expire") if one.name == "fencing" else one
        for one in view.incident.settings
    )
    before, run = replace(view, incident=replace(view.incident, settings=toggles)), view.runs["broken"]
    turned = ObservedFault(-1, "set", "fencing=on", "hand", None, run.workload_start_ns, run.workload_start_ns)
    run = replace(run, faults=(*run.faults, turned), settings=run.settings | {"fencing": "on"})
    return before, replace(before, runs={**view.runs, "broken": run})


def started(names: list[str], ms: int = -1_000) -> Lines:
    return [
        ("supervisor", {"ms": ms, "event": "started", "process": name, "pid": 100 + i}) for i, name in enumerate(names)
    ]


@cache
def seedless() -> RunView:
    """Incident 09: the only seed is down; one node is contacting it, one has given up twice, one is restarting."""
    lines = started([f"db{i}" for i in range(1, 10)])
    lines += [
        ("supervisor", {"ms": 1_000, "event": "exited", "process": name, "status": -15})
        for name in ("db1", "db2", "db4", "db5")
    ]
    lines += started(["db2", "db4", "db5"], 2_000)
    for ms in (5_000, 9_000):
        lines += [
            (f"trace/{name}", {"ms": ms, "event": "store.gave_up", "process": name, "seeds": ["db1"]})
            for name in ("db4", "db5")
        ]
        lines += [
            ("supervisor", {"ms": ms + 1, "event": "exited", "process": name, "status": 1}) for name in ("db4", "db5")
        ]
        lines += started(["db4", "db5"] if ms == 5_000 else ["db5"], ms + 1_000)
    lines.append(("trace/db2", {"ms": 2_100, "event": "store.shadow", "process": "db2", "asks": ["db1"]}))
    lines.append(("trace/prober", {"ms": 9_500, "event": "served", "process": "prober", "ranges": 0}))
    return run_of("seed-bootstrap", lines, 10_400)


@cache
def removed(now_ms: int = 6_700) -> RunView:
    """Incident 08: db3 pauses from 5.0 to 6.4 s, is removed at 6.2 s and rejoins at 6.9 s. db6 is killed at 18 s."""
    lines = started([f"db{i}" for i in range(1, 7)])
    events: list[tuple[int, str, dict[str, Any]]] = [
        (6_000, "db1", {"event": "store.verdict", "of": "db3", "dead": True}),
        (6_200, "db1", {"event": "store.removing", "of": "db3"}),
        (6_450, "db1", {"event": "store.verdict", "of": "db3", "dead": False}),
        (6_480, "db4", {"event": "store.streamed", "rows": 129}),
        (6_500, "db5", {"event": "store.streamed", "rows": 100}),
        (6_590, "db1", {"event": "store.left", "of": "db3"}),
        (6_600, "db3", {"event": "store.wiped", "rows": 248}),
        (6_900, "db3", {"event": "store.streamed", "rows": 486}),
        (6_910, "db3", {"event": "store.joined"}),
        (19_000, "db1", {"event": "store.verdict", "of": "db6", "dead": True}),
        (19_200, "db1", {"event": "store.removing", "of": "db6"}),
    ]
    lines += [(f"trace/{name}", {"ms": ms, "process": name, **fields}) for ms, name, fields in events]
    fates = [(5_000, "stopped", "db3"), (6_400, "continued", "db3"), (18_000, "exited", "db6")]
    lines += [("supervisor", {"ms": ms, "event": event, "process": name, "status": -9}) for ms, event, name in fates]
    return run_of("gc-false-positive", [(file, line) for file, line in lines if line["ms"] <= now_ms], now_ms)


@cache
def carts(count: int = 90) -> RunView:
    """Incident 12: the first replica has every cart but is paused; the second has ten. Customers open all carts."""
    names = [f"cart-{i:02d}" for i in range(count)]
    lines = [*started(["db1", "db2", "db3"]), ("supervisor", {"ms": 10_500, "event": "stopped", "process": "db1"})]
    for replica, held in (("db1", names), ("db2", names[:10])):
        hidden = {"ms": 5_000, "event": "store.cell.hidden", "process": replica, "kept": "2", "lost": "1"}
        lines += [(f"trace/{replica}", {**hidden, "key": name}) for name in held]
    opens = [{"cart": name, "version": 2 if i < 10 else 1} for i, name in enumerate(names)]
    lines += [("history/visitors", {"ms": 11_000, "type": "ok", "value": opened}) for opened in opens]
    return run_of("one-quorum-stale", lines, 12_000, [{"cart": name} for name in names])


@cache
def oceans_apart() -> RunView:
    """Incident 10: of 100 keys, 60 have different values on the two sides and 10 were read on one side only."""
    reads: Lines = []
    for i in range(100):
        for dc, value in (("eu", "eu-1"), ("us", "us-1" if i < 60 else "eu-1")):
            if dc == "eu" or i < 90:
                reads.append(
                    (
                        f"history/w{dc}",
                        {"ms": i, "type": "ok", "f": "get", "value": {"key": f"shared-{i}", "value": value}},
                    )
                )
    return run_of("local-quorum-divergence", reads, 20_000)


@cache
def old_configuration() -> RunView:
    """Incident 11: kv1 is down, and kv5, which is out of date, has served version 1 to its clients."""
    members = [f"kv{i}" for i in range(1, 6)]
    lines = [*started(members[::-1]), ("supervisor", {"ms": 5_000, "event": "exited", "process": "kv1", "status": -9})]
    for name in members:
        role, term, applied = (
            ("leader", 4, 19) if name == "kv1" else ("follower", 4, 18) if name == "kv5" else ("follower", 5, 20)
        )
        state = {"event": "raft.state", "process": name, "role": role, "term": term, "applied": applied}
        lines.append((f"trace/{name}", {"ms": 4_900 if name == "kv1" else 8_900, **state}))
    gets = [("kv5", 1)] * 3 + [("kv2", 2)] * 2
    run = run_of("stale-config-read", lines, 9_000)
    told = tuple(
        _timed("history/", {"ms": 7_000 + i, "type": "ok", "value": {"asks": asks, "version": version}})
        for i, (asks, version) in enumerate(gets)
    )
    return apply_updates(run, [RecordLines("history/fleet.jsonl", 1, told)])


@cache
def profiles(seen: int = 30) -> RunView:
    """Incident 21: 50 profiles get concurrent updates under 2 s of clock skew; `seen` of them have been read."""
    users = [f"user-{i:02d}" for i in range(50)]
    lines: Lines = []
    for i, user in enumerate(users):
        for region, field, ahead_s in (("europe", "email", 0.0), ("america", "phone", 2.0)):
            value = {"user": user, "round": 1, "field": field, "ahead_s": ahead_s}
            lines.append((f"history/{region}", {"ms": 2_000 + i, "type": "ok", "f": "set", "value": value}))
    looks = [{"user": user, "round": 1, "email": "nothing", "phone": "us-1"} for user in users[:seen]]
    lines += [
        ("history/europe", {"ms": 7_000 + i, "type": "ok", "f": "see", "value": look}) for i, look in enumerate(looks)
    ]
    return run_of("lww-lost-update", lines, 7_500, [{"user": user} for user in users])


@cache
def three_texts(
    alice: str = "GOOD MORNING the nistopped ght train ", others: str = "GOOD MORNING the night train stopped "
) -> RunView:
    """Incident 23: alice's text has diverged from bob's and the server's."""
    names = ["alice", "bob", "docs"]
    shown = {"alice": (alice, 4), "bob": (others, 0), "docs": (others, None)}
    lines = started(names)
    for name, (text, pending) in shown.items():
        record = {"ms": 9_000, "event": "text.shown", "process": name, "text": text, "revision": 11}
        lines.append((f"trace/{name}", record if pending is None else {**record, "pending": pending}))
    return run_of("ot-divergence", lines, 9_500)


@cache
def oversold(now_ms: int = 10_000) -> RunView:
    """Incident 22: Europe sells 20 units and America 15; the shops synchronize at 9 s."""
    sold = started(["europe", "america", "warehouse", "customers"])
    cut = {
        "ms": 1_500,
        "step": 0,
        "phase": "landed",
        "do": "cut",
        "target": "europe kv1 | america kv2",
        "on": "time",
        "who": ["x1"],
    }
    sold.append(("faults", cut))
    stock = {"europe": 20, "america": 20}
    for ms in range(0, 10_000, 200):
        for shop, orders in (("europe", 20), ("america", 15)):
            number = (ms - 3_000) * orders // 4_000
            if 3_000 <= ms < 7_000 and 20 - number <= stock[shop]:
                stock[shop] -= 1
                sold.append(
                    (
                        "history/customers",
                        {"ms": ms, "type": "ok", "f": "buy", "value": {"shop": shop, "time": "first"}},
                    )
                )
            shown = -15 if ms >= 9_000 else stock[shop]
            sold.append(
                ("history/customers", {"ms": ms, "type": "ok", "f": "look", "value": {"shop": shop, "stock": shown}})
            )
    sold += [
        ("ledger/warehouse", {"ms": 9_000 + i, "kind": "missing", "shop": "america", "order": f"{i}"})
        for i in range(15)
    ]
    return run_of(
        "pn-counter-oversell",
        [(file, line) for file, line in sold if line["ms"] <= now_ms],
        now_ms,
        [{"shop": "europe"}],
    )


@cache
def storm(right: int = 17) -> RunView:
    """Incident 24: 4 s after the last move, `right` nodes have a correct map, one nearly does, and one is down."""
    names = [f"n{i}" for i in range(1, 51)]
    lines = started([*names, "rollout", "c1", "c2", "c3", "c4"])
    lines.append(("supervisor", {"ms": 13_900, "event": "exited", "process": "n50", "status": -9}))
    for i, name in enumerate(names):
        knows = 50 if i < right else 47 if i == right else 20 + i % 20
        lines.append(("ledger/rollout", {"ms": 13_800, "kind": "map", "look": 55, "node": name, "knows": knows}))
    lines.append(
        (
            "ledger/rollout",
            {"ms": 13_801, "kind": "looked", "look": 55, "right": right, "rolling": False, "since_s": 4.1},
        )
    )
    for ms, percent in ((2_000, 0), (4_000, 12), (6_000, 41), (9_000, 63), (12_000, 38), (13_500, 21)):
        lines.append(("trace/c1", {"ms": ms, "event": "redirects", "process": "c1", "percent": percent, "asked": 12}))
    return run_of("gossip-storm", lines, 14_000)


DRAWN = {
    "a storm": view_of("gossip-storm", storm()),
    "without a seed": view_of("seed-bootstrap", seedless()),
    **{f"removed alive, at {ms} ms": view_of("gc-false-positive", removed(ms)) for ms in (4_000, 6_300, 6_700, 20_000)},
    "older carts": view_of("one-quorum-stale", carts()),
    "an old configuration": view_of("stale-config-read", old_configuration()),
    "profiles": view_of("lww-lost-update", profiles()),
    "oversold": view_of("pn-counter-oversell", oversold()),
    "oceans apart": view_of("local-quorum-divergence", oceans_apart()),
    "three texts": view_of("ot-divergence", three_texts()),
}
