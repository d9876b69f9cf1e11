"""`faultline drill --join`: join a drill from another terminal, invite a trainee, or resume a drill.

An instructor can also start first and choose the incident. The instructor's process then publishes an *invitation*, and
the drill begins when a trainee accepts it with `faultline drill --join`.
"""

import asyncio
import os
import sys
import time
from collections.abc import Iterable
from contextlib import ExitStack

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.runtime.platform.processes import controlling_terminal
from cluster.text.plaintext import mask_controls
from scenarios.catalog import command_argument, load_incident, load_specs, pack_directory
from scenarios.drill.launch.attach import DrillClient, Role, RunningDrill, attach_to_drill, list_running_drills
from scenarios.drill.launch.checkpoints import claim_checkpoint
from scenarios.drill.launch.factory import load_drill_spec
from scenarios.drill.launch.invitation import Invitation, list_invitations, publish_invitation
from scenarios.drill.launch.selection import find_seed, pick_incident, seeded_specs
from scenarios.drill.saved.resumable import RESUMABLE_S, ClaimedCheckpoint, drill_state, find_expired
from scenarios.spec.causes import cause_names
from tui.cli.drill.choice import DEFAULT_LEVEL
from tui.cli.exits import GOOD
from tui.cli.incident.options import print_progress
from tui.cli.input_lines import InputLines
from tui.cli.launcher_name import with_launcher_name
from tui.cli.user_paths import drills_home
from tui.cli.wrapping import wrap_labelled

POLL_INTERVAL_S = 0.3


def join_drill(role: Role, seed: int | None) -> int:
    """Follow a running drill until it ends or the user types `leave`. Return the exit code.

    `seed` selects the drill, and None selects the newest. Raise `UsageError` if no such drill is running.
    """
    drills = list_running_drills()
    if not drills:
        raise UsageError("no drill is running; start one with `faultline drill`")
    matching = [drill for drill in drills if seed in (None, drill.seed)]
    if not matching:
        raise UsageError(f"no running drill has seed {seed} (running: {_describe_drills(drills)})")
    if len(matching) > 1:
        print_progress(
            f"{len(matching)} drills are running; joining the newest. "
            f"Use --seed to choose another: {_describe_drills(matching)}"
        )
    return asyncio.run(_follow_drill(matching[-1], role))


def _describe_drills(drills: Iterable[RunningDrill]) -> str:
    return ", ".join(f"seed {drill.seed}{_describe_terminal(drill.pid)}" for drill in drills)


def _describe_terminal(pid: int) -> str:
    terminal = controlling_terminal(pid)
    return f" on {terminal}" if terminal else ""


def invite_trainee(slug: str, first_seed: int, level: int, batches: int, cause: str = "") -> int:
    """Invite a trainee to a drill of the incident named `slug`, wait for it to start, and join as the instructor.

    Args:
        first_seed: The lowest random seed that the drill may use.
        batches: How many times the drill runs its workload, or 0 for the level's default.
        cause: The `--cause` option, or "".
    """
    if pack_directory(slug) is not None:  # no seed selects it
        raise UsageError(
            "an instructor can preselect only a built-in incident: have the trainee run `faultline drill "
            f"{command_argument(slug)}`, then use `faultline drill --join instructor`"
        )
    load_incident(slug)
    # A drill's seed determines its incident. The invitation holds a seed that selects `slug`, so that the trainee does
    # not see the name.
    seed = find_seed(slug, load_specs(), first_seed)
    options = f" --level {level}" * (level != DEFAULT_LEVEL) + f" --batches {batches}" * bool(batches)
    options += f" --cause {cause}" * bool(cause)
    spec = load_drill_spec(slug, seed, cause)
    cause_number = cause_names(spec).index(spec.drill.cause_name) + 1 if spec.drill.cause_name else 0
    remote_hint = f"To run the same drill on another machine:\n  faultline drill --seed {seed}{options}"
    local_hint = (
        "Waiting for a trainee. The incident's name will be hidden.\nIn another terminal:\n  faultline drill --join"
    )
    earlier = {*list_running_drills()}
    with ExitStack() as stack:
        try:
            stack.enter_context(publish_invitation(Invitation(seed, level, batches, cause_number)))
        except OSError as error:
            raise EnvironmentFailed(f"cannot open a socket to wait for a trainee: {error.strerror}") from None
        # Print the commands last, because the trainee may run one of them at once.
        print(with_launcher_name(f"{local_hint}\n{remote_hint}"), flush=True)
        while not (
            started := [drill for drill in list_running_drills() if drill.seed == seed and drill not in earlier]
        ):
            time.sleep(POLL_INTERVAL_S)
    return asyncio.run(_follow_drill(started[0], "instructor"))


