"""Writes and reads the repro file of a user's program: a setup, what it found, and a recording of the run.

Invariant: nothing in a repro is ever executed. The user names the program for every replay.
"""

import hashlib
import os
import re
import shlex
import zlib
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

import msgspec
from msgspec.structs import replace

from cluster.check.states.raft import NO_CASE_GAPS
from cluster.core.errors import UsageError
from cluster.core.types import FRAME_BYTES_MAX
from cluster.failure_story.diagnosis import Diagnosis
from cluster.net.wire import encode_event_frames, encode_history_frames
from cluster.server_file.model import Server, ServerFile
from cluster.server_file.passwords import MASK, list_spellings, mask_passwords
from cluster.server_file.secret_references import hide_secrets, is_hidden_form
from cluster.server_file.tokens import find_tokens, mask_arguments, name_arguments
from cluster.sim.repros.repro_format import FORMAT, RECORDING_BYTES_MAX, StoredRepro, convert_document, parse_repro
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.event_types.messages import BODY_CHARS_MAX, MessagesLogged
from cluster.telemetry.event_types.requests import RequestsLogged
from cluster.telemetry.event_types.traffic import STDERR_CHARS_MAX, StderrLogged
from cluster.telemetry.events import Event, LabOpened
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.redaction import Redactor
from cluster.user_systems.server_spec import load_servers
from cluster.user_systems.sim.disk.machine import list_first
from cluster.user_systems.sim.plan import SweepPlan, check_plan, narrow_plan
from cluster.user_systems.sim.repros.dependencies import (
    Dependencies,
    are_shipped,
    collect_dependencies,
    has_param,
    list_params,
    list_program_changes,
    list_system_changes,
)
from cluster.user_systems.sim.repros.failure_rate import FailureRate
from cluster.user_systems.sim.repros.migrations import migrate
from cluster.user_systems.sim.repros.state_trimming import trim_states
from cluster.user_systems.sim.run.launcher import Launcher
from cluster.user_systems.sim.run.outcome import Finding, ProgramOutcome
from cluster.user_systems.sim.run.shared_values import VariableRedactor, hide_in_option, hide_in_pattern
from cluster.user_systems.sim.run.signature import Signature
from cluster.user_systems.sim.runtimes.base import Runtime
from cluster.user_systems.sim.servers.files import SERVER_SEEDS, outline_servers
from cluster.user_systems.sim.servers.variants import apply_params
from cluster.user_systems.sim.setup import ProgramSetup, check_setup
from cluster.user_systems.targets import MessageNodes, kind_of

_ITEMS_PER_FRAME = 64


class ProgramIdentity(msgspec.Struct, frozen=True):
    """Describes the program of a run. `hash` covers only the program's main file.

    `options` has the `--watch`, `--invariant` and `--param` arguments. Like `command`, they are never run.
    `variables` has the names of the inherited variables that held a secret, whether or not the nodes read them.
    """

    command: str
    hash: str
    runtime: str
    runtime_version: str
    shim_version: int
    options: tuple[str, ...] = ()
    variables: tuple[str, ...] = ()

    @property
    def runtime_choice(self) -> str:
        """The value of `--runtime` for a replay."""
        return "native" if self.runtime == "native" else "auto"


class ProgramRepro(msgspec.Struct, frozen=True, kw_only=True):
    """The contents of a repro file.

    Attributes:
        imports: The result of `hash_imports`, or None in an older format.
        dependencies: For servers, this replaces `imports`.
        signatures: Those of the failure, and of the other checks that it fails. Older formats have none.
        plan, seeds: The options, and the first and last seed, of the sweep that found the failure.
        rate: How often that sweep found it. None in an older format, and if no sweep found it.
        recording: The frames of the run's recording, compressed.
    """

    format: str = FORMAT
    program: ProgramIdentity
    imports: dict[str, str] | None = None
    dependencies: Dependencies | None = None
    finding: Finding
    signatures: tuple[Signature, ...] = ()
    diagnosis: Diagnosis | None = None
    trace_hash: str
    plan: SweepPlan
    seeds: tuple[int, int]
    rate: FailureRate | None = None
    setup: ProgramSetup
    recording: bytes = b""


