"""Follows every key that the narrator, the status row and the footer offer, in generated states of a supervisor."""

import asyncio
import random
import re
from contextlib import asynccontextmanager

import pytest
from msgspec.structs import replace

from cluster.clock.monotonic import now_us
from cluster.core.raft.membership import Membership
from cluster.core.types import MS
from cluster.telemetry import events as e
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from tests.cluster.lab.supervisor.fakes import fake_lab
from tests.tui import sample_views as views
from tests.tui.builders import MODES
from tests.tui.modes.lab.test_controller import Bench
from tests.tui.row_text import lines
from tests.tui.sample_raft_gossip import state
from tui.modes.lab.panes import narrator, plain_text
from tui.modes.lab.panes.detector import description
from tui.modes.lab.panes.status import status_rows
from tui.shell.painting.footer import key_rows

pytestmark = pytest.mark.exhaustive

WIDTH = 300  # wide enough for every key
COMMANDS = (
    *("crash {a}", "crash {a},{b}", "pause {a}", "pause {a},{b}", "resume all", "restart all", "heal", "undo"),
    *("isolate {a}", "partition {a} > {b}", "slow {a} 50ms", "disk {a} hang", "tune detector timeout"),
    *("workload on", "workload off", "freeze", "pace 1/10"),
)
ACCIDENTS = ("exit", "suspected pause", "overload")
# Keys that do not concern the lab.
LOCAL_KEYS = {"q", "?", "y", "W", "m", "M"}


def report_states(lab):
    """Report what real nodes and clients would: a leader among the running nodes, and the workload's rate."""
    view = lab.event_hub.view
    running = [name for name, node in view.nodes.items() if node.process == "up"]
    for name in running:
        role = "leader" if name == running[0] else "follower"
        lab.event_hub.emit(replace(state(name, now_us(), 1), role=role, epoch=view.nodes[name].epoch))
    lab.event_hub.emit(lab.lab.checkers.stats.build_event(now_us()))


def disturb(lab, step, node):
    if step == "exit" and lab.process(node) == "up":
        lab.dies(node, 1)
    elif step == "suspected pause" and len(lab.event_hub.view.nodes) > 1 and lab.ask(f"pause {node}").ok:
        lab.kernel()
        observer = "n2" if node == "n1" else "n1"
        lab.event_hub.emit(e.SuspicionChanged(observer, now_us(), node, True, 80, "akka", 400 * MS))
        lab.ask(f"resume {node}")
        lab.kernel()
        lab.event_hub.emit(e.SuspicionChanged(observer, now_us(), node, False, 0, "akka", 900 * MS))
    elif step == "overload":
        lab.event_hub.emit(e.SupervisorTick(now_us(), 0, 3_000 * MS))
        lab.event_hub.emit(e.RoleReported(node, now_us(), "candidate", 9, None, ""))
    elif step not in ACCIDENTS:
        lab.ask(step, "me")
    lab.kernel()
    report_states(lab)


@asynccontextmanager
async def generated_state(path, seed):
    """Yield a lab after a few random steps, and a keyboard with a random selection. Both depend only on the seed."""
    rng = random.Random(seed)
    async with fake_lab(path, rng.choice((1, 2, 3, 5, 5, 7))) as lab:
        lab.lab.nodes.send_command = lambda *_: True
        lab.order("workload on")
        report_states(lab)
        nodes = list(lab.event_hub.view.nodes)
        for step in rng.choices((*COMMANDS, *ACCIDENTS, *ACCIDENTS), k=rng.randrange(1, 4)):
            a, b = rng.sample(nodes * 2, 2)
            disturb(lab, step.format(a=a, b=b), a)
        yield (
            lab,
            Bench(
                lab.event_hub.view,
                screen=rng.choice(("live", "live", "raft", "gossip", "detector", "faults")),
                selected_node=rng.choice(nodes),
                marked_nodes=tuple(rng.sample(nodes, min(len(nodes), rng.choice((0, 0, 2))))),
                armed=rng.random() < 0.85,
            ),
        )


def hinted_keys(bench):
    """Return the keys that the text on the screen names."""
    view, ui = bench.store.view, bench.store.ui
    pane = description if ui.screen == "detector" else narrator
    hints = "".join(lines(pane.rows(view, ui, WIDTH, 2))).partition(" Press")[2]
    status = "".join(lines(status_rows(view, ui, WIDTH)))
    return re.findall(r"(?:^|,) (\S) (?:to|for) ", hints) + re.findall(r"\((\w) to ", status)


