"""`RecordedPerformance`: presents a talk from its rehearsal, which is an ordinary recording of the lab.

An upgrade can change a shipped talk, so its rehearsal keeps a copy of the talk that it was made from. Releases up to
0.6.0 kept none: before you change the commands or expectations of one of their talks, copy it to `released/`.
"""

import asyncio
import hashlib
from collections.abc import Sequence
from contextlib import closing, suppress
from pathlib import Path

import msgspec
from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.lab.session.recorded_trace import load_recorded_run
from cluster.lab.session.recording import Recording
from cluster.telemetry.events import CommandDone
from cluster.telemetry.fold import fold
from cluster.telemetry.view import EMPTY
from cluster.text.output_files import write_atomically
from scenarios.talks.loading import SHIPPED_TALKS, load_talk, shipped_talk_path
from scenarios.talks.scenes import END_MARKER, START_MARKER, Scene, Take, read_rejection
from scenarios.talks.talk import Step, Talk
from scenarios.talks.values import PLACEHOLDER


def recording_path(talk: Talk, runs_dir: Path) -> Path:
    """Return the file of a talk's rehearsal. Its name depends only on what the lab does, so captions can be edited."""
    actions = [(step.prepare, step.do, step.until, step.peer) for step in talk.steps]
    script = msgspec.json.encode((talk.nodes, talk.voters, talk.profile, talk.settings, talk.part_starts, actions))
    if not talk.retries:
        script += b"no retries"
    script += talk.zones.encode()
    if any(step.settings for step in talk.steps):
        script += msgspec.json.encode([step.settings for step in talk.steps])
    return runs_dir / "talks" / f"{hashlib.sha256(script).hexdigest()[:16]}.flt"


def save_rehearsal(talk: Talk, recording: Path, runs_dir: Path) -> None:
    """Make `recording` the talk's rehearsal."""
    path = recording_path(talk, runs_dir)
    try:
        if name := _find_shipped_name(talk):
            write_atomically(path.with_name(f"{name}.rehearsed"), shipped_talk_path(name).read_bytes())
        recording.replace(path)
    except OSError as error:
        raise EnvironmentFailed(f"cannot save the rehearsal: {error.strerror}") from None


def find_rehearsed_talk(talk: Talk, runs_dir: Path) -> Talk | None:
    """Return the version of `talk` that was rehearsed last, or None. Only a shipped talk has earlier versions."""
    earlier = []
    if name := _find_shipped_name(talk):
        released = sorted(Path(__file__).with_name("released").glob(f"{name}-[0-9]*.toml"))
        for file in (runs_dir / "talks" / f"{name}.rehearsed", *released):
            with suppress(UsageError):  # a copy that is missing or damaged must not stop a live talk
                earlier.append(_update_texts(load_talk(str(file)), talk))
    rehearsed = (version for version in (*earlier, talk) if recording_path(version, runs_dir).exists())
    # Versions with the same commands share a recording, and then the first one wins.
    return max(rehearsed, key=lambda version: recording_path(version, runs_dir).stat().st_mtime, default=None)


def _update_texts(rehearsed: Talk, current: Talk) -> Talk:
    """Give each unchanged step its current caption and question, because the picture is drawn by the current code."""
    steps = list(rehearsed.steps)
    for index, (old, new) in enumerate(zip(rehearsed.steps, current.steps, strict=False)):
        is_unchanged = replace(old, caption=new.caption, question=new.question) == new
        # The recording may have no value for a new placeholder, and would then not open.
        if is_unchanged and _list_required_values(new) <= _list_required_values(old):
            steps[index] = new
    return replace(rehearsed, steps=tuple(steps))


def _list_required_values(step: Step) -> set[str]:
    names = PLACEHOLDER.findall(f"{step.question} {step.caption}")
    return {name.replace("leader_term", "leader") for name in names if name}  # every leader has a term


def _find_shipped_name(talk: Talk) -> str | None:
    return next((name for name in SHIPPED_TALKS if load_talk(name) == talk), None)


def find_fallback(talk: Talk, runs_dir: Path) -> RecordedPerformance | None:
    """Return the rehearsal, if each of its steps can replace the same step of `talk`."""
    rehearsed = None if talk.simulated else find_rehearsed_talk(talk, runs_dir)
    if rehearsed is None or rehearsed.part_starts != talk.part_starts:
        return None
    if [step.id for step in rehearsed.steps] != [step.id for step in talk.steps]:
        return None
    return RecordedPerformance(rehearsed, recording_path(rehearsed, runs_dir))


class RecordedPerformance:
    """Reads the recording at `path` when the first scene is needed."""

    progress = "reading the recording"

    def __init__(self, talk: Talk, path: Path) -> None:
        self._talk = talk
        self._path = path
        self._scenes: list[Scene] = []

    async def perform(self, index: int) -> Sequence[Scene]:
        self._scenes = self._scenes or await asyncio.to_thread(self._read_scenes)
        return self._scenes[self._talk.start_of_part(index) : index + 1]

    def _read_scenes(self) -> list[Scene]:
        steps = self._talk.steps
        scenes: list[Scene] = []
        with closing(Recording(str(self._path))) as recording:
            run = load_recorded_run(recording)
            view = EMPTY
            began_us, reason = 0, ""
            for event in recording.events(0, recording.event_count):
                view = fold(view, event)
                if isinstance(event, CommandDone) and event.text == START_MARKER:
                    began_us, reason = event.at_us, ""
                elif isinstance(event, CommandDone) and not event.ok:
                    reason = reason or read_rejection(event)
                elif isinstance(event, CommandDone) and event.text == END_MARKER and len(scenes) < len(steps):
                    earlier = scenes[self._talk.start_of_part(len(scenes)) :]
                    try:
                        take = Take(steps[len(scenes)], earlier, run, began_us, view.dialect)
                        scenes.append(take.build_scene(event.at_us, view, reason))
                    except UsageError as error:
                        raise UsageError(f"step {len(scenes) + 1} of the recording: {error}") from None
        if len(scenes) < len(steps):
            raise UsageError(f"the recording ends after step {len(scenes)}: rehearse the talk again")
        return scenes
