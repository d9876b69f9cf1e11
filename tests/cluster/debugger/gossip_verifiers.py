"""The verifiers of the gossip and failure detector claims. Importing this module adds them to `VERIFIERS`.

The window's statistics and φ are recomputed here from the raw intervals, without the detector's code.
"""

import math
import statistics

from cluster.core.effects import ClientBatch, FromClient, FromPeer, OperatorCommand, Retune
from cluster.core.raft.ready import Persisted
from cluster.debugger import claims
from cluster.debugger.detector import claims as detector_claims
from cluster.debugger.gossip import claims as gossip_claims
from tests.cluster.debugger.verifiers import (
    check_losses,
    check_received,
    is_raft,
    require,
    require_any,
    require_equal,
    verifies,
)


def require_turn(claim, facts, check):
    require_any(facts.truth.turns_at(claim.node, claim.step), check)


def running_nodes(facts, step):
    return [node for node in facts.truth.setup.members if facts.truth.process(node, step) != "down"]


def require_nodes(claimed, real, facts, what):
    """Require exactly the real nodes, or some of them if the trace is incomplete."""
    require(set(claimed) <= set(real) if facts.has_gap() else set(claimed) == set(real), f"{what} are {real}")


# ---- gossip ----------------------------------------------------------------------------------------------------------


@verifies(gossip_claims.SettingsApplied)
def verify_settings_applied(claim, facts):
    def check(turn):
        require(isinstance(turn.input, Retune), "the node was not retuned")
        detect = turn.gossip.detect_policy
        gossip = turn.gossip.gossip_policy
        require_equal(
            (claim.detector, claim.threshold, claim.acceptable_pause_us, claim.timeout_us),
            (detect.decider, detect.threshold, detect.acceptable_pause_us, detect.timeout_us),
            "the detector's settings",
        )
        require_equal((claim.fanout, claim.interval_us), (gossip.fanout, gossip.interval_us), "the gossip settings")

    require_turn(claim, facts, check)


@verifies(gossip_claims.GossipLost)
def verify_gossip_lost(claim, facts):
    messages = check_losses(claim.losses, facts)
    require_equal(claim.step, min(message.lost_step for message in messages), "the step of the first loss")
    require(not any(map(is_raft, messages)), "a message is not gossip")
    routes = {frozenset((message.sender, message.receiver)) for message in messages}
    require_equal({frozenset((claim.node, peer)) for peer in claim.peers}, routes, "the routes")
    is_outgoing = all(message.sender == claim.node for message in messages) and claim.losses.cause != "down"
    require(is_outgoing or not claim.is_reply_path, "the network did not lose only the node's own messages")


def check_heartbeat_advanced(claim, subject, turn):
    require_equal((claim.generation, claim.heartbeat), turn.gossip.heartbeat(subject), "the heartbeat")
    require(turn.gossip_before.heartbeat(subject) != turn.gossip.heartbeat(subject), "the heartbeat did not advance")


@verifies(gossip_claims.HeartbeatProduced)
def verify_heartbeat_produced(claim, facts):
    require_turn(claim, facts, lambda turn: check_heartbeat_advanced(claim, claim.node, turn))


@verifies(gossip_claims.HeartbeatReceived)
def verify_heartbeat_received(claim, facts):
    def check(turn):
        check_received(claim.message_id, claim.sender, turn, facts)
        check_heartbeat_advanced(claim, claim.subject, turn)

    require_turn(claim, facts, check)


@verifies(gossip_claims.HeartbeatComparison)
def verify_heartbeat_spread(claim, facts):
    def heartbeat_at(node):
        return facts.truth.gossip(node, claim.step).heartbeat(claim.subject)

    require_equal(claim.process_state, facts.truth.process(claim.subject, claim.step), "the subject's process")
    require_equal(
        (claim.known, claim.newest), (heartbeat_at(claim.node), heartbeat_at(claim.subject)), "the heartbeats"
    )
    others = [node for node in running_nodes(facts, claim.step) if node != claim.subject]
    holders = [node for node in others if (heartbeat_at(node) or ()) > (claim.known or ())]
    require_nodes(claim.holders, holders, facts, "the holders")


