"""Code written against the Python names of a release still works."""

import asyncio
import importlib
import random
import runpy
import subprocess
import sys
import tempfile
from pathlib import Path
from pkgutil import resolve_name, walk_packages

import msgspec
import pytest

from cluster.commands import Roster, parse
from cluster.compat import index, table
from cluster.compat.__main__ import render_index
from cluster.compat.patches import OldMember
from cluster.compat.resolver import find_old_name
from cluster.core.errors import UsageError
from cluster.core.policy import RaftPolicy
from cluster.core.raft.in_flight import Handover
from cluster.core.raft.machine import Raft
from cluster.core.raft.ready import Change, Persisted, Propose, Tick
from cluster.runtime import native
from scenarios.card import view
from tests.architecture.source import CHECKOUT, sources
from tests.released.samples import RELEASES, SECOND, copied
from tests.released.signatures import find_problem, read_names
from tests.released.test_exported_names import find_subclasses

RELEASES_WITH_NAME_LISTS = [release for release in RELEASES if (release / "api.txt").exists()]


@pytest.mark.exhaustive
@pytest.mark.skipif(native.STATE == native.USED, reason="compiled classes have no signatures")
@pytest.mark.parametrize("release", RELEASES_WITH_NAME_LISTS, ids=lambda release: release.name)
def test_released_names_accept_released_calls(release):
    names = read_names(release)
    assert len(names) > 100
    assert {name: problem for name, parameters in names.items() if (problem := find_problem(name, parameters))} == {}


@pytest.mark.parametrize(
    ("line", "problem"),
    [
        ("scenarios.kit.never:main process", "No module named"),
        ("scenarios.kit.bus:never", "has no attribute"),
        ("scenarios.kit.process:Process.never", "has no attribute"),
        ("scenarios.kit.fence:admit db resource fencing_token", "no parameter fencing_token"),
        ("scenarios.kit.fence:admit resource db token", "positional parameters"),
        ("scenarios.kit.bus:open_bus process kind qos acks_itself", "positional parameters"),
        ("scenarios.kit.fence:admit db resource", "new required parameter token"),
    ],
)
def test_planted_break_is_found(line, problem):
    name, *parameters = line.split()
    assert problem in find_problem(name, parameters)


