"""Finds the programs of a team's own application that exit without any fault."""

from cluster.clock.monotonic import now_us
from cluster.core.types import SECOND
from cluster.server_file.model import Server, ServerFile
from cluster.telemetry.events import UnexpectedExit
from cluster.telemetry.view import ClusterView
from cluster.user_systems.application.exits import RESTART_DELAY_US

_DOWN_MAX_US = RESTART_DELAY_US + 2 * SECOND  # by then, even a busy lab has restarted a program that may exit
_LOOP_EXITS_MIN = 2  # one can be a race with the start of a server
_LOOP_PERIOD_US = 60 * SECOND  # a supervisor may absorb rarer ones without any impact


def describe_failed_program(view: ClusterView, file: ServerFile) -> str:
    """Describe a program that has failed for good or keeps failing, in a lab without faults. Otherwise return ""."""
    for server in file.servers:
        exits = [exit for exit in view.exits if exit.process == server.node]
        failures = [exit for exit in exits if exit.exit_code != 0 and now_us() - exit.at_us < _LOOP_PERIOD_US]
        if exits and view.nodes[server.node].process == "down" and _stays_down(server, exits[-1]):
            return f"{server.name} exits without any fault ({_describe(exits[-1])})"
        if len(failures) >= _LOOP_EXITS_MIN and not server.is_driver:
            return f"{server.name} has exited {len(failures)} times without any fault ({_describe(failures[-1])})"
    return ""


def _stays_down(server: Server, exit: UnexpectedExit) -> bool:
    if server.on_exit == "fail":
        return not (server.is_driver and exit.exit_code == 0)
    return exit.exit_code != 0 and now_us() - exit.at_us > _DOWN_MAX_US


def _describe(exit: UnexpectedExit) -> str:
    last_lines = [line for line in exit.log_tail[-1:] if line not in exit.description]
    return ": ".join([exit.description, *last_lines])