@verifies(gossip_claims.EndpointView)
def verify_endpoint_view(claim, facts):
    endpoint = facts.truth.gossip(claim.node, claim.step).endpoints.get(claim.subject)
    require(endpoint is not None, "the node does not know the subject")
    require_equal(
        (claim.generation, claim.heartbeat, claim.version),
        (endpoint.generation, endpoint.heartbeat, endpoint.version),
        "the versions",
    )
    require_equal(
        dict(claim.keys), {key: entry.value for key, entry in endpoint.keys.items() if not entry.deleted}, "the keys"
    )
    require_equal(
        set(claim.tombstones), {key for key, entry in endpoint.keys.items() if entry.deleted}, "the tombstones"
    )


@verifies(gossip_claims.GenerationStarted)
def verify_generation_started(claim, facts):
    def check(turn):
        require(turn.is_start, "the process did not start")
        require_equal(claim.generation, turn.gossip.endpoints[claim.node].generation, "the generation")

    require_turn(claim, facts, check)


def key_state(gossip, subject, key):
    entry = gossip.endpoints[subject].keys.get(key) if subject in gossip.endpoints else None
    return ("absent", 0) if entry is None else ("tombstone" if entry.deleted else "live", entry.version)


@verifies(gossip_claims.KeyChanged)
def verify_key_changed(claim, facts):
    def check(turn):
        state = key_state(turn.gossip, claim.subject, claim.key)
        require_equal((claim.state, claim.version), state, "the key")
        before = facts.truth.gossip(claim.node, claim.step - 1) if turn.is_start else turn.gossip_before
        require(key_state(before, claim.subject, claim.key) != state, "the key did not change")

    require_turn(claim, facts, check)


@verifies(gossip_claims.DeletionSkipped)
def verify_deletion_skipped(claim, facts):
    states = {
        key_state(turn.gossip, claim.subject, claim.key) for turn in facts.truth.turns_until(claim.subject, claim.step)
    }
    deletions = [version for state, version in states if state == "tombstone"]

    def check(turn):
        check_received(claim.message_id, claim.sender, turn, facts)
        require_equal(key_state(turn.gossip, claim.subject, claim.key)[0], "live", "the key")
        require_equal(claim.version, turn.gossip.endpoints[claim.subject].version, "the version")
        before = turn.gossip_before.endpoints[claim.subject].version
        require(any(before < version <= claim.version for version in deletions), "no deletion was skipped")

    require_turn(claim, facts, check)


# ---- rumors. The runs under test give each rumor a different text. ---------------------------------------------------


def is_infection(turn, text):
    return turn.gossip.has_rumour(text) and not turn.gossip_before.has_rumour(text)


def infections(facts, node, text, until):
    return [turn for turn in facts.truth.turns_until(node, until) if is_infection(turn, text)]


def start_of_rumour(facts, text):
    starts = [
        turn for turns in facts.truth.turns.values() for turn in turns if turn.input == OperatorCommand("rumour", text)
    ]
    require(starts, "there is no such rumor")
    return starts[0]


@verifies(gossip_claims.RumourStarted)
def verify_rumour_started(claim, facts):
    start = start_of_rumour(facts, claim.text)
    require_equal((claim.step, claim.node), (start.step, start.node), "the start")


@verifies(gossip_claims.RumourLearned)
def verify_rumour_learned(claim, facts):
    def check(turn):
        require(is_infection(turn, claim.text), "the node did not learn the rumor")
        require_equal(claim.sender, getattr(turn.input, "sender", None), "the sender")

    require_turn(claim, facts, check)


@verifies(gossip_claims.RumourRelayed)
def verify_rumour_relayed(claim, facts):
    def check(turn):
        require(is_infection(turn, claim.text), "the node did not learn the rumor")
        message = check_received(claim.message_id, claim.sender, turn, facts)
        if claim.waited_us is None:
            require(facts.has_gap(claim.sender), "the sender's infection was traced")
        else:
            source = infections(facts, claim.sender, claim.text, message.turn.step)[-1]
            require_equal(claim.waited_us, turn.at_us - source.at_us, "the wait")

    require_turn(claim, facts, check)


@verifies(gossip_claims.RumourCoverage)
def verify_rumour_spread(claim, facts):
    members = facts.truth.setup.members
    start = start_of_rumour(facts, claim.text)
    require_equal(claim.origin, start.node, "the origin")
    listed = (*claim.reached, *claim.missing, *claim.unknown, *claim.uncounted)
    require_equal(sorted(listed), sorted(members), "the list of nodes")
    for node in members:
        until = min((turn.step for turn in infections(facts, node, claim.text, claim.step)), default=claim.step)
        changes = facts.truth.process_changes[node]
        states = [state for step, state in changes if step <= start.step][-1:]
        states += [state for step, state in changes if start.step < step <= until]
        if node in claim.uncounted or not facts.has_gap(node):
            require_equal(node in claim.uncounted, "down" in states, f"whether {node} was down first")
    reached = {node for node in members if infections(facts, node, claim.text, claim.step)}
    require(set(claim.reached) <= reached and reached.isdisjoint(claim.missing), f"the rumor has reached {reached}")
    require(all(map(facts.has_gap, claim.unknown)), "the trace of an unknown node is complete")