class Program(msgspec.Struct, frozen=True):
    """A program that is ready to be simulated, and what a repro records about it."""

    launcher: Launcher
    identity: ProgramIdentity

    def encode_repro(self, repro: ProgramRepro, outcome: ProgramOutcome, items: Sequence[Event | HistoryLine]) -> bytes:
        """Add the run's dependencies and its recorded `items` to a repro, and encode it without secrets."""
        if repro.plan.exploration:
            # A fix is tested with the failure's settings: first with its seed, and then with as many as led up to it.
            seed = repro.setup.seed
            count = max(SERVER_SEEDS, seed - repro.seeds[0] + 1)
            repro = replace(repro, plan=narrow_plan(repro.plan, seed), seeds=(seed, seed + count - 1))
        repro = self._hide_variables(self._hide_secrets(self._add_dependencies(repro, outcome)))
        items = VariableRedactor(self.launcher.kind.list_variables()).redact(items)
        return encode_program_repro(replace(repro, recording=encode_recording(items)))

    def _hide_secrets(self, repro: ProgramRepro) -> ProgramRepro:
        secrets = self.launcher.kind.list_secrets()
        repro = Redactor(secrets).redact(repro)  # a story can quote the script
        plan = replace(repro.plan, script=tuple(hide_secrets(line, secrets) for line in repro.plan.script))
        setup = replace(repro.setup, script=tuple(hide_secrets(line, secrets) for line in repro.setup.script))
        return replace(repro, plan=plan, setup=setup)

    def _hide_variables(self, repro: ProgramRepro) -> ProgramRepro:
        variables = self.launcher.kind.list_variables()
        redact = VariableRedactor(variables).redact
        options = tuple(hide_in_option(word, variables) for word in repro.program.options)
        script = tuple(hide_in_pattern(line, variables) for line in repro.plan.script)
        return replace(
            repro,
            program=replace(repro.program, options=options),
            finding=redact(repro.finding),
            diagnosis=redact(repro.diagnosis),
            plan=replace(repro.plan, script=script),
            setup=redact(repro.setup),
        )

    def list_missing_variables(self, repro: ProgramRepro) -> list[str]:
        """Return the secret variables that the stored run has inherited, and that are not set now."""
        return [name for name in repro.program.variables if not os.environ.get(name)]

    def _add_dependencies(self, repro: ProgramRepro, outcome: ProgramOutcome) -> ProgramRepro:
        return replace(repro, imports=hash_imports(self.launcher.runtime, outcome), dependencies=None)

    def find_change(self, repro: ProgramRepro, outcome: ProgramOutcome) -> str:
        """Return how the program of a replay differs from the stored one, or "" if no change is known."""
        stored, current = repro.program, self.identity
        runtime = self.launcher.runtime
        is_rebuilt = runtime.is_built and runtime.name == stored.runtime and runtime.version != stored.runtime_version
        if current.hash != stored.hash and not is_rebuilt:
            return "the program has changed"
        with suppress(ValueError):  # an edited command may not parse
            arguments = runtime.list_arguments(shlex.split(stored.command))
            if _have_arguments_changed(arguments, runtime.list_arguments(shlex.split(current.command))):
                return "the program's arguments have changed"
        before, after = repro.imports or {}, hash_imports(runtime, outcome)
        # A file that only one run imports proves nothing, because the schedule decides which lazy imports happen. It
        # counts only if it takes the place of another file with the same name.
        missing = {os.path.basename(name) for name, digest in before.items() if digest not in after.values()}
        for name, digest in after.items():
            is_replacement = os.path.basename(name) in missing and digest not in before.values()
            if before.get(name, digest) != digest or is_replacement:
                return f"the imported file {name} has changed"
        return ""

    def find_system_change(self, repro: ProgramRepro, outcome: ProgramOutcome) -> str:
        """Like `find_change`, for the host's files. A repro of message nodes does not record them."""
        return ""


