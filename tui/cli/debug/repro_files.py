"""Loads repro files for `sim`, `debug` and `replay`, and explains why one no longer replays identically.

A repro holds the setup of a simulated run and a recording of how the run ended (see `cluster.sim.repros.repro`). If
running the setup again gives a different run (a *divergence*), the stored recording can be shown instead.
"""

from pathlib import Path
from tempfile import TemporaryDirectory

from cluster.core.errors import UsageError
from cluster.lab.session.journal import Journal
from cluster.lab.session.recording import Recording
from cluster.lab.session.recording_format import HEADER_PREFIX
from cluster.sim.repros.flight_recorder import decompress_recording
from cluster.sim.repros.repro import SIMULATOR_REVISION, Repro, convert_repro, decode_repro, is_same_run, try_replay
from cluster.sim.repros.repro_format import REPRO_BYTES_MAX, parse_repro
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.events import Event
from cluster.telemetry.history.history_line import HistoryLine
from cluster.text.escaping import quote_path
from cluster.text.input_files import read_input
from cluster.text.output_files import write_new_file
from cluster.user_systems.targets import kind_of
lazy from cluster.user_systems.sim.repros.repro import ProgramRepro, convert_program_repro

# The file header of recording format 1. A repro embeds such a recording without the header.
_RECORDING_HEADER = HEADER_PREFIX + b"1\n"


def load_repro(path: str) -> Repro:
    """Read a repro file. Raise `UsageError` if it is invalid."""
    return decode_repro(read_input(path, REPRO_BYTES_MAX), path)


def decode_any_repro(data: bytes, path: str) -> Repro | ProgramRepro:
    """Decode a repro of the built-in cluster or of a user's program. Raise `UsageError` if it is invalid."""
    stored = parse_repro(data, path)
    return convert_program_repro(stored, path) if stored.is_of_program else convert_repro(stored, path)


def describe_divergence(repro: Repro) -> str:
    """Return the reason why a replay differs from the stored run."""
    if repro.edited:
        return "the setup in this repro file was edited after the file was saved, so the run differs"
    if repro.simulator_revision == SIMULATOR_REVISION:
        return "the simulator or the protocol code changed since this repro was saved, so the run differs"
    saved = f"revision {repro.simulator_revision}" if repro.simulator_revision else "an earlier release"
    revisions = f"from {saved} to revision {SIMULATOR_REVISION}"
    return f"the simulator changed since this repro was saved ({revisions}), so the run differs"


def has_usable_recording(repro: Repro) -> bool:
    """Return whether the repro stores a recording of the run that its setup describes."""
    return bool(repro.recording) and not repro.edited


def divergence_note(repro: Repro, path: str, *, shows_recording: bool) -> str:
    """Return the one-line warning that `debug` and `replay` show: `path`, the reason for the divergence, and details.

    `shows_recording` means that the stored recording is displayed instead of the new run.
    """
    note = f"{path}: {describe_divergence(repro)}"
    if shows_recording:
        return f"{note}; showing the stored recording"
    if repro.edited or not repro.monitor:
        return note
    stored = f"{display_check(repro.monitor)}: {repro.evidence}"
    return f"{note}. Stored violation: {stored}. To search for it again: faultline sim --repro {quote_path(path)}"


def open_stored_recording(repro: Repro | ProgramRepro, path: str) -> Recording:
    """Open the recording inside a repro. Raise `UsageError` if it is missing or damaged."""
    if not repro.recording:
        servers = None if isinstance(repro, Repro) else repro.setup.options.servers
        command = f"debug {quote_path(path)} {kind_of(servers).argument}"
        raise UsageError(f"{path} contains no recording; to run it again: faultline {command}")
    frames = decompress_recording(repro.recording, path)
    with TemporaryDirectory(prefix="faultline-") as folder:
        file = Path(folder) / Path(path).name
        write_new_file(file, _RECORDING_HEADER + frames)
        return Recording(str(file))  # keeps the file open after it is deleted


def open_as_recording(repro: Repro | ProgramRepro, path: str) -> Recording:
    """Run a repro and return the recording of that run, or the stored recording if the run differs.

    A user's program is never run.
    """
    if not isinstance(repro, Repro):
        return open_stored_recording(repro, path)
    notes: list[str] = []
    with TemporaryDirectory(prefix="faultline-") as folder:
        file = str(Path(folder) / "run")
        journal = Journal(file, notes.append)

        def write(event: Event | HistoryLine) -> None:
            if isinstance(event, HistoryLine):
                journal.write_history(event)
            else:
                journal.write(event)

        try:
            same = is_same_run(repro, try_replay(repro, write))
        finally:
            journal.close()
        use_stored = not same and has_usable_recording(repro)
        recording = open_stored_recording(repro, path) if use_stored else Recording(file)
    if not same:
        notes.append(divergence_note(repro, path, shows_recording=use_stored))
    recording.damage_warning = "; ".join(notes) or recording.damage_warning
    return recording
