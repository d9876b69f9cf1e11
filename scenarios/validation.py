"""Finds all errors in an incident's spec and modules, for `faultline validate`.

Validation imports the modules and generates one workload, so it runs the incident's code. It starts no process.
"""

import random
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path

import msgspec

from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from scenarios.catalog import builtin_slug, load_incident, read_spec_text, reserved_slug_error
from scenarios.packs.code import PackCodeError, PackOracle, PackWorkload, check_process_module, is_builtin_module
from scenarios.packs.discovery import SPEC_FILE
from scenarios.packs.importer import module_file
from scenarios.packs.locations import display_path
from scenarios.spec.messages import format_choices
from scenarios.spec.model import IncidentSpec
from scenarios.spec.parser import Problem, SpecCheck, check_spec
from scenarios.spec.picture import VERDICT_PREFIX
from scenarios.spec.positions import line_by_key
from scenarios.spec.served import MISSING_SERVED, lacks_served

_QUOTED_TEXT = re.compile(r"""["']([^"'\n]+)(?=["'])""")


class Validation(msgspec.Struct, frozen=True):
    """The result for one incident. `slug` is "" if the spec gives none."""

    path: str
    slug: str
    has_drill: bool
    errors: tuple[Problem, ...]


def validate_incidents(directories: Iterable[Path]) -> list[Validation]:
    """Validate several incidents, and check that their slugs differ."""
    results: list[Validation] = []
    for directory in directories:
        results.append(validate_incident(directory, {result.slug: result.path for result in results if result.slug}))
    return results


def validate_incident(directory: Path, paths_by_slug: Mapping[str, str]) -> Validation:
    """Validate the incident in `directory`.

    `paths_by_slug` maps the slug of each other incident to its directory. It is an error if this incident has one of
    those slugs.
    """
    file = display_path(directory / SPEC_FILE)
    try:
        text = read_spec_text(directory / SPEC_FILE)
    except UsageError as error:
        return Validation(display_path(directory), "", False, (_parse_problem(file, str(error)),))
    checked = check_spec(text, file)
    spec = checked.spec
    if spec is not None:  # otherwise the text may exceed the limits of the TOML parser
        checked = msgspec.structs.replace(checked, line_numbers=line_by_key(text))
    problems = [*checked.problems, *_rule_name_problems(directory, checked)]
    if spec is not None and lacks_served(spec):
        problems.append(checked.locate(MISSING_SERVED))
    if spec is not None and spec.slug in paths_by_slug:
        problems.append(checked.locate(f"scenario.slug: {spec.slug!r} is already used by {paths_by_slug[spec.slug]}"))
    if (builtin := builtin_slug(directory)) is None:
        problems = sorted([*problems, *_pack_spec_problems(directory, checked)], key=lambda problem: problem.line)
        problems += _code_problems(directory, checked)
    elif not problems:
        load_incident(builtin)
    slug, has_drill = (spec.slug, spec.has_drill) if spec is not None else ("", False)
    return Validation(display_path(directory), slug, has_drill, tuple(dict.fromkeys(problems)))


def _parse_problem(file: str, error: str) -> Problem:
    """Split an error of the form `FILE[:LINE]: MESSAGE`."""
    location, _, message = error.partition(f"{SPEC_FILE}:")[2].partition(" ")
    line = location.removesuffix(":")
    return Problem(file, int(line) if line.isdigit() else 0, "", message or error)


def _rule_name_problems(directory: Path, spec_check: SpecCheck) -> Iterator[Problem]:
    """Yield an error for each unknown name in `timing_rules`, or in a picture's `verdict:RULE`.

    An oracle does not declare its rules, and a run reveals only the violated ones, so this searches the source code.
    """
    spec = spec_check.spec
    if spec is None:
        return
    named = [("verdict.timing_rules", rule) for rule in spec.verdict.timing_rules]
    for i, step in enumerate(spec.view.picture.step if spec.view.picture else ()):
        if step.source.startswith(VERDICT_PREFIX):
            named.append((f"view.picture.step[{i}].source", step.source.removeprefix(VERDICT_PREFIX)))
    known = set(spec.view.rules)
    for file in filter(Path.is_file, directory.glob("*.py")):
        with suppress(OSError):  # if the incident needs this module, its import reports the error
            known.update(_QUOTED_TEXT.findall(file.read_text(encoding="utf-8", errors="replace")))
    for key, rule in named:
        if rule not in known:
            yield spec_check.locate(
                f"{key}: no module of the incident names {rule!r}{did_you_mean(rule, sorted(known))}; "
                "if the oracle computes or imports this name, give it a label in [view.rules]"
            )


def _pack_spec_problems(directory: Path, spec_check: SpecCheck) -> Iterator[Problem]:
    """Yield the errors that only a pack can have: a reserved slug, and missing modules."""
    if spec_check.spec is None:
        return
    if error := reserved_slug_error(spec_check.spec.slug):
        yield spec_check.locate(f"scenario.slug: {error}")
    modules = [file.stem for file in directory.glob("*.py") if file.stem not in ("oracle", "workload", "play")]
    reported = {problem.key for problem in spec_check.problems}
    for i, proc in enumerate(spec_check.spec.processes):
        if module_file(directory, proc.module) is None and not is_builtin_module(proc.module):
            problem = spec_check.locate(
                f"process[{i}].module: unknown module {proc.module!r}{format_choices(proc.module, modules)}"
            )
            if problem.key not in reported:
                yield problem


def _code_problems(directory: Path, spec_check: SpecCheck) -> Iterator[Problem]:
    """Import the incident's process modules, workload and oracle, and yield an error for each one that fails."""
    spec = spec_check.spec
    modules = dict.fromkeys(proc.module for proc in spec.processes) if spec is not None else {}
    checks: list[Callable[[], object]] = [
        *(partial(check_process_module, directory, name) for name in modules if module_file(directory, name)),
        partial(_check_workload, directory, spec, check_cases=not spec_check.problems),
        partial(PackOracle, directory),
    ]
    for check in checks:
        try:
            check()
        except PackCodeError as error:
            yield Problem(display_path(error.file), error.line, "", error.reason)


def _check_workload(directory: Path, spec: IncidentSpec | None, *, check_cases: bool) -> None:
    PackWorkload(directory, spec, check_cases=check_cases).workload(random.Random(1))