class ServerProgram(Program, frozen=True):
    file: ServerFile

    def _collect_dependencies(self, outcome: ProgramOutcome) -> Dependencies:
        return collect_dependencies(apply_params(self.launcher, outcome.setup).servers or self.file, outcome.imports)

    def _add_dependencies(self, repro: ProgramRepro, outcome: ProgramOutcome) -> ProgramRepro:
        return replace(repro, imports={}, dependencies=self._collect_dependencies(outcome))

    def find_change(self, repro: ProgramRepro, outcome: ProgramOutcome) -> str:
        is_updated = self._is_file_updated(repro)
        names = ["the server file"] if self.identity.hash != repro.program.hash and not is_updated else []
        if stored := repro.dependencies:
            current = self._collect_dependencies(outcome)
            if is_updated:  # our new parameters and defaults are no fix, but a value that the user gives can be
                before = list_params(load_servers(self.file.path, "none", None)) | stored.params
                given = {word.partition("=")[0] for word in self.identity.options}
                stored = replace(stored, params={name: value for name, value in before.items() if name in given})
            names += list_program_changes(stored, current)
        return _describe_changes(names)

    def _is_file_updated(self, repro: ProgramRepro) -> bool:
        hashes = {self.identity.hash, repro.program.hash}
        return len(hashes) == 2 and are_shipped(repro.dependencies, hashes)

    def find_system_change(self, repro: ProgramRepro, outcome: ProgramOutcome) -> str:
        if not repro.dependencies:
            return ""
        current = self._collect_dependencies(outcome)
        names = ["the shipped server file"] if self._is_file_updated(repro) else []
        return _describe_changes(names + list_system_changes(repro.dependencies, current))


def identify_program(argv: Sequence[str], runtime: Runtime) -> ProgramIdentity:
    content = Path(runtime.program).read_bytes() if runtime.program else b""
    words = mask_arguments(argv, MessageNodes(argv, os.environ).list_secrets())
    command = shlex.join(words).encode(errors="replace").decode()
    return ProgramIdentity(command, _hash(content), runtime.name, runtime.version, runtime.shim_version)


def _have_arguments_changed(stored: Sequence[str], current: Sequence[str]) -> bool:
    """Return whether the arguments differ in more than a secret, in whose place any value may stand."""
    if len(stored) != len(current):
        return True
    for before, after in zip(stored, current, strict=True):
        pattern = ".*".join(map(re.escape, before.split(MASK)))
        if not re.fullmatch(pattern, after, re.DOTALL):
            return True
    return False


def _check_node_secrets(repro: ProgramRepro, program: Program) -> None:
    """Raise `UsageError` if a replay lacks a secret that the nodes need. Without it, they may never reach the bug."""
    missing = []
    with suppress(ValueError):  # an edited command may not parse
        given = Counter(name for name, _ in name_arguments(shlex.split(program.identity.command)))
        stored = list(name_arguments(shlex.split(repro.program.command)))
        absent = Counter(name for name, _ in stored) - given
        for name, value in stored:
            is_repeated = not name and value == MASK  # the value of `--name VALUE`, as a word of its own
            if MASK in value and name in absent and not is_repeated:
                missing.append(f"the argument {name or value}")
    # The shell of the stored run can have had any other secret, such as a CI job's token.
    variables = program.list_missing_variables(repro)
    main_file = program.launcher.runtime.program
    content = Path(main_file).read_bytes() if variables and main_file else b""
    missing += [f"the environment variable {name}" for name in variables if os.fsencode(name) in content]
    if missing:
        raise UsageError(f"a repro stores no secrets, so its replay needs them again; missing: {', '.join(missing)}")


def _hash(content: bytes) -> str:
    return hashlib.blake2b(content, digest_size=16).hexdigest()


def hash_imports(runtime: Runtime, outcome: ProgramOutcome) -> dict[str, str]:
    """Return the hash of each file that a run imported, by its path from the main file's directory."""
    folder = os.path.dirname(os.path.realpath(runtime.program)) if runtime.program else runtime.cwd
    hashes = {}
    for path in filter(os.path.isfile, outcome.imports):  # a device such as /dev/urandom has no end
        name = os.path.relpath(os.path.realpath(path), folder).encode(errors="replace").decode()
        with suppress(OSError):  # generated code can have any file name
            hashes[name] = _hash(Path(path).read_bytes())
    return hashes


