"""Describes the nodes of a frame as the cards of the cluster picture."""

from collections.abc import Iterator

from cluster.core.raft.state import STOPPED_TIMER_US
from cluster.core.types import MS, NodeId, sorted_by_number
from cluster.debugger.detector.state import is_suspected
from cluster.debugger.picture.contents import JOINT
from cluster.debugger.picture.focus import RAFT, RUMOUR, SUSPICION
from cluster.debugger.picture.frames import Frame
from cluster.debugger.picture.node_states import PicturedNode
from cluster.debugger.traces.participants import is_node
from cluster.text.plaintext import mask_controls
from tui.widgets.cluster_picture.scene import ROLE_WORDS, Label, Node, label_role
from tui.widgets.drawing.node_glyphs import node_glyph
from tui.widgets.drawing.spans import count

_STATE_BY_PROCESS = {"down": "dead", "paused": "paused", "starting": "starting", "unknown": "starting"}


def describe_node(frame: Frame, node: PicturedNode) -> Node:
    state = display_state(frame, node)
    glyph, words = node_glyph(state, ascii=False), ROLE_WORDS[state]
    notes: list[Label] = []
    peer = frame.focus.peer
    if not is_node(node.node):
        state, glyph, words = "dim", "○", ("service",)
    elif node.process != "up":
        words = ("no trace",) if node.process == "unknown" else words
        notes = list(_describe_stopped(frame, node))
    elif frame.focus.protocol == RUMOUR:
        noun = frame.focus.rumour_noun
        state, glyph, words = {
            True: ("good", "◉", (f"has {noun}", noun)),
            False: ("dim", "○", (f"no {noun}", "no")),
            None: ("dim", "◌", ("unknown", "?")),
        }[node.has_rumour]
        if node.has_rumour and node.informant:
            sender = frame.name_of(node.informant)
            notes = [Label((f"from {sender}", f"←{sender}"), "text")]
        elif node.has_rumour and frame.focus.rumour and frame.focus.rumour.origin == node.node:
            notes = [Label(("started it", "origin"), "text")]
    elif frame.focus.protocol == SUSPICION:
        state, glyph, words = _describe_opinion(node, peer)
    else:
        if node.role == "precandidate":
            words = ("pre-candidate", "pre-vote", "pre")
        elif state == "follower" and node.role != "follower":  # a user's own word, or none
            words = (mask_controls(node.role) or "up",)
        notes = list(_describe_votes(frame, node))
    if frame.focus.protocol == SUSPICION and node.node == peer:
        notes.append(Label(("monitored", "peer"), "text"))
    timer = None
    if node.timer_us is not None and node.timer_us < STOPPED_TIMER_US // 2:
        timer = min(1, node.timer_us / frame.timer_max_us)
        left = node.timer_us // MS
        notes.append(Label((f"timeout in {left:>3} ms", f"{left:>3} ms left", f"{left} ms", str(left)), "dim"))
    role = label_role(glyph, words, state)
    name = frame.name_of(node.node)
    if zone := frame.zones.zone_of(node.node):
        name += f" ({zone})"
    return Node(node.node, name, state, role, node.term, tuple(notes), timer, has_heavy_timer=True)


def display_state(frame: Frame, node: PicturedNode) -> str:
    if node.process != "up":
        return _STATE_BY_PROCESS[node.process]
    if node.role == "leader":
        newest_term = max(other.term or 0 for other in frame.nodes if other.role == "leader")
        return "stale" if node.term is not None and node.term < newest_term else "leader"
    if node.role.endswith("candidate"):
        return "candidate"
    return node.role if node.role in ("learner", "observer") else "follower"


def _describe_opinion(node: PicturedNode, peer: NodeId) -> tuple[str, str, tuple[str, ...]]:
    """Return the style, the glyph and the wordings of a running node in a picture of suspicion."""
    if node.node == peer:
        return "good", "◉", ("RUNNING", "UP")
    if node.detector is None:
        return "dim", "◌", ("no report", "?")
    if is_suspected(node.detector):
        return "bad", "!", (f"SUSPECTS {peer}", "SUSPECTS", "SUSP.")
    return "follower", "●", (f"trusts {peer}", "trusts")


def _describe_stopped(frame: Frame, node: PicturedNode) -> Iterator[Label]:
    if node.process == "paused" and frame.focus.protocol == SUSPICION:
        yield Label(("still alive", "alive"), "text")
    if node.role == "leader":
        yield Label(("was leader", "was ★"), "dim")


def _describe_votes(frame: Frame, node: PicturedNode) -> Iterator[Label]:
    if node.suspects:
        names = " ".join(map(frame.name_of, node.suspects))
        yield Label((f"suspects {names}", f"! {names}", f"! {len(node.suspects)}"), "bad")
    is_candidate = node.role.endswith("candidate")
    if not is_candidate:
        if node.rejection is not None and not node.vote:  # otherwise its own vote shows the reason
            reason = node.rejection.text.removeprefix("no:")
            yield Label((f"rejected: {reason}", f"rejects: {reason}", f"no:{reason}"), "bad")
        yield from _describe_joint_role(frame, node)
    if frame.focus.protocol == RAFT and (is_candidate or node.responses):
        voters = sorted_by_number({node.node, *(voter for voter, granted in node.responses if granted)})
        yield _count_votes(frame, len(voters), has_won=not is_candidate)
        yield Label((f"from {' '.join(voters)}", " ".join(voters), ""), "text")
    elif is_candidate and node.vote == node.node:  # a user's node does not report which votes have arrived
        votes = sum((other.vote, other.term) == (node.node, node.term) for other in frame.nodes)
        yield Label((f"{count(votes, 'vote')} cast", "■" * votes), "title")
    elif node.vote not in ("", node.node) and node.role not in ("learner", "observer"):  # it would suggest a voter
        name = frame.name_of(node.vote)
        yield Label((f"voted for {name}", f"voted {name}", f"for {name}"), "text")
    elif node.vote and node.role == "follower":
        yield Label(("voted for itself", "voted self", "self"), "text")


def _count_votes(frame: Frame, votes: int, *, has_won: bool) -> Label:
    """Return a box for each vote that a majority needs. In joint consensus, no single number is enough."""
    if frame.membership is None or frame.membership.is_joint:
        return Label((count(votes, "vote"), "■" * votes), "title")
    needed = votes if has_won else len(frame.membership.voters) // 2 + 1  # voters may have joined since a win
    boxes = ("■" * votes).ljust(needed, "□")
    return Label((f"votes {' '.join(boxes)}", f"votes {boxes}", " ".join(boxes), boxes, f"{votes}/{needed}"), "title")


def _describe_joint_role(frame: Frame, node: PicturedNode) -> Iterator[Label]:
    if frame.quorum is None or node.log is None or not (membership := frame.quorum.membership).is_joint:
        return
    index = frame.quorum.membership_index
    # A node uses a configuration only once the entry is in its own log.
    if frame.contents.get((index, node.log.term_at(index) or 0)) == JOINT:
        sets = {"old": membership.outgoing, "new": membership.voters}
        if name := "+".join(name for name, voters in sets.items() if node.node in voters):
            yield Label((f"{name} voter", name), "accent")
