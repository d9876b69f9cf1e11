"""Builds the *conclusion* of a `why` answer: its opening sentence, which states the event and its main cause."""

from __future__ import annotations

from collections.abc import Sequence

from cluster.causes import claims
from cluster.causes.claims import Claim
from cluster.causes.rendering import describe_effect_list, format_loss_cause, render
from cluster.causes.trace import RunTrace
from cluster.commands import display_command
from cluster.commands.injected_bugs import INJECTED_BUGS
from cluster.core.effects import FORGET
from cluster.telemetry.check_names import display_check
from cluster.text.phrases import join_words


def conclude(trace: RunTrace, answer: Sequence[Claim], injected_bugs: Sequence[str] = ()) -> str:
    """Return the conclusion of an answer. For user-supplied nodes, most causes are only inferred, and it is ""."""
    if not answer:
        return ""
    chain = [each for claim in answer for each in (claim.claims if isinstance(claim, claims.Omitted) else (claim,))]
    if trace.protocols.has_user_nodes:
        text = _ask_protocols(trace, chain)
        return f"{text}." if text else ""
    if isinstance(chain[0], claims.InvariantViolated):
        text = _conclude_violation(chain[0], [name for name in injected_bugs if name in INJECTED_BUGS])
        cause = _ask_protocols(trace, chain)
        return f"{text} {cause}." if cause else text
    text = _ask_protocols(trace, chain) or _conclude_generic(chain)
    # `why n3` also asks about the node's present state, unless n3 changed its role at this very step.
    active = [
        claim for claim in chain[1:] if isinstance(claim, claims.FaultActive) and claim.until_step > chain[0].step
    ]
    if active:
        text += f". Faults on {active[0].node} now: {'; '.join(display_command(claim.command) for claim in active)}"
    return f"{text}." if text.startswith(tuple(trace.nodes)) else f"{text[0].upper()}{text[1:]}."


def _ask_protocols(trace: RunTrace, chain: Sequence[Claim]) -> str:
    first = chain[0]
    # An input without effects only introduces the event that it triggered, such as a suspicion.
    is_introduction = isinstance(first, claims.InputHandled) and not describe_effect_list(first.effects)
    if is_introduction and chain[1:] and any(map(trace.protocols.describe_events, trace.turns_at(first.step))):
        chain = chain[1:] if chain[1].step == first.step else chain
    return next(filter(None, (explainer.conclude(trace, chain) for explainer in trace.protocols.explainers)), "")


def _conclude_generic(chain: Sequence[Claim]) -> str:
    match chain:
        case [claims.ProcessStateChanged(node=node, state="down"), *later]:
            forget = claims.OperatorInput(FORGET, node)
            if any(isinstance(claim, claims.InputHandled) and claim.input == forget for claim in later):
                return f"{node} crashed and was then forgotten, so it is no longer part of the cluster"
        case [claims.MessageLost(message=message, cause=cause, fault=fault), *_]:
            return (
                f"{message.sender}'s {message.kind} to {message.receiver} was lost: {format_loss_cause(cause, fault)}"
            )
        case [claims.InputHandled(input=claims.MessageInput(message=message)) as received, *earlier]:
            effects = describe_effect_list(received.effects)
            event = f"receives {message.kind} from {message.sender}"
            if effects:
                return f"{received.node} {effects} because it {event}"
            origin = next((claim for claim in earlier if isinstance(claim, claims.InputHandled)), None)
            if origin is not None and origin.node == message.sender:
                return f"{received.node} {event} because {render(origin)}"
    return render(chain[0])


def _conclude_violation(violation: claims.InvariantViolated, bugs: Sequence[str]) -> str:
    """Name no fault, because a correct protocol keeps its invariants under faults."""
    text = f"The check '{display_check(violation.invariant)}' failed: {violation.evidence}."
    if len(bugs) == 1:
        return f"{text} The injected bug {bugs[0]} {INJECTED_BUGS[bugs[0]].description}."
    return f"{text} The run has the injected bugs {join_words(bugs)}." if bugs else text