def check_servers(repro: ProgramRepro, program: Program) -> None:
    """Raise `UsageError` unless a replay has the repro's servers, if any, and a value for each `--param` and secret."""
    file = apply_params(program.launcher, repro.setup).servers
    outline = repro.setup.options.servers
    if file is None and outline is None:
        _check_node_secrets(repro, program)
        return
    if file is None or outline is None:
        noun = kind_of(outline).noun
        raise UsageError(f"this repro needs the {noun} {repro.program.command}, not {program.identity.command}")
    if len(file.servers) != len(outline.servers) or not all(
        map(_can_replay, outline_servers(file), outline.servers, strict=True)
    ):
        raise UsageError(
            f"{file.path} does not match the repro, which needs the servers {', '.join(outline.names)} "
            f"with the ports, clients, role probes and actions that they had in {outline.path}"
        )
    if repro.finding.check in {each.name for each in outline.checks} - {each.name for each in file.checks}:
        raise UsageError(f"{file.path} lacks [check.{repro.finding.check}], which is the check that this repro failed")
    given = {word.partition("=")[0] for word in program.identity.options}
    omitted = list_params(file).keys() - given
    for word in repro.program.options:
        name, _, value = word.partition("=")
        if name in omitted and not has_param(file, name, value, repro.dependencies):
            options = shlex.join(_mask_options(repro, program))
            unmask = f" with the real value for {MASK}" if MASK in options else ""
            raise UsageError(
                f"the failure was found with {options}, which a repro never applies by itself; "
                f"add that to this command{unmask}, or give {name} another value to test a fix"
            )


def _mask_options(repro: ProgramRepro, program: Program) -> tuple[str, ...]:
    tokens = list_stored_tokens(repro, program)
    return tuple(mask_passwords(word, tokens) for word in repro.program.options)


def list_stored_tokens(repro: ProgramRepro, program: Program) -> tuple[str, ...]:
    """Return the tokens that an older repro can contain. A report that quotes it must mask them."""
    if not repro.setup.has_tokens_in_shapes or repro.dependencies is None:
        return ()
    return list_spellings([*find_tokens(repro.dependencies.params.items()), *program.launcher.kind.list_tokens()])


def _can_replay(server: Server, stored: Server) -> bool:
    actions = {name: action for name, action in server.actions.items() if name in stored.actions}  # others never run
    return replace(server, actions=actions) == stored


def check_replay(repro: ProgramRepro, program: Program, outcome: ProgramOutcome) -> None:
    """Raise `UsageError` if a replay could not run the check that the repro failed, or has a broken option."""
    options = _mask_options(repro, program)
    check = repro.finding.check
    given = program.identity.options
    has_other_options = len(options) != len(given) or not all(map(is_hidden_form, options, given, strict=True))
    # In a shrunk run, an expression of the sweep may have nothing to read.
    if outcome.unusable_code and has_other_options:
        raise UsageError(outcome.unusable_code)
    is_omitted = options and has_other_options and repro.finding.is_of_state
    caseless = (name for name, gap in outcome.state_gaps.items() if gap in NO_CASE_GAPS)  # as after a fix
    checks = (*outcome.state_checks, *caseless, *program.launcher.state_options.invariant_names)
    if is_omitted and check not in checks and not outcome.find(repro.finding.kind):
        raise UsageError(
            f"the failure ({display_check(check)}) was found with these options, which a repro never runs by itself; "
            f"read them, and add them to this command: {shlex.join(options)}"
        )


def _describe_changes(names: Sequence[str]) -> str:
    return f"{list_first(names)} {'has' if len(names) == 1 else 'have'} changed" if names else ""


def explain_difference(repro: ProgramRepro, program: Program, outcome: ProgramOutcome) -> str:
    """Return why `outcome`, a replay with `program`, differs from the stored run. Return "" if it does not."""
    stored, current = repro.program, program.identity
    if outcome.trace_hash == repro.trace_hash:
        return ""
    changes = [program.find_change(repro, outcome)]
    if current.runtime != stored.runtime:
        changes.append(f"the runtime has changed from {stored.runtime} to {current.runtime}")
    elif current.runtime_version != stored.runtime_version:
        changes.append(
            f"the runtime has changed from {stored.runtime} {stored.runtime_version} to {current.runtime_version}"
        )
    if current.shim_version != stored.shim_version:
        changes.append("the simulator has changed")
    changes.append(program.find_system_change(repro, outcome))
    changes += [f"{name} is no longer set" for name in program.list_missing_variables(repro)]
    unrecorded = "an imported file, " if repro.imports is None else ""
    return ", and ".join(filter(None, changes)) or f"{unrecorded}the environment or the repro's setup has changed"


