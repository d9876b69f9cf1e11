"""Builds the protocol settings (`Policy`) with which the nodes of a simulated run start.

Some options and script lines change more than they name. `describe_implied_settings` lists those changes for the user.
"""

import msgspec

from cluster.commands import display_command, model
from cluster.commands.command import BaseCommand
from cluster.commands.places import Places, warn_of_short_timeout
from cluster.commands.script import parse_script, parse_script_lines
from cluster.commands.settings import is_gossip_setting, with_bugs
from cluster.commands.tunable_parameters import find_parameter
from cluster.commands.tuning import with_tuning
from cluster.core.gossip.deltas import DELTA_HEAD_BYTES_MAX
from cluster.core.gossip.key_workload import KEY_WORKLOAD_ROUNDS
from cluster.core.policy import DetectPolicy, GossipPolicy, Policy
from cluster.core.types import MS, SECOND, Micros
from cluster.debugger.debug_commands import LabCommand
from cluster.scripts.schedule import executed_command
from cluster.sim.environment import SimEnvironment, mentions_clock_fault, sample_environment
from cluster.sim.rng import SeededRng
from cluster.sim.scripting.overrides import RunLater, parse_override
from cluster.sim.setup import Setup, StagedSetup, runs_gossip_checks, sets_gossip
from cluster.telemetry.profiles import PROFILES, slow_down_for_large_lab

# A run that does not depend on gossip saves steps by gossiping rarely, with a failure detector that is scaled to match.
_SLOW_GOSSIP_INTERVAL_US: Micros = SECOND
_SLOW_DETECTOR = DetectPolicy(
    std_floor_us=_SLOW_GOSSIP_INTERVAL_US * 3 // 10,
    acceptable_pause_us=_SLOW_GOSSIP_INTERVAL_US * 3 // 2,
    first_estimate_us=_SLOW_GOSSIP_INTERVAL_US,
    timeout_us=_SLOW_GOSSIP_INTERVAL_US * 10,
)


