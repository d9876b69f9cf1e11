"""Finds the checks that a branch is expected to fail, because the user turned their setting off in the debugger."""

from typing import Final

from cluster.check.invariants.check_quorum import CheckQuorum
from cluster.check.invariants.pre_vote_quorum import PreVoteQuorum
from cluster.commands import model
from cluster.commands.settings import bugs_in, with_setting
from cluster.core.policy import Policy
from cluster.debugger.debug_commands import LabCommand
from cluster.sim.scripting.overrides import parse_override
from cluster.sim.setup import Setup

# Each of these checks only confirms that its setting is on. Raft is safe without either.
CHECK_BY_SAFEGUARD: Final = {"pre_vote": PreVoteQuorum.name, "check_quorum": CheckQuorum.name}


def find_expected_violations(setup: Setup) -> dict[str, str]:
    """Map the name of each such check to its setting. A bug that was injected with `--break` stays a bug."""
    settings = {}
    for override in map(parse_override, setup.overrides):
        match override.action:
            case LabCommand(model.SetSetting(setting=setting, value=value)) if setting in CHECK_BY_SAFEGUARD:
                is_off = setting in bugs_in(with_setting(Policy(), setting, value))
                if is_off and setting not in setup.injected_bugs:
                    settings[CHECK_BY_SAFEGUARD[setting]] = setting
    return settings