def find_invited_cause(invitation: Invitation) -> str:
    """Return the name of the cause that the instructor selected, or ""."""
    if not invitation.cause_number:
        return ""
    return cause_names(pick_incident(seeded_specs(load_specs()), invitation.seed))[invitation.cause_number - 1]


def find_drill_for_trainee(seed: int | None, *, interactive: bool) -> Invitation | ClaimedCheckpoint:
    """Return an instructor's invitation if there is one, or else the checkpoint of a disconnected drill to resume.

    A drill is resumed only if `interactive` is true. Raise `UsageError` if there is nothing to join.
    """
    if waiting := [invitation for invitation in list_invitations() if seed in (None, invitation.seed)]:
        return waiting[-1]
    if interactive and (checkpoint := claim_checkpoint(drills_home(), seed)) is not None:
        return checkpoint
    if drills := list_running_drills():
        raise UsageError(f"a trainee is already on call ({_describe_drills(drills)}); use --join observer to watch")
    if interactive and (interrupted := find_expired(drills_home(), seed)) is not None:
        when = time.strftime("%H:%M", time.localtime(interrupted.at_s))
        raise UsageError(
            f"the drill that was disconnected at {when} can no longer be resumed "
            f"(limit: {RESUMABLE_S / 60:.0f} minutes). "
            "Run `faultline drills --score` for its partial score, or `faultline drill` to start another"
        )
    raise UsageError("no instructor is waiting; start a drill on your own with `faultline drill`")


async def _follow_drill(drill: RunningDrill, role: Role) -> int:
    """Follow a drill to its end, rejoining if the trainee disconnects and resumes."""
    current: RunningDrill | None = drill
    while current is not None:
        current = await _wait_for_resume(current) if await _relay_drill(current, role) else None
    return GOOD


async def _wait_for_resume(interrupted: RunningDrill) -> RunningDrill | None:
    """Wait for a drill to be resumed in another process and return it. Return None if it ended or expired."""
    announced = False
    while (state := drill_state(drills_home(), interrupted.seed)) != "ended":
        if resumed := [
            drill for drill in list_running_drills() if drill.seed == interrupted.seed and drill.pid != interrupted.pid
        ]:
            return resumed[-1]
        if state == "resumable" and not announced:
            announced = True
            print(
                with_launcher_name(
                    "The trainee disconnected and can resume with `faultline drill --join`. Press ctrl+c to leave."
                ),
                flush=True,
            )
        await asyncio.sleep(POLL_INTERVAL_S)
    if announced:
        print(f"The drill was not resumed within {RESUMABLE_S / 60:.0f} minutes and has ended.", flush=True)
    return None


async def _relay_drill(drill: RunningDrill, role: Role) -> bool:
    """Print a drill's events, and forward the user's input to the drill.

    Return True if the drill closed the connection, and False if the user left.
    """
    try:
        client = await attach_to_drill(drill, role)
    except OSError:
        raise UsageError("cannot join: the drill has just ended") from None
    lines = _forward_input(client, sys.stdin.fileno())
    try:
        while (message := await client.messages.get()) is not None:
            print(wrap_labelled(mask_controls(f"{message.at_s:6.1f} s  {message.text}")), flush=True)
    finally:
        lines.stop()
    lines.raise_if_failed()
    return not client.has_left


def _forward_input(client: DrillClient, descriptor: int) -> InputLines:
    """Start sending input lines to the drill. EOF leaves the drill only if the input is a terminal."""

    def on_line(line: str) -> None:
        text = mask_controls(line).strip()
        if text.lower() in ("leave", "quit", "q"):
            client.leave()
        elif text and not client.has_left:
            client.send_command(text)

    def on_eof() -> None:
        if os.isatty(descriptor):
            client.leave()

    lines = InputLines(descriptor, on_line, on_eof, client.leave)
    lines.start()
    return lines