def footer_keys(bench):
    return [text for text, style in key_rows(MODES, bench.store.ui, WIDTH)[0] if style == "key"]


async def follow(lab, bench, key):
    """Press a key, accept its prompt or confirmation, and return the commands that it sent, with their results."""
    dashboard = bench.press({"-": "minus", ":": "colon", "/": "slash"}.get(key, key))
    if bench.store.ui.prompt is not None and bench.store.ui.prompt.kind in ("pause", "partition"):
        bench.press("enter")
    assert dashboard.said == [], key
    commands = dashboard.sent + [text for text, _, _ in dashboard.confirmed]
    lab.told.clear()
    for command in commands:
        lab.executor.execute("me", 0, command)
    await asyncio.sleep(0)  # lets a leadership transfer start
    return commands, lab.all_of(e.CommandDone)


async def test_no_offered_key_is_rejected(tmp_path):
    for seed in range(25):
        async with generated_state(tmp_path, seed) as (_, bench):
            hinted = hinted_keys(bench)
            offered = {*hinted, *footer_keys(bench)} - LOCAL_KEYS
            promised = {
                hint.action.key_label: hint.command for hint in narrator.current_hints(bench.store.view, bench.store.ui)
            }
        for key in sorted(offered):
            async with generated_state(tmp_path, seed) as (lab, bench):
                commands, results = await follow(lab, bench, key)
            assert all(done.ok for done in results), (seed, key, results)
            if key in hinted and not key.isdigit():
                assert [done.outcome for done in results] == [CommandOutcome.DONE], (seed, key, results)
                assert commands == [promised.get(key, commands[0])], (seed, key)


async def test_typed_hints_work_as_printed_and_the_states_cover_every_key(tmp_path):
    keys = set()
    for seed in range(120):
        async with generated_state(tmp_path, seed) as (lab, bench):
            keys.update(hinted_keys(bench))
            status = " ".join(plain_text.describe_status(bench.store.view))
        for command in {*re.findall(r"(?:Type|, or) '([^']+)'", status)} - {"why", "phi", "faults"}:
            async with generated_state(tmp_path, seed) as (lab, _):
                assert lab.ask(command).outcome is CommandOutcome.DONE, (seed, command)
    assert keys >= set("rHfwA-27")


@pytest.mark.parametrize(
    ("selected", "marked", "hint", "command"),
    [
        ("n2", (), "n4 and n5", "restart n4,n5"),
        ("n5", (), "n5", "restart n5"),
        ("n5", ("n1", "n4"), "n4", "restart n4"),
    ],
)
def test_restart_key_prefers_the_targets_that_are_down(selected, marked, hint, command):
    bench = Bench(views.build(views.ClusterSpec(dead=("n4", "n5"))), selected_node=selected, marked_nodes=marked)
    assert lines(narrator.rows(bench.store.view, bench.store.ui, WIDTH, 2))[0].endswith(f"Press r to restart {hint}.")
    assert bench.press("r").sent == [command]


@pytest.mark.parametrize("situation", [name for name in views.ALL if name != "empty"])
def test_stopped_workload_is_visible_in_every_situation(situation):
    view = replace(views.ALL[situation](), ops=e.OpsCounted(views.NOW, 9, 9, 0, 0, 0, 0, 0))
    ui = Bench(view, is_new_user=True).store.ui
    assert "clients stopped (w to start)" in lines(status_rows(view, ui, 80))[0]
    assert "w to start the clients" in " ".join(lines(narrator.rows(view, replace(ui, presenting=True), 200, 4)))
    assert "Healthy" not in narrator.current_sentence(view)[0]
    assert "Type 'workload on'" in " ".join(plain_text.describe_status(view))


@pytest.mark.parametrize(
    ("voters", "is_committed", "is_offered"), [(4, True, True), (4, False, False), (5, True, False)]
)
async def test_forget_is_suggested_exactly_when_it_is_accepted(tmp_path, voters, is_committed, is_offered):
    async with fake_lab(tmp_path, 5) as lab:
        disturb(lab, "crash n5", "n5")
        membership = Membership(tuple(lab.event_hub.view.nodes)[:voters])
        lab.event_hub.emit(e.MembershipReported("n1", now_us(), 9, 1, membership, is_committed))
        assert ("'forget n5'" in narrator.current_sentence(lab.event_hub.view)[0]) == is_offered
        assert lab.ask("forget n5").ok == is_offered