@pytest.mark.exhaustive
def test_module_paths_from_before_the_large_move_are_importable():
    """`module_paths.txt` lists the modules of 0.10.0 whose path has changed since. A new process has none cached."""
    paths = (CHECKOUT / "tests/released/module_paths.txt").read_text().split()
    assert len(paths) > 700
    code = "\n".join(f"import {path}; {path}.__file__" for path in paths)
    done = subprocess.run([sys.executable, "-"], input=code, cwd=CHECKOUT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


@pytest.mark.exhaustive
def test_moved_program_runs_as_under_its_current_path():
    old, new = (
        subprocess.run([sys.executable, "-m", path], cwd=CHECKOUT, capture_output=True, text=True, check=False)
        for path in ("cluster.node", "cluster.lab.node")
    )
    assert "usage" in new.stderr
    assert (old.returncode, old.stderr) == (new.returncode, new.stderr)


# ---- the table ------------------------------------------------------------------------------------------------------


@pytest.mark.preflight
def test_every_entry_resolves():
    for name in (*table.MODULES, *table.NAMES, *table.MEMBERS, *table.CALLS):
        resolve_name(name)
    for key, target in table.MEMBERS.items():
        if ":" in target:
            resolve_name(target)
        elif isinstance(resolve_name(key), OldMember):  # the class has no such member, so its instances must
            assert find_problem(key, []) is None, key


@pytest.mark.exhaustive
def test_no_current_subclass_reuses_an_old_member_name():
    """Such a member would be taken for an override of the renamed one."""
    for package in map(importlib.import_module, ("cluster", "scenarios", "tui")):
        for module in walk_packages(package.__path__, f"{package.__name__}."):
            if not {"__main__", "examples", "baselines"} & set(module.name.split(".")):
                importlib.import_module(module.name)
    for module, members in index.MEMBERS.items():
        for path in members:
            class_name, _, old_name = path.partition(".")
            subclasses = find_subclasses(resolve_name(f"{module}:{class_name}"))
            assert [
                kind for kind in subclasses if old_name in vars(kind) and not kind.__module__.startswith("tests.")
            ] == [], path


@pytest.mark.exhaustive
def test_no_old_path_is_taken_by_a_current_module():
    """Only source files count: `git pull` leaves a moved package's folder behind if it has a `__pycache__`."""
    stems = [path.replace(".", "/") for path in table.MODULES]
    assert [source.path for stem in stems for source in sources(f"{stem}.py", f"{stem}/")] == []


def test_no_old_name_is_taken_by_a_different_object():
    for key in table.NAMES:
        path, _, name = key.partition(":")
        module = importlib.import_module(path)
        assert vars(module).get(name, None) in (None, find_old_name(module, name)), key


@pytest.mark.preflight
def test_index_is_up_to_date():
    assert Path(index.__file__).read_text() == render_index(), "run: python -m cluster.compat"


# ---- behaviour of old calls; the expected values are those of dcd1897 -----------------------------------------------


def test_moved_module_shares_its_objects_with_the_current_one():
    import scenarios.kit.locks
    from scenarios.incidents.election.stale_lock_holder import locks as current
    from scenarios.kit import locks
    from scenarios.kit.locks import open_lock

    assert scenarios.kit.locks.open_lock is locks.open_lock is open_lock is current.open_lock


@pytest.mark.parametrize(
    "name",
    [
        *(f"scenarios.card.view:{name}" for name in ("Column", "Curve", "Source", "Stage", "View", "Window")),
        *(f"cluster.check.judge:{name}" for name in ("Judgement", "KeyViolation")),
        *(f"scenarios.records:{name}" for name in ("Asked", "Evidence", "Judgement", "Params")),
        "scenarios.model:Metamorphic",
    ],
)
def test_released_struct_keeps_its_field_names(name):
    """An adapter would not do: `replace` and the constructors of subclasses accept only the real field names."""
    released_fields = [field for field in read_names(SECOND)[name] if field != "*"]
    assert released_fields
    assert set(released_fields) <= set(resolve_name(name).__struct_fields__)


@pytest.mark.exhaustive
@pytest.mark.parametrize("release", RELEASES_WITH_NAME_LISTS, ids=lambda release: release.name)
def test_star_import_includes_released_names(release, tmp_path):
    names = [name.split(":") for name in read_names(release) if name.startswith(("scenarios.", "cluster."))]
    for module in {module for module, _ in names}:
        (tmp_path / "user.py").write_text(f"from {module} import *")
        imported = runpy.run_path(str(tmp_path / "user.py"))
        missing = {name for each, name in names if each == module and "." not in name} - imported.keys()
        assert missing == set(), module


def test_records_calls_override_of_old_method(tmp_path):
    from scenarios.records import Line, Records

    class Fake(Records):
        def supervisor(self):
            return [Line("s:1", {"process": "w", "event": "started", "mono_ns": 5})]

    assert Fake(tmp_path).start_times_ns("w") == [5]


def test_effects_are_read_under_their_old_names(tmp_path):
    from scenarios.drill.effects import known

    copied(SECOND / "effects-1.json", tmp_path / "double-refund.json")
    found = known(tmp_path, "double-refund")
    assert (found.here, len(found.alone), found.untouched.settings, found.untouched.cures) == (True, 6, (), False)
    assert found.cure == ("idempotency=on", "key=saga+step+kind", "store=same_txn")


def test_results_of_raft_step_keep_their_members():
    raft = Raft("n1", ("n1", "n2"), RaftPolicy(pre_vote=False), random.Random(1))
    assert raft.step(Propose((b"x",)), 0).refused != ""
    ready = raft.step(Tick(), 10_000_000)
    assert (ready.snapshot, ready.persist.hard.term, ready.persist.installed) == (None, 1, False)
    assert ready.events[0].why == ready.events[0].cause_text
    assert (raft.config.everyone, raft.config.joint, raft.config.votes("n2")) == (("n1", "n2"), False, True)


def test_command_functions():
    from cluster.commands import canonical, pairs_of, resolved, targets_of, verb_of

    roster = Roster(nodes=("n1", "n2", "n3"), voters=("n1", "n2", "n3"), leader="n2")
    command = resolved(command=parse("cut leader > rest for 2s"), roster=roster)
    assert canonical(command) == "cut n2 > n1,n3 for 2s"
    assert verb_of(command) == "cut"
    assert targets_of(command, roster) == ("n2", "n1", "n3")
    assert pairs_of(command, roster) == (("n2", "n1"), ("n2", "n3"))


def test_verb_is_declared_without_a_parser():
    from cluster.commands import Verb

    verb = Verb(verb="flap", usage="flap T", help="Toggle a link.", group="network", example="flap n1")
    assert verb.usage == "flap T"
    with pytest.raises(UsageError):
        verb.read(None)


def test_old_module_does_not_hide_function_of_the_same_name():
    from cluster.commands.canonical import canonical as from_module

    # isort: split
    from cluster.commands import canonical

    assert canonical is from_module
    assert canonical(parse("undo")) == "undo"


@pytest.mark.parametrize(
    ("initial", "read", "state", "place"), [(None, 1, "ok", 1 << 62), (None, 2, "violated", 4), ("7", 1, "ok", 1 << 62)]
)
def test_incremental_register_checker(initial, read, state, place):
    from cluster.check.formats.entry import Entry
    from cluster.check.judge import Quick
    from cluster.check.operations import gathered

    first = ("write", 1) if initial is None else ("cas", (7, 1))
    events = [("invoke", *first), ("ok", *first), ("invoke", "read", None), ("ok", "read", read)]
    entries = [
        Entry(line=line, kind=kind, process="0", f=f, value=value) for line, (kind, f, value) in enumerate(events, 1)
    ]
    (operations,) = gathered(entries).by_key.values()
    at_once = Quick(operations, state=initial)
    assert at_once.state == ""
    at_once.hear_all()
    stepwise = Quick(operations, initial)
    while not stepwise.state:
        stepwise.hear(steps=1)
    assert (at_once.state, at_once.place) == (stepwise.state, stepwise.place) == (state, place)


def test_raft_reports_transfer_and_rejected_change():
    raft = Raft("n1", ("n1",), RaftPolicy(), random.Random(1))
    assert raft.against(Change(add=("n2",))) != ""
    assert raft.transfer_target is None
    inputs = [Tick()]
    for now in range(0, 2_000_000, 50_000):
        ready = raft.step(inputs.pop() if inputs else Tick(), now)
        if ready.persist is not None:
            inputs.append(Persisted(ready.persist.token))
    assert raft.against(change=Change(add=("n2",))) == ""
    raft.state.transfer = Handover("n2", 3_000_000)
    assert raft.transfer_target == "n2"
    assert raft.against(Change(add=("n3",))) != ""


async def test_caller_keeps_its_insist_method():
    from scenarios.kit.calls import Caller, serve

    async def double(args):
        return 200, {"result": 2 * args["number"]}

    with tempfile.TemporaryDirectory(prefix="fl-", dir="/tmp") as folder:
        async with asyncio.TaskGroup() as tasks:
            others = asyncio.all_tasks()
            await serve(f"{folder}/socket", {"double": double}, tasks)
            caller = await Caller.connect(f"{folder}/socket")
            answer = await caller.insist("double", number=21)
            caller.close()
            for task in asyncio.all_tasks() - others:
                task.cancel()
    assert answer.body == {"result": 42}


def test_view_classes_keep_their_positional_order():
    from scenarios.viewing import Column, View, meant, shown, takes_back, tells

    column = Column(
        "charges",
        "ledger/payd:charged",
        "sum cents",
        {"caller": "w1"},
        "order",
        ("ledger/payd:refunded",),
        "> 1",
        "== 1",
    )
    assert (column.show, column.where, column.row, column.bad, column.good) == (
        "sum cents",
        {"caller": "w1"},
        "order",
        "> 1",
        "== 1",
    )
    assert type(column) is view.Column
    assert isinstance(column, Column)
    orders = View("orders", "order", "id", (column,), counter=(column,))
    assert orders.column == orders.counter == (column,)
    assert msgspec.convert(msgspec.to_builtins(orders), View) == orders
    assert shown(column) == ("sum", "cents")
    assert (tells(column, "ledger/payd.jsonl"), tells(column, "ledger/bank.jsonl")) == (True, False)
    assert (takes_back(column, "refunded"), takes_back(column, "charged")) == (True, False)
    assert (meant(column, {"caller": "w1"}), meant(column, {"caller": "w2"})) == (True, False)


def test_redis_duty_uses_the_released_lock_name():
    from scenarios.election.split_brain_scheduler import redis_duty
    from scenarios.kit.redis_duty import RedisDuty

    assert vars(RedisDuty([], "run:", replicated=False)) == vars(
        redis_duty.RedisDuty([], "run:", "duty", replicated=False)
    )
