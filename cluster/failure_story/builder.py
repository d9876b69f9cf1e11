"""Builds the story of a failure from its proof, the causes that reruns found, and the likeliest other causes."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import combinations, pairwise
from operator import attrgetter

from msgspec.structs import replace

from cluster.core.types import MS, SECOND, Micros
from cluster.failure_story.applications.checks import CheckStory, describe_check
from cluster.failure_story.applications.request_choice import Link, RequestChoice
from cluster.failure_story.applications.request_wording import label_request
from cluster.failure_story.applications.requests import RequestStory
from cluster.failure_story.context import Context
from cluster.failure_story.diagnosis import Cause, Diagnosis, summarize_experiments
from cluster.failure_story.legacy import read_cause
from cluster.failure_story.milestones import add_milestones
from cluster.failure_story.model import FailureStory, StoryLine
from cluster.failure_story.processes import select_dead_thread
from cluster.failure_story.proofs import DURABILITY, describe_violation
from cluster.failure_story.records import StoryRecords
from cluster.failure_story.suspects import CONNECTION_VERBS, EXIT, PARTITION_VERBS, Fault, Focus, Rating
from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.event_types.traffic import CrashObserved, LostChange
from cluster.telemetry.reducers.freeze import lab_duration_us
from cluster.text.phrases import format_count, join_words
from cluster.text.plaintext import mask_controls

# With these limits, even the story of a long run fits on a screen. A cause is always shown.
_FAULTS_MAX = 3
_ROLES_MAX = 3
_PROOF_LINES_MAX = 8
# The singular and any irregular plural for the verb of each fault. All other verbs are network faults.
_NOUNS = {
    "": ("manual command",),
    "crash": ("crash", "crashes"),
    "power": ("power loss", "power losses"),
    "stop": ("shutdown",),
    "disk": ("disk fault",),
    "lose-request": ("lost request",),
    "lose-response": ("lost response",),
    "lose-connection": ("lost connection",),
    "delay-response": ("late response",),
    **{verb: (verb,) for verb in ("pause", "wipe", "action", EXIT)},
    **dict.fromkeys(PARTITION_VERBS, ("partition",)),
    **dict.fromkeys(("skew", "drift"), ("clock fault",)),
}
_EXT4_ADVICE = {"replace": "sync the file before renaming it.", "journal": "sync the directory after that change."}


def rank_check(check: str) -> int:
    """Order the checks that one run violates. A lost write is the easiest to follow, and a warning says least."""
    return {DURABILITY: 0, "revisions": 2, "availability": 2, "strict": 3}.get(check, 1)


def build_failure_story(
    records: StoryRecords, diagnosis: Diagnosis | None = None, check: str = ""
) -> FailureStory | None:
    """Return the story of a check, or None if it was not violated. The default is the diagnosed or the clearest one."""
    check = check or (diagnosis.check if diagnosis else min(records.violations, key=rank_check, default=""))
    if records.opened is None or check not in records.violations:
        return None
    if diagnosis is None or diagnosis.check != check:
        diagnosis = Diagnosis(check)
    context = Context(records, records.opened)
    story = describe_violation(records, context.view, records.violations[check])
    proof = sorted(story.lines, key=attrgetter("at_us"))
    is_application_check = check in records.opened.checks
    evidence = records.violations[check].evidence if is_application_check else ""
    requests = RequestStory(records, evidence, {each.node: each.name for each in context.view.servers})
    # The requests with the check's ID narrow its proof from the whole run to their nodes and times.
    named = requests.describe_named()
    clues = [*named, *(replace(line, is_final=True) for line in proof)] if named else proof
    focus = Focus(clues, story.since_us, len(context.view.nodes))
    proof = [line for line in proof if line.is_wrong or line in proof[-_PROOF_LINES_MAX:]]
    causes = list(map(read_cause, diagnosis.causes))
    ranked = focus.rank(context.faults)
    if is_application_check and not named:  # without a clue, a longer fault is the likelier one
        ranked.sort(key=lambda fault: (focus.rate(fault), fault.line.at_us - fault.ended_us))
    faults = _select_faults(context, focus, ranked, diagnosis)
    if is_application_check and not diagnosis.causes:
        destructive = [fault for fault in faults if focus.rate(fault) is Rating.DESTRUCTIVE]  # no request shows that
        linked = _select_by_requests(requests.choice, focus, ranked, faults)
        faults = list(dict.fromkeys(destructive[:1] + linked))[:_FAULTS_MAX]
    roles = _list_roles(context, focus, proof)
    request_lines, request_remark = requests.describe_all(faults) if faults or is_application_check else ([], "")
    for fault in faults:
        _name_struck_request(fault, request_lines)
    lines = [line for fault in faults for line in _describe_fault(fault, focus, proof)]
    has_fault = any(fault.verb != EXIT for fault in ranked)
    addition = CheckStory()
    if is_application_check:
        addition = describe_check(records, context.view, diagnosis, has_fault=has_fault)
    elif context.view.is_application and focus.has_exit and not has_fault:
        addition = CheckStory(f"Without any fault, {story.headline}")
    lines += [*request_lines, *requests.quote_error(faults), *addition.lines]
    lines += [*_select_roles(roles, faults, focus, proof), *select_dead_thread(records, proof), *proof]
    lines = add_milestones(
        sorted(_add_causes(lines, causes, records.crashes), key=_order_line), list(records.milestones)
    )
    omitted = {
        "other role change": sum(line.at_us >= lines[0].at_us and line not in lines for line in roles),
        "other witness row": sum(line not in lines for line in story.lines),
    }
    verbatim = [*addition.advice, *addition.remarks, request_remark]
    remarks = [*story.remark.splitlines(), *dict.fromkeys(line.remark for line in lines), *verbatim]
    remarks.append("" if has_fault else "No injected fault precedes this.")
    remarks.append(_describe_omissions(focus, [fault for fault in ranked if fault not in faults], omitted))
    if has_fault or not addition.headline:  # otherwise there is no fault for a rerun to test
        remarks.append(_describe_reruns(diagnosis))

    def display(text: str, *, is_users: bool = False) -> str:
        text = " ".join(text.splitlines())
        return mask_controls(text if is_users else name_servers(context.view, text))  # "n1" can be an order's ID

    times = _format_times([lab_duration_us(context.view, records.opened.at_us, line.at_us) for line in lines])
    shown = [
        replace(line, time=time, text=display(line.text, is_users=line.kind == "request"))
        for line, time in zip(lines, times, strict=True)
    ]
    match shown:
        # The final reads wait until one leader remains, so these two are one moment.
        case [*_, StoryLine(kind="role") as role, last] if check == DURABILITY and role.time == last.time:
            shown[-2:] = [replace(last, nodes=last.nodes + role.nodes, text=f"{role.text}, and {last.text}")]
    remark = "\n".join(display(each, is_users=each in verbatim) for each in remarks if each)
    headline = display(addition.headline or story.headline, is_users=is_application_check)
    return FailureStory(check, headline, tuple(shown), remark, advice=addition.advice, followed_id=requests.trail.id)


def _describe_reruns(diagnosis: Diagnosis) -> str:
    if (diagnosis.runs or diagnosis.untested) and not diagnosis.causes:
        return f"Cause: {summarize_experiments(diagnosis)}."
    if not diagnosis.runs and not diagnosis.runs_max:
        return "The causes are not yet established: no rerun has tested these events."
    return ""


def _order_line(line: StoryLine) -> tuple[Micros, bool, int, int]:
    """Within one instant, a server can be killed, lose data, restart and be killed again, by the next fault."""
    return line.at_us, not line.fault, line.fault, {"request": -1, "disk": 1, "repair": 2}.get(line.kind, 0)


def _select_faults(context: Context, focus: Focus, ranked: Sequence[Fault], diagnosis: Diagnosis) -> list[Fault]:
    numbers = {cause.number for cause in diagnosis.causes if cause.kind == "fault"}
    decisive = [fault for fault in context.faults if fault.line.fault in numbers]
    others = [fault for fault in ranked if fault not in decisive]
    if not diagnosis.runs:  # otherwise the run is shrunk, and even its unlikely faults could not be removed
        others = focus.select(others)
    shown = decisive + others[: max(0, _FAULTS_MAX - len(decisive))]
    # Most bugs that need an action also need some outages, which would crowd it out.
    actions = [fault for fault in (*shown, *others) if fault.verb == "action"]
    return shown + [fault for fault in actions[:1] if fault not in shown]


def _select_by_requests(
    choice: RequestChoice, focus: Focus, ranked: Sequence[Fault], timely: list[Fault]
) -> list[Fault]:
    """Return the faults that an application's requests connect with its failure, or else the `timely` ones."""
    links = {fault: choice.rate(fault) for fault in ranked if fault.had_effect}
    closest = sorted(links, key=links.__getitem__)
    if linked := [fault for fault in closest if links[fault] <= Link.STRUCK_HANDLER]:
        return [fault for fault in linked if links[fault] is links[linked[0]]][:_FAULTS_MAX]
    if marking := [fault for fault in closest if links[fault] is Link.LEFT_MARK]:
        return marking[:1]
    if choice.find_race(faults=()):  # it needs no fault, so any fault would only distract
        return []
    interrupting = [each for each in timely if choice.is_interrupted_by(each) and focus.rate(each) <= Rating.DIRECT]
    at_writes = [fault for fault in closest if links[fault] is Link.STRUCK_WRITE]
    return interrupting or at_writes[:1] or timely


