"""Reads and validates a causes file. docs/guides/server-causes.md describes its keys."""

import os
import random
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Literal

import msgspec

from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.server_file.errors import ServerFileError, quote
from cluster.server_file.instances import RESERVED_SERVER_NAME
from cluster.server_file.passwords import mask_sentence
from cluster.server_file.placeholders import ExpansionBudget
from cluster.server_file.secret_references import hide_secrets
from cluster.text.documents import DocumentError, parse_toml
from cluster.text.input_files import read_text
from cluster.text.input_limits import SERVER_FILE_BYTES_MAX
from cluster.text.patterns import compile_pattern
from cluster.text.schema import SchemaCheck
from scenarios.drill.model.server_outcome import Diagnostic
from scenarios.drill.servers.alerts import BUILT_IN_ALERTS
from scenarios.drill.servers.loading.extension import extend_document
from scenarios.drill.servers.loading.requirements import Requirement
from scenarios.drill.servers.loading.systems import SYSTEMS, find_shipped_files, normalize_system
from scenarios.drill.servers.operation_usages import USAGES
from scenarios.drill.servers.orders.deployment import SETTINGS
from scenarios.drill.servers.releases import FIRST_RELEASE, VARIABLE, Release
from scenarios.spec.causes import RANDOM_CAUSE

INVENTED_ORDERS = "invented_orders"  # the health check that `orders.list` adds
RUNBOOK_FILE = "RUNBOOK"  # in the trainee's home directory
FILES_LISTING = "files"  # the listing that `files.include` adds
SETTINGS_LISTING = "settings.list"
PRIMARY = "primary"  # in `relevant`, it allows a failover
_IDENTIFIER = re.compile(r"[a-z][a-z0-9_]{1,39}")
_JOB_NAME = re.compile(r"[a-z][a-z0-9_-]{0,23}")
_FILE_NAME = re.compile(r"\.?[A-Za-z0-9][A-Za-z0-9_.-]{0,60}")
_BAD_VALUE = re.compile(r"[A-Za-z0-9_.-]{1,60}")
_SCRIPTS_MAX = 16  # of health checks, of probes, and of listings; they run concurrently
_REPLICATION_DELAY_MAX_S = 10
_TEXT_KEYS = (
    "diagnosis",
    "why_wrong",
    "detail",
    "key_evidence",
    "trigger",
    "change",
    "hints",
    "lesson",
    "action_items",
)
# All texts for the trainee, except `detail`, with which an answer is compared.
_SHOWN_KEYS = {
    *_TEXT_KEYS,
    *("service", "summary", "question", "other_diagnoses", "other_changes", "notes", "changes", "notice", "problem"),
} - {"detail"}


class Trial(msgspec.Struct, frozen=True, kw_only=True):
    """A script that repeats a cause's trigger, and a noun phrase for it."""

    trigger: str
    script: str


class ServerCause(msgspec.Struct, frozen=True, kw_only=True):
    """A `[cause.NAME]` table. `prepare`, `inject` and `check` are scripts, and the repairs are lists of commands."""

    diagnosis: str
    family: str = ""
    requires: tuple[Requirement, ...] = ()
    precondition: str = ""
    prepare: str = ""
    releases: tuple[Release, ...] = ()
    inject: str = ""
    hide: str = ""
    alert: str = ""
    check: str = ""
    trial: Trial | None = None
    waives: tuple[str, ...] = ()
    relevant: tuple[str, ...] | None = None
    diagnostics: tuple[Diagnostic, ...] = ()
    repair: tuple[str, ...]
    other_repair: tuple[str, ...] = ()
    wrong_repair: tuple[str, ...] = ()
    why_wrong: str = ""
    loses_writes_s: float = 0.0
    needs_all_orders: bool = False
    needs_full_batches: bool = False
    severity: Literal[1, 2, 3, "measured"] | None = None
    detail: tuple[str, ...] = ()
    evidence: str = ""
    app_evidence: str = ""
    symptoms: str = ""
    change: str = ""
    key_evidence: str = ""
    trigger: str = ""
    hints: tuple[str, ...] = ()
    lesson: str = ""
    action_items: tuple[str, ...] = ()


class HealthCheck(msgspec.Struct, frozen=True, kw_only=True):
    problem: str
    check: str


class OrdersTable(msgspec.Struct, frozen=True, kw_only=True):
    random_values: bool = False
    list: str = ""


class SettingsTable(msgspec.Struct, frozen=True, kw_only=True):
    list: str = ""