@verifies(gossip_claims.RumourArrival)
def verify_rumour_arrival(claim, facts):
    start = start_of_rumour(facts, claim.text)
    steps = [turn.step for turn in infections(facts, claim.node, claim.text, claim.step)]
    require_equal([claim.step] if claim.has_arrived else [], steps[:1], "the first infection")
    require_equal(claim.delay_us, facts.truth.times[claim.step] - start.at_us, "the delay")


# ---- the failure detector --------------------------------------------------------------------------------------------


def check_verdict_changed(claim, turn, *, is_suspected):
    require(claim.subject in turn.gossip_before.monitors, "the node did not monitor the subject")
    states = (turn.gossip_before.suspects(claim.subject), turn.gossip.suspects(claim.subject))
    require_equal((not is_suspected, is_suspected), states, "the suspicion before and after")
    monitor = (turn.gossip if is_suspected else turn.gossip_before).monitors[claim.subject]
    require_equal(claim.silence_us, turn.local_us - monitor.arrival_us, "the silence")


@verifies(detector_claims.SuspicionStarted)
def verify_suspicion_started(claim, facts):
    require_turn(claim, facts, lambda turn: check_verdict_changed(claim, turn, is_suspected=True))


@verifies(detector_claims.SuspicionEnded)
def verify_suspicion_ended(claim, facts):
    require_turn(claim, facts, lambda turn: check_verdict_changed(claim, turn, is_suspected=False))


def require_detector_turn(claim, facts, check):
    """Check a claim against one of the node's turns since its last gossip message or timer before the claim's step."""
    turns = list(facts.truth.turns_at(claim.node, claim.step))
    if not turns or facts.has_gap(claim.node):  # a trace that begins mid-run starts with the last earlier reading
        for turn in reversed(facts.truth.turns_until(claim.node, claim.step - 1)):
            turns.append(turn)
            if not isinstance(turn.input, FromPeer | FromClient | ClientBatch | Persisted):
                break

    def check_monitor(turn):
        require(claim.subject in turn.gossip.monitors, "the node does not monitor the subject")
        check(turn, turn.gossip.monitors[claim.subject], turn.gossip.detect_policy)

    require_any(turns, check_monitor)


def mean_and_deviation(monitor):
    return sum(monitor.intervals) // len(monitor.intervals), math.floor(statistics.pstdev(monitor.intervals))


def reference_phi(silence_us, monitor, policy):
    """Compute φ from the published formulas, up to the largest value that is displayed."""
    mean_us, deviation_us = mean_and_deviation(monitor)
    y = min(30, max(-10, (silence_us - mean_us - policy.acceptable_pause_us) / max(deviation_us, policy.std_floor_us)))
    if policy.decider == "akka":
        exponent = y * (1.5976 + 0.070566 * y * y)
        phi = math.log10(1 + math.exp(min(700, exponent)))
    elif policy.decider == "normal":
        phi = -math.log10(math.erfc(y / math.sqrt(2)) / 2)
    elif policy.decider == "cassandra":
        phi = silence_us / mean_us / math.log(10)
    else:
        phi = policy.threshold * silence_us / policy.timeout_us
    return min(99.9, max(0, phi))


@verifies(detector_claims.PhiReading)
def verify_phi_reading(claim, facts):
    def check(turn, monitor, policy):
        silence_us = turn.local_us - monitor.arrival_us
        require_equal(claim.is_suspected, monitor.is_suspected, "the verdict")
        require_equal((claim.detector, claim.threshold), (policy.decider, policy.threshold), "the settings")
        require_equal((claim.silence_us, claim.grace_us), (max(0, silence_us), max(0, -silence_us)), "the silence")
        require_equal(
            claim.holdoff_remaining_us, max(0, turn.gossip.suspended_until_us - turn.local_us), "the suspension"
        )
        require_equal(claim.phi is None, not (monitor.has_heartbeat or monitor.is_suspected), "the absence of φ")
        phi = reference_phi(silence_us, monitor, policy)
        require(claim.phi is None or -1e-6 <= phi - claim.phi < 0.1 + 1e-6, f"φ is {phi}")  # it is rounded down
        around_limit = [reference_phi(claim.limit_us + margin_us, monitor, policy) for margin_us in (-500, 500)]
        require(around_limit[0] < policy.threshold < around_limit[1], "φ does not reach the threshold at the limit")

    require_detector_turn(claim, facts, check)