def _name_struck_request(fault: Fault, request_lines: Sequence[StoryLine]) -> None:
    """Add the moment of a pause or a crash to its line, if the story shows the request at which it struck."""
    if fault.request is None or fault.verb in CONNECTION_VERBS:
        return
    if not any(line.request == fault.request for line in request_lines):
        return
    text = f"{fault.line.text} before it reads the response"
    earlier = sorted((line for line in request_lines if line.at_us <= fault.line.at_us), key=_order_line)
    if not earlier or earlier[-1].request != fault.request:
        text += f" to `{label_request(fault.request, '')}`"
    fault.line = replace(fault.line, text=text)


def _describe_fault(fault: Fault, focus: Focus, proof: Sequence[StoryLine]) -> Iterator[StoryLine]:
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


def _list_roles(context: Context, focus: Focus, proof: Sequence[StoryLine]) -> list[StoryLine]:
    """List the leader changes and an accused node's role changes, except those that the proof shows itself."""
    if len(context.view.nodes) == 1 and not focus.accused:
        return []
    roles = [line for line in context.roles.other_changes if line.nodes[0] in focus.accused]
    roles = [line for line in roles if proof[0].at_us <= line.at_us] + context.roles.leader_changes
    stated = {(line.at_us, line.nodes) for line in proof if line.kind == "state"}
    roles = [line for line in roles if line.at_us <= proof[-1].at_us and (line.at_us, line.nodes) not in stated]
    return sorted(roles, key=attrgetter("at_us"))