class ListingTable(msgspec.Struct, frozen=True, kw_only=True):
    script: str
    after_inject: bool = True


class FilesTable(msgspec.Struct, frozen=True, kw_only=True):
    include: tuple[str, ...] = ()
    ignore: tuple[str, ...] = ()


class FailoverTable(msgspec.Struct, frozen=True, kw_only=True):
    script: str
    replication_delay_s: float = 1.0


class ProbeAlert(msgspec.Struct, frozen=True, kw_only=True):
    probe: str


class ShellTable(msgspec.Struct, frozen=True, kw_only=True):
    help: str = ""
    programs: dict[str, str] = {}
    python_modules: dict[str, str] = {}
    env: dict[str, str] = {}
    file: dict[str, str] = {}
    command: dict[str, str] = {}


class CausesFile(msgspec.Struct, frozen=True, kw_only=True):
    extends: str = ""
    customers: Literal["", "drivers"] = ""
    runbook: str = ""
    pace: Literal["fixed", "responsive"] = "fixed"
    service: str = "Order store"
    summary: str = ""
    roles: dict[str, str] = {}
    question: str = "Which server or job is at fault?"
    other_diagnoses: tuple[str, ...] = ()
    other_changes: tuple[str, ...] = ()
    releases: tuple[Release, ...] = ()
    other_releases: tuple[Release, ...] = ()
    vary: dict[str, tuple[str, ...]] = {}
    param: dict[str, str] = {}
    jobs: dict[str, str] = {}
    shell: ShellTable = ShellTable()
    orders: OrdersTable = OrdersTable()
    settings: SettingsTable = SettingsTable()
    listing: dict[str, ListingTable] = {}
    files: FilesTable = FilesTable()
    health: dict[str, HealthCheck] = {}
    failover: FailoverTable | None = None
    alert: dict[str, ProbeAlert] = {}
    cause: dict[str, ServerCause] = {}

    @property
    def families(self) -> list[str]:
        return sorted({cause.family for cause in self.cause.values() if cause.family})

    def list_releases(self) -> Iterator[tuple[str, Release]]:
        """Yield every release with its key."""
        lists = {"releases": self.releases, "other_releases": self.other_releases}
        lists |= {f"cause.{name}.releases": cause.releases for name, cause in self.cause.items()}
        for key, releases in lists.items():
            yield from ((f"{key}[{index}]", release) for index, release in enumerate(releases))

    def list_family(self, family: str) -> list[str]:
        """Return the names of the causes in `family`, or of all causes if it is empty."""
        return [name for name, cause in self.cause.items() if family in ("", cause.family)]


def read_causes_file(path: str, seed: int, text: str = "", defaults: Mapping[str, Any] | None = None) -> CausesFile:
    """Return the file with the values of `[vary]` that `seed` selects. Raise `UsageError` if it is invalid.

    `text` stands in for a file that does not exist. A file without `extends` extends the document `defaults`, if any.
    """
    document = _read_document(path, text)
    if "extends" in document:
        if (system := normalize_system(document["extends"])) not in SYSTEMS:
            reason = f"expected {', '.join(SYSTEMS)}, not {quote(document['extends'])}{did_you_mean(system, SYSTEMS)}"
            raise ServerFileError(path, "extends", reason)
        _, shipped_path = find_shipped_files(system)
        document = extend_document(_read_document(shipped_path), document)
    elif defaults is not None:
        document = extend_document(defaults, document)
    file = msgspec.convert(document, CausesFile)
    values: dict[str, str] = {}
    for key, candidates in file.vary.items():
        names = key.split()
        if len(candidates) < len(names):
            raise ServerFileError(path, f"vary.{key}", "expected at least one value for each name")
        values.update(zip(names, random.Random(f"{seed}/{key}").sample(candidates, len(names)), strict=True))
    return fill_placeholders(file, values, path)


def _read_document(path: str, text: str = "") -> dict[str, Any]:
    try:
        document = parse_toml(text or read_text(path, SERVER_FILE_BYTES_MAX))
    except DocumentError as error:
        raise UsageError(f"{error.location(path)}: invalid TOML: {error.reason}") from None
    if errors := SchemaCheck(document, CausesFile, errors_max=1).errors:
        raise ServerFileError(path, *errors[0])
    return document


def list_own_causes(path: str) -> tuple[str, ...]:
    """Return the names of the causes that a file defines, without those of the drill that it extends."""
    return tuple(_read_document(path).get("cause", ()))