def build_policy(setup: Setup, environment: SimEnvironment) -> Policy:
    """Build the protocol settings of the nodes, including the injected bugs and the user's `--set` options."""
    if isinstance(setup, StagedSetup):
        return setup.policy
    if setup.reenactment is not None:
        return setup.reenactment.start.policy
    profile = PROFILES[setup.zones.default_profile]
    if setup.zones:  # as in a live lab; at the full rate, distance and many hops would cause false suspicions
        profile = slow_down_for_large_lab(profile, setup.nodes)
    raft = msgspec.structs.replace(
        profile.raft, snapshot_every=environment.snapshot_every, snapshot_trailing=environment.snapshot_trailing
    )
    if setup.election_us is not None:
        lower, upper = setup.election_us
        # The heartbeat interval is a third of the shortest election timeout.
        raft = msgspec.structs.replace(raft, heartbeat_us=lower // 3, election_min_us=lower, election_max_us=upper)
    if runs_gossip_checks(setup):
        policy = msgspec.structs.replace(profile, raft=raft, gossip=_sample_gossip_policy(setup, profile.gossip))
    elif uses_live_gossip_rate(setup):
        policy = msgspec.structs.replace(profile, raft=raft)
    else:
        gossip = GossipPolicy(interval_us=_SLOW_GOSSIP_INTERVAL_US)
        policy = msgspec.structs.replace(profile, raft=raft, gossip=gossip, detect=_SLOW_DETECTOR)
    return with_tuning(with_bugs(policy, setup.injected_bugs), setup.tuning)


def _sample_gossip_policy(setup: Setup, default: GossipPolicy) -> GossipPolicy:
    """Build the settings for a run that tests gossip, with random limits that exercise rare code paths."""
    rng = SeededRng(setup.seed, "gossip")
    # Room for every node's heartbeat, but for only a few keys.
    small_mtu_bytes = min(default.mtu_bytes, setup.nodes * DELTA_HEAD_BYTES_MAX)
    # A short tombstone grace period forces peers to refetch a node's state, and a small MTU truncates deltas.
    return msgspec.structs.replace(
        default,
        key_workload_rounds=KEY_WORKLOAD_ROUNDS,
        tombstone_grace_us=rng.choice((200 * MS, SECOND, default.tombstone_grace_us)),
        mtu_bytes=rng.choice((small_mtu_bytes, default.mtu_bytes)),
    )


def uses_live_gossip_rate(setup: Setup) -> bool:
    """Return whether the simulated nodes gossip as often as real ones.

    They do if the run tests, tunes or otherwise depends on gossip. Other runs gossip a tenth as often.
    """
    if setup.reenactment is not None:
        return True
    # allow(prose): a keyword of scripts
    if runs_gossip_checks(setup) or sets_gossip(setup) or any(" suspected " in line for line in setup.script):
        return True
    return setup.gossip_revision > 1 and any(map(_has_gossip_command, (setup.script, setup.schedule or ())))


def _has_gossip_command(script: tuple[str, ...]) -> bool:
    commands = (executed_command(command) for _, command in parse_script("\n".join(script)))
    return any(map(_concerns_gossip, commands))


def _concerns_gossip(command: BaseCommand) -> bool:
    if isinstance(command, model.SetSetting | model.SetAtNodes):
        return is_gossip_setting(command.setting)
    return isinstance(command, model.Rumour | model.Tune)


def describe_implied_settings(setup: Setup) -> list[str]:
    """Describe each setting that the script or an option changes as a side effect, and name the cause."""
    if setup.reenactment is not None:
        return []  # it has the settings of the live run
    script = parse_script_lines("\n".join(setup.script)) if setup.script else []
    quoted = {text: f"'{display_command(line.text)}'" for text, line in zip(setup.script, script, strict=True)}
    notes = _describe_gossip_rate(setup, quoted)
    if warning := warn_of_short_timeout(
        Places(setup.zones), build_policy(setup, sample_environment(setup)), setup.voters
    ):
        notes.append(warning)
    if cause := next(filter(mentions_clock_fault, setup.script), ""):
        notes.append(f"{quoted[cause]} turns off lease reads for the whole run, because they need correct clocks")
    for line in script:
        command = executed_command(line.command)
        if isinstance(command, model.Expect) and command.condition == "writes":
            return [*notes, f"'{line.text}' adds a client that writes every 50 ms for the whole run"]
    return notes


def _describe_gossip_rate(setup: Setup, quoted_lines: dict[str, str]) -> list[str]:
    """Describe the gossip rate for as long as the user has not chosen it."""
    if setup.gossip_checks:
        return []  # `--gossip` asks for the live rate
    tuned_at_start, tuned_later = _find_tuned_parameters(setup)
    if runs_gossip_checks(setup):
        rate = "" if "interval" in tuned_at_start | tuned_later else "the live gossip rate, "
        return [f"the injected bug turns on --gossip: {rate}the key workload and longer crashes"]
    if "interval" in tuned_at_start:
        return []
    # Every parameter but the fanout changes how soon a node is suspected.
    has_default_detection = tuned_at_start | tuned_later <= {"fanout"}
    if cause := _find_live_rate_cause(setup, quoted_lines):
        speed = "ten times as fast as by default (the live rate)"
        if "interval" in tuned_later:
            return [f"until the interval is tuned, gossip runs {speed}, because of {cause}"]
        subject = "gossip and failure detection" if has_default_detection else "gossip"
        return [f"{cause} makes {subject} {speed} for the whole run"]
    if not setup.script or uses_live_gossip_rate(setup) or "interval" in tuned_later:
        return []
    detection = ", so suspecting a node takes about 4 s" if has_default_detection else ""
    return [f"gossip runs at a tenth of the live rate{detection}; for the live rate, add --set interval=100ms"]


def _find_live_rate_cause(setup: Setup, quoted_lines: dict[str, str]) -> str:
    """Return the option or the script line that switches the run to the live gossip rate, or ""."""
    if sets_gossip(setup):
        return "--set"
    for text, quoted in quoted_lines.items():
        if uses_live_gossip_rate(msgspec.structs.replace(setup, script=(text,), schedule=None)):
            return quoted
    return ""


def _find_tuned_parameters(setup: Setup) -> tuple[set[str], set[str]]:
    """Return the names of the parameters that the user sets at the start of the run, and of those set later."""
    at_start = {name for name, _ in setup.tuning if find_parameter(name) is not None}
    later: set[str] = set()
    for at_us, command in parse_script("\n".join(setup.script)):
        names = later if at_us else at_start
        names.update(_list_tuned_parameters(executed_command(command)))
    for override in map(parse_override, setup.overrides):
        if isinstance(override.action, LabCommand | RunLater):
            is_at_start = override.before == 1 and isinstance(override.action, LabCommand)
            names = at_start if is_at_start else later
            names.update(_list_tuned_parameters(override.action.command))
    return at_start, later


def _list_tuned_parameters(command: BaseCommand) -> list[str]:
    if isinstance(command, model.Tune):
        return [name for name, _ in command.changes]
    if isinstance(command, model.SetSetting) and (parameter := find_parameter(command.setting)):
        return [parameter.name]
    return []
