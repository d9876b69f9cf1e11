"""Describes a violation that is about a process: it has exited, or is still starting. The texts still have node IDs."""

from collections.abc import Sequence

from cluster.core.types import NodeId
from cluster.failure_story.model import FailureStory, StoryLine
from cluster.failure_story.records import StoryRecords
from cluster.telemetry.event_types.traffic import StderrLine
from cluster.telemetry.events import CheckStatusChanged, UnexpectedExit

_QUOTE_CHARS_MAX = 200


def quote_log(logged: StderrLine) -> StoryLine:
    text = f"{logged.node} logs: {logged.text[:_QUOTE_CHARS_MAX]}"
    return StoryLine(logged.at_us, "state", (logged.node,), text, is_final=True)


def describe_exit(node: NodeId, exit: UnexpectedExit) -> str:
    if exit.signal:
        return f"{node} was killed by {exit.signal}"
    return f"{node} could not be started" if exit.exit_code is None else f"{node} exited with {exit.exit_code}"


def select_dead_thread(records: StoryRecords, proof: Sequence[StoryLine]) -> list[StoryLine]:
    """Return a line for the likeliest thread that died before the violation, unless the proof quotes its exception."""
    nodes = {node for line in proof for node in line.nodes}
    earlier = [each for each in records.dead_threads.list_deaths() if each.at_us <= proof[-1].at_us]
    death = max(earlier, key=lambda each: (each.is_unexpected, each.node in nodes, each.at_us), default=None)
    if death is None or any(death.error.message in line.text for line in proof):
        return []
    return [StoryLine(death.at_us, "state", (death.node,), death.describe())]


def describe_process(status: CheckStatusChanged, last_write: Sequence[StoryLine]) -> FailureStory | None:
    """Return the story's proof, or None if the violation has no details about a process."""
    detail = status.detail
    if detail is None or not detail.nodes:
        return None
    node = detail.nodes[0]
    if (exit := detail.exit) and (exit.signal or exit.exit_code is not None):
        text = describe_exit(node, exit) + (f" after logging: {exit.log_tail[-1]}" if exit.log_tail else "")
        headline = f"{node} exited on its own." if exit.exit_code == 0 else f"{node} crashed."
        line = StoryLine(exit.at_us, "exit", (node,), text, is_wrong=True)
        remark = f"Hint: {detail.hint}." if detail.hint else ""
        return FailureStory(status.check_name, headline, (line,), remark)
    if detail.progress:
        logged_us, text = detail.progress
        lines = (
            *last_write,
            StoryLine(logged_us, "state", (node,), f"{node} is not ready yet, and logs: {text}"),
            StoryLine(status.at_us, "check", (node,), status.evidence, is_wrong=True),
        )
        headline = f"{node} was still starting when faultline stopped waiting."
        return FailureStory(status.check_name, headline, lines, "Hint: to wait longer, raise time_to_recover.")
    return None