def read_runbook(file: CausesFile, path: str) -> str:
    """Return the text of the runbook that the causes file at `path` names, or "" if it names none."""
    if not file.runbook:
        return ""
    if "://" in file.runbook:
        raise ServerFileError(path, "runbook", "expected the path of a text file; save the page as one")
    try:
        text = read_text(str(Path(path).absolute().parent / os.path.expanduser(file.runbook)), SERVER_FILE_BYTES_MAX)
    except UsageError as error:
        raise ServerFileError(path, "runbook", str(error)) from None
    if not text.strip():
        raise ServerFileError(path, "runbook", f"{quote(file.runbook)} is empty")
    return text


def fill_placeholders(file: CausesFile, values: Mapping[str, str], path: str) -> CausesFile:
    """Replace the placeholders that are in `values`. Keep all other braces, which shell scripts need.

    Raise `ServerFileError` if the result is too large or invalid.
    """
    budget = ExpansionBudget(path)
    file = _map_strings(file, lambda keys, text: budget.expand(".".join(keys), text, values))
    for key, reason in _find_errors(file):
        raise ServerFileError(path, key, reason)
    return file


def mask_texts(file: CausesFile, passwords: Sequence[str]) -> CausesFile:
    """Mask the passwords in the texts that the trainee reads. Scripts and commands keep them, since they must run."""

    def mask(keys: Sequence[str], text: str) -> str:
        if keys[0] == "cause" and keys[-1] == "detail":  # answers are compared with it
            return hide_secrets(text, passwords)
        is_shown = keys[0] == "roles" or (keys[-1] in _SHOWN_KEYS and keys[0] not in ("shell", "vary", "param", "jobs"))
        return mask_sentence(text, passwords) if is_shown else text

    return _map_strings(file, mask)


def _map_strings(file: CausesFile, convert: Callable[[Sequence[str], str], str]) -> CausesFile:
    def visit(value: Any, *keys: str) -> Any:
        if isinstance(value, dict):
            return {key: visit(item, *keys, key) for key, item in value.items()}
        if isinstance(value, tuple | list):
            return [visit(item, *keys) for item in value]
        return convert(keys, value) if isinstance(value, str) else value

    return msgspec.convert(visit(msgspec.to_builtins(file)), CausesFile)


def _find_errors(file: CausesFile) -> Iterator[tuple[str, str]]:
    if not file.cause:
        yield "cause", "expected at least one [cause.NAME] table"
    shell = file.shell
    patterns = {"env": VARIABLE, "python_modules": VARIABLE, "file": _FILE_NAME, "command": _FILE_NAME}
    for table, pattern in patterns.items():
        for name in getattr(shell, table):
            if not pattern.fullmatch(name):
                yield f"shell.{table}", f"{quote(name)} is not a valid name"
    for name in sorted(shell.command.keys() & USAGES.keys() | shell.file.keys() & {"data", "logs"}):
        yield "shell", f"the name {name} is built in; choose another"
    for name in file.jobs:
        if not _JOB_NAME.fullmatch(name) or RESERVED_SERVER_NAME.fullmatch(name):
            yield "jobs", f"{quote(name)} is not a valid name; expected a word such as reports, in lower case"
    yield from _find_check_errors(file)
    yield from _find_release_errors("releases", file.releases, ())
    yield from _find_release_errors("other_releases", file.other_releases, file.releases or [FIRST_RELEASE])
    for name, cause in file.cause.items():
        if not _IDENTIFIER.fullmatch(name) or name == RANDOM_CAUSE:
            yield f"cause.{name}", "expected a name such as full_disk, of 2 to 40 characters in lower case"
        for key, reason in _find_cause_errors(cause, file):
            yield f"cause.{name}.{key}", reason


def _find_check_errors(file: CausesFile) -> Iterator[tuple[str, str]]:
    for table in ("health", "alert", "listing"):
        if len(getattr(file, table)) > _SCRIPTS_MAX:
            yield table, f"expected at most {_SCRIPTS_MAX} tables"
        for name, entry in getattr(file, table).items():
            if not _FILE_NAME.fullmatch(name):
                yield table, f"{quote(name)} is not a valid name"
            yield from _find_empty_values(f"{table}.{name}", entry)
    for name in sorted(file.alert.keys() & BUILT_IN_ALERTS):
        yield "alert", f"the name {name} is built in; choose another"
    for name in sorted(file.listing.keys() & {FILES_LISTING, SETTINGS_LISTING}):
        yield "listing", f"the name {name} is built in; choose another"
    if file.failover is not None and not 0 <= file.failover.replication_delay_s <= _REPLICATION_DELAY_MAX_S:
        yield "failover.replication_delay_s", f"expected 0 to {_REPLICATION_DELAY_MAX_S} seconds"
    for name, health in file.health.items():
        yield from _find_unknown_placeholder(f"health.{name}.problem", health.problem)
    yield from _find_unknown_placeholder("other_changes", file.other_changes)


