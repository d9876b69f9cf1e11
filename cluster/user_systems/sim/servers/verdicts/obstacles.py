"""`Obstacles`: what the simulated host, rather than a fault, did to the programs of a run."""

# allow-file(prose): parses the errors of the simulated programs

import re
from typing import Final

from msgspec.structs import replace

from cluster.core.types import NodeId
from cluster.server_file.model import ServerFile
from cluster.telemetry.verdict import Verdict
from cluster.user_systems.sim.run.outcome import ProgramOutcome
from cluster.user_systems.sim.runtimes.base import USE_OWN
from cluster.user_systems.sim.runtimes.native.build import explain_memory_limit
from cluster.user_systems.sim.runtimes.turns import Turn
from cluster.user_systems.sim.servers.networking.network import Network

# The errors that the runtime returns for a call that it lacks: ENOSYS, ENOTTY and ENOPROTOOPT
_COMPLAINT: Final = re.compile(r"(?i)function not implemented|inappropriate ioctl|protocol not available|ENOSYS")
_OUT_OF_MEMORY: Final = re.compile(r"(?i)memory|allocat|reserve|failed to map|errno 12")


class Obstacles:
    """Pass it every turn. It explains unsupported calls, shared ports, limits on memory and reconnection loops."""

    def __init__(self, file: ServerFile, network: Network) -> None:
        self._network = network
        self._names = {program.node: program.name for program in (*file.servers, *file.setups)}
        self._tried = ""  # the first unsupported call
        self._failed = ""  # the first one about which its program logged an error
        self._failed_call = ""
        self._reconnecting: NodeId = ""

    def record_turn(self, node: NodeId, turn: Turn) -> None:
        """Also set the turn's `is_reconnecting`."""
        if node not in self._names:
            return
        if node in self._network.reconnects.loops:
            turn.is_reconnecting = True
            self._reconnecting = self._reconnecting or node
        for call in turn.missing_calls:
            text = f"{self._names[node]} tried {call}, which cannot be simulated"
            self._tried = self._tried or text
            if not self._failed and any(map(_COMPLAINT.search, turn.stderr)):
                self._failed = f"{text}, and logged an error; {USE_OWN}"
                self._failed_call = call

    def explain_failed_start(self, error: str) -> str:
        """Return a suffix for the error, or ""."""
        causes = [self._network.routes.describe_shared_port(self._names, is_starting=True)]
        if self._failed_call not in error:  # the error of an exit names the calls of its last turn
            causes.append(self._failed)
        if _OUT_OF_MEMORY.search(error):
            causes.append(explain_memory_limit())
        return "".join(f"; {cause}" for cause in causes if cause)

    def _describe_reconnects(self, node: NodeId) -> str:
        target = self._network.reconnects.loops[node]
        subject = f"{self._names[node]} reconnects"
        if target != node and target in self._names:  # a port that no machine has opened counts as the caller's own
            subject += f" to {self._names[target]}"
        return f"{subject} without a pause, which slows the simulation; make it wait between attempts"

    def explain(self, outcome: ProgramOutcome) -> ProgramOutcome:
        """Add the notes. A brief report shows them only for a pass, so a possible cause also becomes the hint."""
        shared_port = self._network.routes.describe_shared_port(self._names)
        notes = dict(outcome.notes)
        if text := shared_port or self._network.routes.describe_probed_port(self._names):
            notes["shared port"] = text
        if self._reconnecting:
            notes["reconnects"] = self._describe_reconnects(self._reconnecting)
        hint = outcome.hint
        if outcome.verdict is Verdict.VACUOUS:
            # A call without a logged error comes last: most programs do without it, but some log only to a file.
            hints = (self._failed, shared_port, hint, "" if self._failed else self._tried)
            hint = "; ".join(filter(None, hints))
        elif outcome.findings:
            hint = hint or shared_port
        return replace(outcome, hint=hint, notes=notes, reconnecting_node=self._reconnecting)
