"""Builds the *conclusion* of a `why` answer: its opening sentence, which states the event and its main cause."""

from collections.abc import Sequence

from cluster.commands import display_command
from cluster.commands.injected_bugs import INJECTED_BUGS
from cluster.core.effects import FORGET
from cluster.debugger import claims
from cluster.debugger.answers.rendering import describe_effect_list, format_loss_cause, render
from cluster.debugger.blockers import Cause, capitalize_unless_node
from cluster.debugger.claims import Claim
from cluster.debugger.traces.trace import RunTrace
from cluster.scripts.expectation import CHECK_NAME
from cluster.telemetry.display.check_names import display_check
from cluster.text.phrases import join_words


def conclude(trace: RunTrace, answer: Sequence[Claim], injected_bugs: Sequence[str] = ()) -> Cause:
    """Return the conclusion of an answer. For user-supplied nodes, most causes are only inferred, and it is empty."""
    if not answer:
        return Cause()
    chain = [each for claim in answer for each in (claim.claims if isinstance(claim, claims.Omitted) else (claim,))]
    cause = _ask_protocols(trace, chain)
    if trace.protocols.has_user_nodes:
        return cause.within("", ".") if cause.text else cause
    if isinstance(chain[0], claims.InvariantViolated):
        failure = _conclude_violation(chain[0], chain, [name for name in injected_bugs if name in INJECTED_BUGS])
        return failure.then(" ", _finish_sentence(cause))
    if not cause.text:
        cause = _conclude_generic(chain)
    # `why n3` also asks about the node's present state, unless n3 changed its role at this very step.
    active = [
        claim for claim in chain[1:] if isinstance(claim, claims.FaultActive) and claim.until_step > chain[0].step
    ]
    if active:
        commands = "; ".join(display_command(claim.command) for claim in active)
        cause = cause.within("", f". Faults on {active[0].node} now: {commands}")
    return _finish_sentence(cause)


def _finish_sentence(cause: Cause) -> Cause:
    if not cause.text:
        return cause
    return cause._replace(text=f"{capitalize_unless_node(cause.text)}.")


def _ask_protocols(trace: RunTrace, chain: Sequence[Claim]) -> Cause:
    first = chain[0]
    # An input without effects only introduces the event that it triggered, such as a suspicion.
    is_introduction = isinstance(first, claims.InputHandled) and not describe_effect_list(first.effects)
    if is_introduction and chain[1:] and any(map(trace.protocols.describe_events, trace.turns_at(first.step))):
        chain = chain[1:] if chain[1].step == first.step else chain
    causes = (explainer.conclude(trace, chain) for explainer in trace.protocols.explainers)
    return next((cause for cause in causes if cause.text), Cause())


def _conclude_generic(chain: Sequence[Claim]) -> Cause:
    match chain:
        case [claims.ProcessStateChanged(node=node, state="down"), *later]:
            crashes = frozenset([claim.fault for claim in later[:1] if isinstance(claim, claims.FaultStarted)])
            forget = claims.OperatorInput(FORGET, node)
            if any(isinstance(claim, claims.InputHandled) and claim.input == forget for claim in later):
                return Cause(f"{node} crashed and was then forgotten, so it is no longer part of the cluster", crashes)
            return Cause(render(chain[0]), crashes)
        case [claims.MessageLost(message=message, cause=cause, fault=fault), *_]:
            text = f"{message.sender}'s {message.kind} to {message.receiver} was lost"
            return Cause(f"{text}: {format_loss_cause(cause, fault)}", frozenset([fault] if fault else []))
        case [claims.InputHandled(input=claims.MessageInput(message=message)) as received, *earlier]:
            effects = describe_effect_list(received.effects)
            event = f"receives {message.kind} from {message.sender}"
            if effects:
                return Cause(f"{received.node} {effects} because it {event}")
            origin = next((claim for claim in earlier if isinstance(claim, claims.InputHandled)), None)
            if origin is not None and origin.node == message.sender:
                return Cause(f"{received.node} {event} because {render(origin)}")
    return Cause(render(chain[0]))


def _conclude_violation(violation: claims.InvariantViolated, chain: Sequence[Claim], bugs: Sequence[str]) -> Cause:
    """A correct protocol keeps its invariants under faults, so name none, unless it erased a disk."""
    check = display_check(violation.invariant)
    text = f"The check '{check}' failed: {violation.evidence}."
    if len(bugs) == 1:
        return Cause(f"{text} The injected bug {bugs[0]} {INJECTED_BUGS[bugs[0]].description}.")
    if bugs:
        return Cause(f"{text} The run has the injected bugs {join_words(bugs)}.")
    cause = Cause(text)
    for claim in chain if violation.invariant != CHECK_NAME else ():
        if isinstance(claim, claims.FaultStarted) and claim.command.partition(" ")[0] == "wipe":
            wipe = f"Raft relies on what a node has stored, which '{claim.command}' erased (fault #{claim.fault})."
            cause = cause.then(" ", Cause(wipe, frozenset([claim.fault])))
    return cause
