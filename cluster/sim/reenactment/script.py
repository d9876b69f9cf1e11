"""Saves the commands of a live run as a script for `faultline live --script`.

A script has no steering, so it may elect other leaders. It therefore keeps roles such as `leader`, and expects nothing.
"""

from __future__ import annotations

import shlex
from collections.abc import Sequence

from cluster.commands import Command, display_command, model
from cluster.commands.script import without_comment
from cluster.core.errors import UsageError
from cluster.core.types import SECOND
from cluster.sim.reenactment.live_commands import list_commands
from cluster.sim.reenactment.live_run import LiveRun
from cluster.sim.reenactment.start import DEFAULT_RATE, find_profile_policy, list_tuning_changes
from cluster.telemetry.events import Event, LabOpened
from cluster.telemetry.rumours import STARTUP_RUMOUR
from cluster.text.escaping import escape_controls


def format_script(events: Sequence[Event]) -> str:
    """Return the script of a run, from the events that `LiveRun` takes. Raise `UsageError` if it has no command."""
    run = LiveRun(events)
    options = _list_options(run.lab)
    if not run.elections:
        raise UsageError("the cluster has not elected a leader, and a script's times count from that moment")
    commands = [each for each in list_commands(run, includes_startup=False) if not _is_automatic(each.command)]
    if not commands:
        raise UsageError("this run has no command to save")
    lines = [
        f"# faultline live {shlex.join(options)} --script FILE",
        "# Chance decides each election again, so other nodes may win.",
    ]
    for each in commands:
        at_us = max(0, each.at_us - run.elections[0].at_us)
        line = f"at {at_us / SECOND:.3f} {display_command(each.requested.canonical())}"
        if without_comment(line) != line:
            line = f"# Left out, because '#' starts a comment in a script: {line}"
        lines.append(line)
    return "".join(f"{escape_controls(line)}\n" for line in lines)


def _is_automatic(command: Command) -> bool:
    return isinstance(command, model.Rumour) and command.text == STARTUP_RUMOUR


def _list_options(lab: LabOpened) -> list[str]:
    options = ["--nodes", str(len(lab.nodes)), "--seed", str(lab.seed)]
    if len(lab.voters) != min(len(lab.nodes), 5):
        options += ["--voters", str(len(lab.voters))]
    if lab.profile != "demo":
        options += ["--profile", lab.profile]
    if lab.workload_rate not in (None, DEFAULT_RATE):
        options += ["--rate", f"{lab.workload_rate:g}"]
    for bug in lab.injected_bugs:
        options += ["--break", bug]
    for name, value in list_tuning_changes(find_profile_policy(lab), lab.tuning):
        options += ["--set", f"{name}={value}"]
    return options
