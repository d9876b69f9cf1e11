"""`faultline validate DIR`: report all errors in an incident's spec and modules, or prove a server drill's causes."""

import os
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING
lazy import asyncio
lazy import tempfile

import click

from cluster.core.errors import UsageError
from cluster.text.documents import has_toml_suffix
from cluster.text.phrases import format_count
from tui.cli.exits import GOOD, UNKNOWN, USAGE
from tui.cli.incident.options import JSON_OPTION, complete_incident, print_progress, print_result
from tui.cli.wrapping import wrap_report
lazy from cluster.text.plaintext import mask_controls
lazy from scenarios.catalog import incident_file, resolve_incident
lazy from scenarios.drill.servers.definition import load_server_drill
lazy from scenarios.drill.servers.loading.files import has_causes_file
lazy from scenarios.drill.servers.proof import is_pageless, prove_cause
lazy from scenarios.packs.discovery import SPEC_FILE, find_incidents, incident_directory, looks_like_path
lazy from scenarios.validation import validate_incidents
lazy from tui.cli.drill.server_choice import prepare_servers

if TYPE_CHECKING:
    from scenarios.validation import Validation

_GLYPHS = {True: "✓", False: "✗", None: "?"}


@click.command("validate")
@click.argument("path", metavar="DIR|FILE", shell_complete=complete_incident)
@click.option("--cause", default="", metavar="NAME", help="With FILE, run only this cause, and print its events.")
@click.option("--seed", type=click.IntRange(0, 2**32 - 1), help="With FILE, the seed for [vary].  [default: 0]")
@click.option("--wrong-repairs", is_flag=True, help="With FILE, prove instead that each wrong repair fails.")
@click.option("--param", multiple=True, metavar="NAME=VALUE", help="With FILE, set a parameter of the server file.")
@JSON_OPTION
def command(path: str, cause: str, seed: int | None, wrong_repairs: bool, param: tuple[str, ...], as_json: bool) -> int:
    """Check an incident's files, or run a server drill's causes.

    DIR is an incident's directory, a directory of incidents, or the name of a configured incident. This command reports
    all errors in the spec and in the Python modules, which it imports.

    FILE is a server drill's NAME.causes.toml, or your application's file, whose causes are then generated. Each cause
    runs on real servers, for about a minute per repair, to prove that it pages, and that each repair leaves a healthy
    cluster. A cause that this machine cannot run is skipped, and so is a generated one that does not page.

    Exit codes: 0 valid, 2 invalid, 3 no result because the host was overloaded, 4 a program is missing, or the
    requested cause cannot run here.
    """
    is_server_file = has_toml_suffix(path) and os.path.basename(path) != SPEC_FILE
    if is_server_file or os.path.isfile(f"{path.removesuffix('.toml')}.causes.toml"):
        return _prove_causes(path, cause, seed or 0, param, wrong_repairs=wrong_repairs, as_json=as_json)
    if cause or wrong_repairs or seed is not None or param:
        raise UsageError("--cause, --seed, --param and --wrong-repairs apply only to a server drill's file")
    results = validate_incidents(_find_directories(path))
    errors = [error for result in results for error in result.errors]
    incidents = [{"path": result.path, "slug": result.slug, "valid": not result.errors} for result in results]
    print_result(
        {"valid": not errors, "errors": errors, "incidents": incidents},
        lambda: "\n".join(map(_format_result, results)),
        as_json=as_json,
    )
    return USAGE if errors else GOOD


def _prove_causes(
    path: str, cause: str, seed: int, params: tuple[str, ...], *, wrong_repairs: bool, as_json: bool
) -> int:
    causes = []
    verdicts: list[bool | None] = []
    lines = []
    load = partial(load_server_drill, path, seed, cause, is_new_seed=True)
    first = prepare_servers(path, params, lambda setup: load(setup=setup), tries=False)
    unavailable = {name: why for name, why in first.unavailable.items() if name in first.drawn_causes}
    skipped = {} if cause else unavailable | first.omitted
    for name in [cause] if cause else [name for name in first.drawn_causes if name not in skipped]:
        drill = load_server_drill(path, seed, name, setup=first.setup)
        is_valid: bool | None = True
        text = "it has no wrong_repair"
        logs: dict[str, str] = {}
        if drill.cause.wrong_repair or not wrong_repairs:
            print_progress(f"running {drill.cause_name}")
            listener = print_progress if cause else lambda text: None
            is_valid, text = asyncio.run(prove_cause(drill, listener, uses_wrong_repair=wrong_repairs, logs=logs))
        if is_pageless(text) and not (cause or has_causes_file(path)):  # a drill would draw another
            skipped[name] = text
            continue
        is_conclusive = is_valid is not None
        causes.append({"name": drill.cause_name, "valid": bool(is_valid), "conclusive": is_conclusive, "result": text})
        verdicts.append(is_valid)
        advice = "" if is_conclusive else "; run it again when the machine is idle"
        lines.append(mask_controls(f"{_GLYPHS[is_valid]} {drill.cause_name}: {text}{advice}"))
        if is_valid is False and any(logs.values()):
            causes[-1]["logs"] = folder = _save_logs(logs)
            lines.append(f"  server logs: {folder}")
    lines += [f"- {name}: skipped, because it cannot run here: {reason}" for name, reason in skipped.items()]
    verdicts = verdicts or [False]  # with every cause skipped, there is no drill
    result = {"valid": all(verdicts), "causes": causes, "skipped": skipped}
    print_result(result, lambda: wrap_report("\n".join(lines)), as_json=as_json)
    if False in verdicts:
        return USAGE
    return UNKNOWN if None in verdicts else GOOD


def _save_logs(logs: dict[str, str]) -> str:
    folder = tempfile.mkdtemp(prefix="faultline-logs-")
    for name, text in logs.items():
        Path(folder, name).write_text(text, encoding="utf-8")
    return folder


def _find_directories(text: str) -> list[Path]:
    if not looks_like_path(text):
        return [incident_file(resolve_incident(text), SPEC_FILE).parent.resolve()]
    return find_incidents(Path(os.path.expanduser(text))) or [incident_directory(text)]


def _format_result(result: Validation) -> str:
    count = len(result.errors)
    if count:
        summary = f"✗ {result.path}: {format_count(count, 'error')}"
    else:
        summary = f"✓ {result.path}: {result.slug} is valid{'' if result.has_drill else ' (it has no drill)'}"
    return wrap_report("\n".join(mask_controls(str(line)) for line in (*result.errors, summary)))
