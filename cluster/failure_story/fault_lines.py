"""Writes a story's lines about its faults, the data that they destroyed, and the causes that reruns found."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import combinations
from operator import attrgetter

from msgspec.structs import replace

from cluster.failure_story.applications.request_wording import label_request
from cluster.failure_story.diagnosis import Cause
from cluster.failure_story.model import StoryLine, order_line
from cluster.failure_story.suspects import CONNECTION_VERBS, Fault, Focus
from cluster.telemetry.event_types.traffic import CrashObserved, LostChange
from cluster.text.phrases import format_count
from cluster.text.plaintext import mask_controls

_EXT4_ADVICE = {"replace": "sync the file before renaming it.", "journal": "sync the directory after that change."}


def describe_fault(fault: Fault, focus: Focus, proof: Sequence[StoryLine]) -> Iterator[StoryLine]:
    """Yield a fault's line, and those of its effects."""
    nodes = dict.fromkeys(node for line in proof for node in line.nodes)
    cuts = [f"{node} from {peer}" for node, peer in combinations(nodes, 2) if peer in fault.blocked.get(node, ())]
    yield replace(fault.line, text=f"{fault.line.text}, which separates {cuts[0]}") if cuts else fault.line
    losses = [_describe_loss(fault, crash, focus) for crash in fault.crashes if crash.lost]
    for line in (*losses, *fault.repairs.values()):
        # Of a fault on several nodes, only the effects on the proof's nodes are worth their lines.
        if line.at_us <= proof[-1].at_us and (line.nodes[0] in nodes or line.nodes == fault.line.nodes):
            yield line
    # A first state shows what has survived a restart. Without it, any later bug would look like a missing sync.
    yield from (line for line in fault.first_states if line.nodes[0] in focus.accused and line.at_us < focus.until_us)


def _describe_loss(fault: Fault, crash: CrashObserved, focus: Focus) -> StoryLine:
    # A server also loses old changes that do not matter, such as those of its lock files.
    timely = [each for each in crash.lost if each.at_us >= focus.since_us] or crash.lost[-1:]
    # An empty file is the likeliest reason why a server cannot start. A replaced one had data that the server expects.
    emptied = [each for each in timely if each.emptied and focus.has_exit]
    change = max(emptied, key=lambda each: bool(each.ext4_rule), default=timely[0])
    line = StoryLine(crash.at_us, "disk", (crash.node,), "", fault=fault.line.fault)
    return _describe_change(line, change, crash.lost_count - 1)


def _describe_change(line: StoryLine, change: LostChange, other_count: int = 0) -> StoryLine:
    more = f", and {format_count(other_count, 'other change')}" if other_count else ""
    effect = f", which leaves `{change.emptied}` empty" if change.emptied else ""
    remark = f"POSIX allows the loss of '{change.text}', but ext4's defaults prevent it. To be safe elsewhere, "
    return replace(
        line,
        text=f"{line.nodes[0]} loses the unsynced '{change.text}'{more}{effect}",
        remark=remark + _EXT4_ADVICE[change.ext4_rule] if change.ext4_rule else "",
    )


def add_causes(lines: list[StoryLine], causes: Sequence[Cause], crashes: Iterable[CrashObserved]) -> list[StoryLine]:
    changes = {(crash.node, each.at_us, each.text): each for crash in crashes for each in crash.lost}
    for cause in causes:
        rerun = mask_controls(f"{cause.condition}, the check passes")
        if cause.kind == "fault":
            lines = [
                replace(line, rerun=rerun) if (line.kind, line.fault) == ("fault", cause.number) else line
                for line in lines
            ]
            continue
        line = StoryLine(cause.at_us, "cause", (cause.node,), cause.event, message=next(iter(cause.messages), 0))
        if cause.kind == "unsynced-write":  # the cause has the time of the write, and not of its loss
            losses = (each for each in lines if (each.kind, each.nodes) == ("disk", line.nodes))
            loss = min((each for each in losses if each.at_us >= line.at_us), key=attrgetter("at_us"), default=None)
            lines = [each for each in lines if each is not loss]
            change = changes.get((cause.node, cause.at_us, cause.event), LostChange(cause.at_us, cause.event))
            line = _describe_change(loss or line, change)
        lines.append(replace(line, rerun=rerun))
    return lines


def name_struck_request(fault: Fault, request_lines: Sequence[StoryLine]) -> None:
    """Add the moment of a pause or a crash to its line, if the story shows the request at which it struck."""
    if fault.request is None or fault.verb in CONNECTION_VERBS:
        return
    if not any(line.request == fault.request for line in request_lines):
        return
    text = f"{fault.line.text} before it reads the response"
    earlier = sorted((line for line in request_lines if line.at_us <= fault.line.at_us), key=order_line)
    if not earlier or earlier[-1].request != fault.request:
        text += f" to `{label_request(fault.request, '')}`"
    fault.line = replace(fault.line, text=text)