@verifies(detector_claims.ArrivalStatistics)
def verify_arrival_statistics(claim, facts):
    def check(turn, monitor, policy):
        mean_us, deviation_us = mean_and_deviation(monitor)
        require_equal(
            (claim.samples, claim.mean_us, claim.std_us), (len(monitor.intervals), mean_us, deviation_us), "the window"
        )
        require_equal(claim.effective_std_us, max(deviation_us, policy.std_floor_us), "the effective deviation")
        require_equal(claim.acceptable_pause_us, policy.acceptable_pause_us, "the acceptable pause")

    require_detector_turn(claim, facts, check)


@verifies(detector_claims.StaleHeartbeatCounted)
def verify_stale_heartbeat_counted(claim, facts):
    def check(turn):
        check_received(claim.message_id, claim.sender, turn, facts)
        require(claim.subject in turn.counted_heartbeats, "the detector counted no heartbeat")
        require_equal(
            turn.gossip.heartbeat(claim.subject), turn.gossip_before.heartbeat(claim.subject), "the heartbeat"
        )

    require_turn(claim, facts, check)


@verifies(detector_claims.SuspectedBy)
def verify_suspected_by(claim, facts):
    truth = facts.truth
    known = [node for node in truth.setup.members if node not in claim.unknown]
    running = running_nodes(facts, claim.step)
    observers = [node for node in known if node in running and truth.gossip(node, claim.step).suspects(claim.subject)]
    require_equal(list(claim.observers), observers, "the list of observers")
    earlier = [
        node
        for node in known
        if node not in observers
        and any(turn.gossip.suspects(claim.subject) for turn in truth.turns_until(node, claim.step))
    ]
    require_nodes(claim.earlier, earlier, facts, "the earlier observers")
    require(all(map(facts.has_gap, claim.unknown)), "the trace of an unknown node is complete")


@verifies(detector_claims.Suspects)
def verify_suspects(claim, facts):
    gossip = facts.truth.gossip(claim.node, claim.step)
    require_equal(set(claim.subjects), set(filter(gossip.suspects, gossip.monitors)), "the set of suspected nodes")


# ---- whole answers ---------------------------------------------------------------------------------------------------


def check_suspicion_answer(pattern, answer, step, facts):
    """Check that `why S suspected by O` gives the real verdict, the last heartbeat, and an unbroken relay path."""
    truth = facts.truth
    (subject,) = pattern.subjects
    (observer,) = pattern.at_nodes
    if facts.has_gap() or truth.process(observer, step) == "down":
        return
    newest_reading = [claim for claim in answer if isinstance(claim, detector_claims.PhiReading)][-1]
    require_equal(newest_reading.is_suspected, truth.gossip(observer, step).suspects(subject), "the verdict")
    started = next((claim for claim in answer if isinstance(claim, detector_claims.SuspicionStarted)), None)
    hops = [claim for claim in answer if isinstance(claim, gossip_claims.HeartbeatReceived)]
    if started is None or not hops:
        return
    require_equal([hop.node for hop in hops] + [subject], [observer] + [hop.sender for hop in hops], "the relay path")
    between = [turn for turn in truth.turns_until(observer, started.step - 1) if turn.step > hops[0].step]
    is_last = not any(subject in turn.counted_heartbeats for turn in between)
    require(is_last or truth.setup.injected_bugs, "a later heartbeat arrived before the suspicion")
    named = {claim.fault for claim in answer if isinstance(claim, claims.FaultStarted)}
    active = {fault for _, fault, _ in truth.fault_starts if subject in truth.fault_targets(fault, started.step)}
    verbs = {fault: command.split()[0] for _, fault, command in truth.fault_starts}
    required = {fault for fault in active if verbs[fault] in ("crash", "pause", "skew", "drift")}
    required |= {claim.losses.fault for claim in answer if isinstance(claim, gossip_claims.GossipLost)} - {0}
    require(required <= named, f"the faults {required} stopped the subject or its gossip")
    require(not any(verbs[fault] in ("disk", "dup") for fault in named), "a named fault cannot delay a heartbeat")
