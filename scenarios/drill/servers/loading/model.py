"""`ServerDrill`: the servers and the cause of one drill, as `definition` loads them."""

from typing import TYPE_CHECKING, Final

import msgspec

from cluster.server_file.model import Server, ServerFile
from cluster.server_file.passwords import list_spellings
from cluster.server_file.placeholders import list_secrets
from cluster.server_file.tokens import find_tokens
from cluster.telemetry.specs import LabSpec
from scenarios.drill.servers.loading.cause_choice import list_drawn_causes
from scenarios.drill.servers.loading.causes_file import (
    CausesFile,
    ServerCause,
)
from scenarios.drill.servers.log_names import APPLICATION, REQUEST_LOG

if TYPE_CHECKING:
    from scenarios.drill.servers.own.baseline import Baseline

BASELINE_BATCHES: Final = 2


class Setup(msgspec.Struct, frozen=True):
    """What a drill needs besides its files.

    Attributes:
        params: The values of `--param`.
        baseline: Set for a drill on a team's own application; see `own.preparation`.
        unpaged: Why a generated cause turned out to be of no use, by its name.
    """

    params: dict[str, str] = {}
    baseline: Baseline | None = None
    unpaged: dict[str, str] = {}


NO_SETUP: Final = Setup()


class ServerDrill(msgspec.Struct, frozen=True):
    """The servers and the cause of one drill. `source` is the value of `--servers`.

    Attributes:
        unavailable: Why this machine cannot run a cause, by the cause's name.
        family: The family of causes that the trainee asked for, or "".
        code: Empty if the drill is the one that its seed had in 0.7.0.
        own_causes: If the file extends a shipped drill, the causes that it defines itself.
        runbook: The text of the file's runbook, or "".
        omitted: Why a cause was not generated for this application, by the cause's name.
    """

    source: str
    slug: str
    seed: int
    file: CausesFile
    cause_name: str
    lab: LabSpec
    search_path: str
    unavailable: dict[str, str]
    family: str = ""
    code: str = ""
    own_causes: tuple[str, ...] = ()
    runbook: str = ""
    setup: Setup = NO_SETUP
    omitted: dict[str, str] = {}

    @property
    def baseline(self) -> Baseline | None:
        return self.setup.baseline

    @property
    def request_log(self) -> str:
        """The log in which faultline reports the customers' requests."""
        return APPLICATION if self.baseline is None else REQUEST_LOG

    @property
    def serving(self) -> list[Server]:
        """The servers that the customers' requests may need."""
        if self.baseline is None:
            return [server for server in self.servers.servers if server.client]
        path = self.baseline.customer_path
        return [server for server in self.servers.servers if server.group in path and not server.is_driver]

    @property
    def drawn_causes(self) -> list[str]:
        """The causes from which a seed picks, including those that this machine cannot run."""
        return list_drawn_causes(self.file, self.family, self.own_causes)

    @property
    def cause(self) -> ServerCause:
        return self.file.cause[self.cause_name]

    @property
    def servers(self) -> ServerFile:
        assert self.lab.user_nodes is not None
        assert self.lab.user_nodes.servers is not None
        return self.lab.user_nodes.servers

    def list_passwords(self) -> tuple[str, ...]:
        """Return the secrets of the server file and of `shell.env`."""
        variables = (value for name, value in self.file.shell.env.items() if name.lower().endswith("password"))
        return list_spellings([*list_secrets(self.servers), *variables, *find_tokens(self.file.shell.env.items())])
