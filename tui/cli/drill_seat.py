"""`faultline drill --join`: join a drill from another terminal, invite a trainee, or resume a drill."""

from __future__ import annotations

import asyncio
import os
import sys
import time
from collections.abc import Iterable

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.runtime.platform import controlling_terminal
from cluster.text.plaintext import seen
from scenarios.catalog import cards, load
from scenarios.drill.choosing import seed_for
from scenarios.drill.history import RESTS_S, TakenUp, missed, state_of
from scenarios.drill.invitation import Invitation, invitations, invited
from scenarios.drill.seats import OpenDrill, Role, Visit, open_drills, visit
from scenarios.drill.unfinished import take_up
from tui.cli.drill_choice import DEFAULT_LEVEL
from tui.cli.exits import GOOD
from tui.cli.incident import progress
from tui.cli.input_lines import InputLines
from tui.cli.places import drills_home
from tui.cli.typed_commands import as_typed
from tui.cli.wrapping import wrap_labelled

LOOK_EVERY_S = 0.3


def sit_down(role: Role, seed: int | None) -> int:
    """Join the drill with `seed`, or the newest one, until it ends or the user types `leave`.

    Raise `UsageError` if no such drill is running.
    """
    drills = open_drills()
    if not drills:
        raise UsageError("no drill is running; start one with `faultline drill`")
    matching = [drill for drill in drills if seed in (None, drill.seed)]
    if not matching:
        raise UsageError(f"no running drill has seed {seed} (running: {_describe_drills(drills)})")
    if len(matching) > 1:
        progress(
            f"{len(matching)} drills are running; joining the newest. "
            f"Use --seed to choose another: {_describe_drills(matching)}"
        )
    return asyncio.run(_follow_drill(matching[-1], role))


def _describe_drills(drills: Iterable[OpenDrill]) -> str:
    return ", ".join(f"seed {drill.seed}{_terminal_of(drill.pid)}" for drill in drills)


def _terminal_of(pid: int) -> str:
    terminal = controlling_terminal(pid)
    return f" on {terminal}" if terminal else ""


def invite(slug: str, first_seed: int, level: int, batches: int) -> int:
    """Wait for a trainee, then join as the instructor. The invitation hides the incident: it holds only a seed."""
    load(slug)
    seed = seed_for(slug, cards(), first_seed)
    options = f" --level {level}" * (level != DEFAULT_LEVEL) + f" --batches {batches}" * bool(batches)
    there = f"On another machine:\n  faultline drill --seed {seed}{options}"
    here = (
        "Waiting for a trainee, who will not see the incident's name.\nIn another terminal:\n  faultline drill --join"
    )
    print(as_typed(f"{here}\n{there}"), flush=True)
    earlier = {*open_drills()}
    try:
        with invited(Invitation(seed, level, batches)):
            while not (begun := [drill for drill in open_drills() if drill.seed == seed and drill not in earlier]):
                time.sleep(LOOK_EVERY_S)
    except OSError as error:
        raise EnvironmentFailed(f"cannot open a socket to wait for a trainee: {error.strerror}") from None
    return asyncio.run(_follow_drill(begun[0], "instructor"))


def accept(seed: int | None, *, by_hand: bool) -> Invitation | TakenUp:
    """Return a waiting instructor's invitation, or else a disconnected drill to resume. Raise `UsageError`."""
    if waiting := [one for one in invitations() if seed in (None, one.seed)]:
        return waiting[-1]
    if by_hand and (before := take_up(drills_home(), seed)) is not None:
        return before
    if drills := open_drills():
        raise UsageError(f"a trainee is already on call ({_describe_drills(drills)}); use --join observer to watch")
    if by_hand and (lost := missed(drills_home(), seed)) is not None:
        when = time.strftime("%H:%M", time.localtime(lost.at_s))
        raise UsageError(
            f"the drill disconnected at {when} can no longer be resumed (limit: {RESTS_S / 60:.0f} minutes). "
            "Run `faultline drills --score` for its partial score, or `faultline drill` to start another"
        )
    raise UsageError("no instructor is waiting; start a drill on your own with `faultline drill`")


async def _follow_drill(drill: OpenDrill, role: Role) -> int:
    """Follow a drill to its end, rejoining if the trainee disconnects and resumes."""
    at: OpenDrill | None = drill
    while at is not None:
        at = await _wait_for_resume(at) if await _attend(at, role) else None
    return GOOD


async def _wait_for_resume(lost: OpenDrill) -> OpenDrill | None:
    """Wait for a drill to be resumed in another process and return it. Return None if it ended or expired."""
    told = False
    while (state := state_of(drills_home(), lost.seed)) != "over":
        if found := [drill for drill in open_drills() if drill.seed == lost.seed and drill.pid != lost.pid]:
            return found[-1]
        if state == "rests" and not told:
            told = True
            print(
                as_typed(
                    "The trainee disconnected and can resume with `faultline drill --join`. Press ctrl+c to leave."
                ),
                flush=True,
            )
        await asyncio.sleep(LOOK_EVERY_S)
    if told:
        print(f"The drill was not resumed within {RESTS_S / 60:.0f} minutes and has ended.", flush=True)
    return None


async def _attend(drill: OpenDrill, role: Role) -> bool:
    """Print a drill's events and forward input to it. Return True if the drill closed, False if the user left."""
    try:
        visited = await visit(drill, role)
    except OSError:
        raise UsageError("the drill has just ended") from None
    lines = _forward_input(visited, sys.stdin.fileno())
    try:
        while (told := await visited.heard.get()) is not None:
            print(wrap_labelled(seen(f"{told.at_s:6.1f} s  {told.text}")), flush=True)
    finally:
        lines.stop()
    return not visited.left


def _forward_input(visited: Visit, source: int) -> InputLines:
    """Start sending input lines to the drill. EOF leaves the drill only if the input is a terminal."""

    def on_line(line: str) -> None:
        text = seen(line).strip()
        if text.lower() in ("leave", "quit", "q"):
            visited.leave()
        elif text and not visited.left:
            visited.say(text)

    def on_eof() -> None:
        if os.isatty(source):
            visited.leave()

    lines = InputLines(source, on_line, on_eof, visited.leave)
    lines.start()
    return lines
