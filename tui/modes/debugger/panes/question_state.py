"""The state behind the answer in the WHY pane, such as φ at a suspicion, for the top of the MESSAGE pane."""

from collections.abc import Iterator, Sequence

from cluster.debugger.answers.reasons import Reason
from cluster.debugger.claims import Claim, InputHandled
from cluster.debugger.detector.claims import PhiReading, SuspicionEnded
from cluster.debugger.detector.rendering import format_phi
from cluster.debugger.gossip.claims import RumourCoverage, RumourRelayed
from cluster.debugger.gossip.rendering import format_nodes
from cluster.debugger.raft.claims import RaftEffects, RoleChange
from cluster.debugger.raft.entry_claims import EntryCommitted, EntryNotCommitted
from cluster.text.durations import format_duration, format_precise_duration


def list_state(reasons: Sequence[Reason]) -> list[tuple[str, str]]:
    """Return the labels and values of the first of `reasons` that has such state."""
    return next(filter(None, (list(_list_claim_state(reason.claim)) for reason in reasons)), [])


def _list_claim_state(claim: Claim | None) -> Iterator[tuple[str, str]]:
    match claim:
        case PhiReading():
            yield claim.subject, f"{'suspected' if claim.is_suspected else 'not suspected'} by {claim.node}"
            if claim.detector != "timeout":
                yield "φ", f"{format_phi(claim.phi)}, threshold {claim.threshold:g}"
            silence = format_precise_duration(claim.silence_us)
            yield "silence", f"{silence}, limit {format_precise_duration(claim.limit_us)}"
        case SuspicionEnded():
            yield claim.subject, f"cleared by {claim.node}"
            yield "silence", format_duration(claim.silence_us)
        case RumourCoverage():
            yield "reached", format_nodes(claim.reached)
            yield "missing", format_nodes(claim.missing) or "none"
        case RumourRelayed():
            yield claim.node, f"learns {claim.text!r}"
        case EntryCommitted(quorum=quorum) | EntryNotCommitted(quorum=quorum) if quorum is not None:
            for voters in quorum.sets:
                yield "on disk", format_nodes(voters.synced) or "none"
                yield "quorum", f"{voters.needed} of {len(voters.voters)}"
        case InputHandled(effects=RaftEffects(role=RoleChange(after="leader", cause=cause))) if cause is not None:
            yield "votes", f"{format_nodes(cause.nodes)} for {claim.node}"