def _find_cause_errors(cause: ServerCause, file: CausesFile) -> Iterator[tuple[str, str]]:
    if cause.alert and cause.alert not in file.alert:
        yield "alert", f"no [alert] table is named {quote(cause.alert)}{did_you_mean(cause.alert, file.alert)}"
    for name in cause.waives:
        if name not in (*file.health, INVENTED_ORDERS):
            yield "waives", f"no [health] table is named {quote(name)}{did_you_mean(name, file.health)}"
    yield from _find_release_errors(
        "releases", cause.releases, (*(file.releases or [FIRST_RELEASE]), *file.other_releases)
    )
    for key in ("diagnosis", *([] if cause.releases else ["inject"]), *([] if cause.trial else ["check"]), "repair"):
        if not "".join(getattr(cause, key)).strip():
            yield key, "the value is empty or missing"
    yield from _find_judging_errors(cause, file)
    if cause.family and not _IDENTIFIER.fullmatch(cause.family):
        yield "family", "expected a word such as restore, in lower case"
    if bool(cause.wrong_repair) != bool(cause.why_wrong):
        yield "why_wrong", "set both wrong_repair and why_wrong, or neither"
    if not cause.loses_writes_s >= 0:
        yield "loses_writes_s", "expected 0 or more seconds"
    for key in ("hide", "evidence", "app_evidence", "symptoms"):
        yield from _find_pattern_error(key, getattr(cause, key))
    for key in _TEXT_KEYS:
        yield from _find_unknown_placeholder(key, getattr(cause, key))
    for index, diagnostic in enumerate(cause.diagnostics):
        key = f"diagnostics[{index}]"
        yield from _find_empty_values(key, diagnostic)
        yield from _find_unknown_placeholder(f"{key}.notice", diagnostic.notice)
        yield from _find_pattern_error(f"{key}.expect", diagnostic.expect)


def _find_judging_errors(cause: ServerCause, file: CausesFile) -> Iterator[tuple[str, str]]:
    if cause.trial is not None:
        yield from _find_empty_values("trial", cause.trial)
        yield from _find_unknown_placeholder("trial.trigger", cause.trial.trigger)
    variables = [name for release in cause.releases for name in (*release.settings, *release.replace)]
    versions = [release.version for release in (*file.releases, *cause.releases)]
    known = dict.fromkeys((*SETTINGS, *variables, PRIMARY, *versions))
    for name in cause.relevant or ():
        if name not in known:
            yield "relevant", f"unknown name {quote(name)}; choose from {', '.join(known)}"


def _find_release_errors(
    name: str, releases: Sequence[Release], earlier: Sequence[Release]
) -> Iterator[tuple[str, str]]:
    """Find the errors that do not depend on the application. `release_checks` finds the others."""
    versions = {release.version.lower() for release in earlier}
    for index, release in enumerate(releases):
        key = f"{name}[{index}]"
        if not _FILE_NAME.fullmatch(release.version) or release.version.lower() in versions:
            yield f"{key}.version", f"expected a new version, such as 5.13, not {quote(release.version)}"
        versions.add(release.version.lower())
        if release.bad_value and not _BAD_VALUE.fullmatch(release.bad_value):
            yield f"{key}.bad_value", "expected one word or number"
        if release.new_field and not _BAD_VALUE.fullmatch(release.new_field):
            yield f"{key}.new_field", "expected one word"
        yield from _find_unknown_placeholder(f"{key}.notes", release.notes)
        yield from _find_unknown_placeholder(f"{key}.changes", release.changes)


def _find_empty_values(key: str, table: msgspec.Struct) -> Iterator[tuple[str, str]]:
    for name, value in msgspec.structs.asdict(table).items():
        if isinstance(value, str) and not value.strip():
            yield f"{key}.{name}", "the value is empty"


def _find_pattern_error(key: str, pattern: str) -> Iterator[tuple[str, str]]:
    try:
        compile_pattern(pattern)
    except UsageError as error:
        yield key, str(error)


def _find_unknown_placeholder(key: str, text: str | tuple[str, ...]) -> Iterator[tuple[str, str]]:
    if found := re.search(r"\{[a-z_]+\}", "".join(text)):
        yield key, f"unknown placeholder {found[0]}; define it in [vary]"