def encode_recording(items: Sequence[Event | HistoryLine]) -> bytes:
    """Return the compressed frames of a run.

    If it is too large, truncate the long bodies, and then omit the oldest states, stderr, messages and history.
    """
    if not items:
        return b""
    items = [_truncate_lines(item) if isinstance(item, StderrLogged) else item for item in items]
    batches = (item.records for item in items if isinstance(item, MessagesLogged))
    sizes = [sum(len(record.body.encode()) for record in records) for records in batches]
    if sum(sizes) > RECORDING_BYTES_MAX // 2 or max(sizes, default=0) > FRAME_BYTES_MAX // 2:
        items = [_truncate_bodies(item) if isinstance(item, MessagesLogged) else item for item in items]
    if len(frames := _encode_frames(items)) <= RECORDING_BYTES_MAX:
        return zlib.compress(frames)
    if isinstance(items[0], LabOpened) and items[0].servers:  # packets say less than logs, states and the history
        items = list(_omit_oldest_packets(items, len(frames) - RECORDING_BYTES_MAX))
    items = trim_states(items, RECORDING_BYTES_MAX // 2)
    for stderr_share, share in ((1, 1), (1 / 4, 1), (1 / 16, 1), (1 / 16, 1 / 4), (0, 1 / 16), (0, 0)):
        kept = [
            _omit(item)
            if index < len(items) * (1 - (stderr_share if isinstance(item, StderrLogged) else share))
            else item
            for index, item in enumerate(items)
        ]
        frames = _encode_frames([item for item in kept if item is not None])
        if len(frames) <= RECORDING_BYTES_MAX:
            return zlib.compress(frames)
    return b""


def _truncate_lines(event: StderrLogged) -> StderrLogged:
    return replace(event, lines=tuple(replace(each, text=each.text[:STDERR_CHARS_MAX]) for each in event.lines))


def _omit_oldest_packets(items: Sequence[Event | HistoryLine], excess_bytes: int) -> Iterator[Event | HistoryLine]:
    for item in items:
        if excess_bytes > 0 and isinstance(item, MessagesLogged):
            count = MessagesLogged(item.at_us, (), item.skipped + len(item.records))
            excess_bytes -= len(_encode_frames([item])) - len(_encode_frames([count]))
            yield count
        else:
            yield item


def _truncate_bodies(event: MessagesLogged) -> MessagesLogged:
    return replace(event, records=tuple(replace(each, body=each.body[:BODY_CHARS_MAX]) for each in event.records))


def _omit(item: Event | HistoryLine) -> Event | None:
    """Replace the bulk of an event by a count, from which a reader learns that the recording has a gap."""
    match item:
        case StderrLogged():
            return StderrLogged(item.at_us, (), len(item.lines))
        case MessagesLogged():
            return MessagesLogged(item.at_us, (), item.skipped + len(item.records))
        case RequestsLogged():
            return RequestsLogged(item.at_us, (), item.skipped + len(item.records), item.undecoded, item.pushed)
    return None if isinstance(item, HistoryLine) else item


def _encode_frames(items: Sequence[Event | HistoryLine]) -> bytes:
    frames = []
    for start in range(0, len(items), _ITEMS_PER_FRAME):
        batch = items[start : start + _ITEMS_PER_FRAME]
        if events := tuple(item for item in batch if not isinstance(item, HistoryLine)):
            frames += encode_event_frames(events)
        if lines := tuple(item for item in batch if isinstance(item, HistoryLine)):
            frames += encode_history_frames(lines)
    return b"".join(frames)


def encode_program_repro(repro: ProgramRepro) -> bytes:
    return msgspec.json.format(msgspec.json.encode(repro), indent=2) + b"\n"


def decode_program_repro(data: bytes, name: str) -> ProgramRepro | None:
    """Decode a repro, or return None if it is one of the built-in cluster. Raise `UsageError` if it is invalid."""
    stored = parse_repro(data, name)
    return convert_program_repro(stored, name) if stored.is_of_program else None


def convert_program_repro(stored: StoredRepro, name: str) -> ProgramRepro:
    repro = convert_document(migrate(stored.document, stored.version), ProgramRepro, name)
    try:
        check_setup(repro.setup)
        check_plan(repro.plan)
        if repro.plan.options.servers != repro.setup.options.servers:
            raise UsageError("the plan and the setup have different servers")
        if not 0 <= repro.seeds[0] <= repro.seeds[1]:
            raise UsageError("the range of seeds is invalid")
    except UsageError as error:
        raise UsageError(f"{name}: {error}") from error
    return repro