def _select_roles(
    roles: Sequence[StoryLine], faults: Sequence[Fault], focus: Focus, proof: Sequence[StoryLine]
) -> list[StoryLine]:
    def rank(line: StoryLine) -> tuple[bool, Micros]:
        if line.nodes[0] in focus.accused:
            return False, abs(line.at_us - focus.until_us)
        # A lost write is read only at the end of the run, so the events near the proof's first line say the most.
        return True, abs(line.at_us - proof[0].at_us)

    began_us = min(line.at_us for line in (*(fault.line for fault in faults), *proof))
    candidates = [line for line in roles if line.at_us >= began_us]
    if not any(fault.names_leader for fault in faults):
        candidates += [line for line in roles if line.at_us < began_us][-1:]
    return sorted(candidates, key=rank)[:_ROLES_MAX]


def _add_causes(lines: list[StoryLine], causes: Sequence[Cause], crashes: Iterable[CrashObserved]) -> list[StoryLine]:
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


def _describe_omissions(focus: Focus, faults: Sequence[Fault], others: dict[str, int]) -> str:
    """Count the omitted faults, by kind if they are plausible causes, and the `others`, by their noun."""
    plausible = [fault.verb for fault in faults if focus.rate(fault) < Rating.UNLIKELY]
    unlikely = [fault.verb for fault in faults if focus.rate(fault) is Rating.UNLIKELY]
    kinds = Counter(_NOUNS.get(verb, ("network fault",)) for verb in plausible)
    suspects = join_words([format_count(count, *nouns) for nouns, count in kinds.items()])
    totals = Counter("other exit" if verb == EXIT else "less likely fault" for verb in unlikely) + Counter(others)
    counts = [format_count(count, noun) for noun, count in totals.items()]
    parts = filter(None, (suspects and f"{suspects} that could also be the cause", join_words(counts)))
    return f"Not shown: {text}." if (text := "; ".join(parts)) else ""


def _format_times(times_us: Sequence[Micros]) -> list[str]:
    """Use the fewest digits that show each gap of a tenth of the story. The lines' order shows the smaller ones."""
    gap_min_us = max(MS, (times_us[-1] - times_us[0]) // 10)
    gaps = [(earlier, later) for earlier, later in pairwise(times_us) if later - earlier >= gap_min_us]
    for digits in (1, 2, 3):
        if all(round(earlier / SECOND, digits) != round(later / SECOND, digits) for earlier, later in gaps):
            break
    return [f"{at_us / SECOND:.{digits}f} s" for at_us in times_us]
