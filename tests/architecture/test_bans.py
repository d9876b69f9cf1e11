"""The checkout uses no banned construct, and each check detects a planted violation."""

import textwrap

import pytest

from tests.architecture import bans
from tests.architecture.source import PRODUCT, Rule, Source, apply_exemptions, gc_paused, report, sources

pytestmark = [pytest.mark.exhaustive, pytest.mark.preflight]

EVERYWHERE = (*PRODUCT, "requirements/", "tests/")

# (check, where it applies, the rule whose comments can excuse a finding)
RULES = [
    pytest.param(bans.impure_builtins, bans.PURE, None, id="builtins"),
    pytest.param(bans.impure_imports, bans.PURE, None, id="imports"),
    pytest.param(bans.hash_values, bans.DETERMINISTIC, None, id="hash-values"),
    pytest.param(bans.set_order, bans.DETERMINISTIC, None, id="set-order"),
    pytest.param(bans.swallowed_errors, EVERYWHERE, None, id="swallowed-errors"),
    pytest.param(bans.unsafe_execution, EVERYWHERE, Rule.EXECUTION, id="pickle-and-eval"),
    pytest.param(bans.incomplete_decode_handlers, PRODUCT, None, id="undecodable-bytes"),
    pytest.param(bans.loose_tasks, PRODUCT, Rule.LOOSE_TASK, id="loose-tasks"),
    pytest.param(bans.sleeps, ("tests/",), Rule.SLEEP, id="sleeping-tests"),
    pytest.param(bans.missing_docstring, PRODUCT, None, id="module-docstrings"),
]


@pytest.mark.parametrize(("check", "where", "rule"), RULES)
def test_checkout_has_no_violation(check: bans.Check, where: tuple[str, ...], rule: Rule | None) -> None:
    with gc_paused():
        findings = [finding for source in sources(*where) for finding in check(source)]
    if rule is not None:
        findings = apply_exemptions(rule, findings, sources())
    assert not findings, report(findings)


PLANTED = [
    (bans.impure_builtins, "def step(path): return open(path)"),
    (bans.impure_builtins, "print('x')"),
    (bans.impure_builtins, "steps = list(map(input, []))"),
    (bans.hash_values, "def pick(nodes): return hash(nodes)"),
    (bans.hash_values, "ordered = sorted([], key=id)"),
    (bans.impure_imports, "import time"),
    (bans.impure_imports, "import os.path"),
    (bans.impure_imports, "def roll():\n    from random import random\n    return random()"),
    (bans.set_order, "for node in {'n1', 'n2'}: pass"),
    (bans.set_order, "for node in set(nodes): pass"),
    (bans.set_order, "x = [n for n in frozenset(nodes)]"),
    (bans.set_order, "def f(voters: frozenset[str]) -> list[str]: return [v for v in voters]"),
    (bans.set_order, "class S:\n    voters: set[str]\ndef f(s): return tuple(s.voters)"),
    (bans.set_order, "def f(a: set[str], b): return list(a - b)"),
    (bans.set_order, "def f(a: set[str]): return ','.join(a)"),
    (bans.set_order, "def f(a: set[str]): return {n: 0 for n in a}"),
    (bans.set_order, "def f(a: set[str]): return next(iter(a))"),
    (bans.swallowed_errors, "try: f()\nexcept: g()"),
    (bans.swallowed_errors, "try: f()\nexcept Exception: pass"),
    (bans.swallowed_errors, "for x in y:\n    try: f()\n    except (ValueError, BaseException): continue"),
    (bans.incomplete_decode_handlers, "try: f()\nexcept msgspec.DecodeError: g()"),
    (bans.incomplete_decode_handlers, "try: f()\nexcept (msgspec.DecodeError, RecursionError): g()"),
    (bans.unsafe_execution, "import pickle"),
    (bans.unsafe_execution, "from marshal import loads"),
    (bans.unsafe_execution, "x = eval('1')"),
    (bans.loose_tasks, "asyncio.create_task(f())"),
    (bans.loose_tasks, "asyncio.get_running_loop().create_task(f())"),
    (bans.loose_tasks, "self._loop.create_task(f())"),
    (bans.loose_tasks, "asyncio.ensure_future(f())"),
    (bans.sleeps, "time.sleep(0.1)"),
    (bans.sleeps, "async def t(): await asyncio.sleep(1)"),
    (bans.sleeps, "async def t(pilot): await pilot.pause(0.5)"),
    (bans.missing_docstring, "import os"),
]

ALLOWED = [
    (bans.impure_builtins, "def f(reader): return reader.open()"),
    (bans.hash_values, "def f(id): return id\nclass Fault:\n    id: str"),
    (bans.set_order, "for node in sorted({'n1', 'n2'}): pass"),
    (
        bans.set_order,
        "def f(a: set[str]): return any(n for n in a), {n for n in a}, sum(1 for n in a), len(a), 'x' in a",
    ),
    (bans.set_order, "def f(a: set[str]): return sorted(n for n in a)"),
    (bans.set_order, "def f(a: set[str]): return next(iter(a)) if len(a) == 1 else None"),
    (bans.swallowed_errors, "try: f()\nexcept ConnectionError: pass"),
    (bans.swallowed_errors, "try: f()\nexcept Exception as error: report(error)"),
    (bans.loose_tasks, "async def f():\n    async with asyncio.TaskGroup() as tasks: tasks.create_task(g())"),
    (bans.sleeps, "async def t(pilot):\n    await asyncio.sleep(0)\n    await pilot.pause()"),
    (bans.missing_docstring, ""),
]


@pytest.mark.parametrize(("check", "text"), PLANTED)
def test_planted_violation_is_found(check: bans.Check, text: str) -> None:
    assert len(check(Source.of("planted.py", textwrap.dedent(text)))) == 1


@pytest.mark.parametrize(("check", "text"), ALLOWED)
def test_allowed_code_is_not_reported(check: bans.Check, text: str) -> None:
    assert check(Source.of("planted.py", textwrap.dedent(text))) == []
