"""`ProgramDeployments`: the releases of a team's own programs, whose code is never changed.

A release's settings are real: the program restarts with that environment. Its bugs are simulated. The proxy fails
some requests, or a *stand-in* runs in place of the program. The causes file's `other_releases` have no effect at all,
so they can be deployed at any time without failing a request.
"""

from collections.abc import Collection, Mapping, Sequence

from cluster.commands.normalization import match_name
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.lab.session.commander import LabCommander
from cluster.server_file.errors import quote
from cluster.server_file.model import Allocation, Server, ServerFile
from cluster.server_file.passwords import MASK, is_masked_value
from cluster.server_file.placeholders import expand_servers
from cluster.telemetry.control import SetRelease
from cluster.telemetry.events import LabOpened
from cluster.text.escaping import escape_line
from cluster.text.phrases import join_words
from scenarios.drill.servers.loading.model import ServerDrill
from scenarios.drill.servers.own.server_file import list_deployable
from scenarios.drill.servers.releases import FIRST_RELEASE, VARIABLE, Deployment, Release
from scenarios.drill.servers.shell.variables import mask_variable
from scenarios.drill.servers.shell.workspace import list_setup_placeholders

# Each logs its first argument. A real program, too, takes a moment to get that far.
_CRASHING = ("/bin/sh", "-c", 'sleep 1; echo "$0"; exit 1')
_HANGING = ("/bin/sh", "-c", 'echo "$0"; exec sleep 86400')


class ProgramDeployment(Deployment[str]):
    """The releases of one `[server.NAME]` table. The settings are the variables of its first instance.

    Args:
        servers: The instances, with their placeholders expanded.
        harmless: The releases that have no effect.
    """

    def __init__(
        self,
        servers: Sequence[Server],
        releases: Sequence[Release],
        harmless: Collection[Release],
        passwords: Sequence[str],
    ) -> None:
        self._servers = servers
        self._harmless = harmless
        self._passwords = passwords
        super().__init__(servers[0].group, servers[0].env, releases or [FIRST_RELEASE])

    def match_setting(self, name: str) -> str:
        if (known := match_name(name, list(self.settings))) is None:
            advice = did_you_mean(name, self.settings) or f"; `app status {self.name}` lists its variables"
            raise UsageError(f"{self.name} has no variable {quote(name)}{advice}")
        return known

    def parse_settings(self, texts: Mapping[str, str]) -> dict[str, str]:
        for name, value in texts.items():
            if not VARIABLE.fullmatch(name):  # do not quote it, as it may be a misplaced secret
                raise UsageError("expected pairs of a name, such as DATABASE_URL, and a value")
            if is_masked_value(value) or f"={MASK}" in value:
                raise UsageError(f"{name}: {MASK} only hides a secret; give the real value, or roll the release back")
        return dict(texts)

    def read_settings(self, release: Release, before: Mapping[str, str]) -> dict[str, str]:
        replaced = {name: before[name].replace(old, new) for name, (old, new) in release.replace.items()}
        return release.settings | replaced

    def format_value(self, name: str, value: str | None) -> str:
        if value is None:
            return "not set here"
        return escape_line(mask_variable(name, value, self._passwords))

    def list_behaviors(self) -> list[SetRelease]:
        """Return how each instance must now differ from the server file."""
        releases = [release for release in self.active_releases if release not in self._harmless]
        stand_in: tuple[str, ...] = ()
        failing = ""
        for release in releases:
            if release.crashes:
                stand_in = (*_CRASHING, release.crashes)
            elif release.hangs:
                stand_in = (*_HANGING, release.hangs)
            failing = release.fails or failing
        behaviors = []
        for server in self._servers:
            env = self.apply_releases(server.env, releases) | self._overrides
            changed = {name: value for name, value in env.items() if value != server.env.get(name)}
            behaviors.append(SetRelease(server.node, changed, stand_in, failing))
        return behaviors


class ProgramDeployments:
    """Keeps a lab in step with the deployments of its programs, which are in `by_program`."""

    def __init__(self, lab: LabCommander, drill: ServerDrill, passwords: Sequence[str]) -> None:
        assert lab.view.lab is not None
        self._lab = lab
        expanded = _expand(drill.servers, lab.view.lab)
        self.by_program: dict[str, ProgramDeployment] = {}
        for name in list_deployable(drill.servers, drill.file.jobs):
            servers = [server for server in expanded if server.group == name and server.node in drill.servers.nodes]
            history = [release for release in drill.file.releases if release.program == name]
            harmless = (*history, *drill.file.other_releases)
            self.by_program[name] = ProgramDeployment(servers, history, harmless, passwords)
        self._published = {node: SetRelease(node) for node in drill.servers.nodes}

    def publish(self) -> list[str]:
        """Apply the changes of the deployments, and return the programs that must restart for them."""
        outdated: dict[str, None] = {}
        for name, deployment in self.by_program.items():
            for behavior in deployment.list_behaviors():
                before = self._published[behavior.node]
                if behavior != before:
                    self._lab.session.set_release(behavior)
                if (behavior.env, behavior.stand_in) != (before.env, before.stand_in):
                    outdated[name] = None
                self._published[behavior.node] = behavior
        return list(outdated)


def _expand(file: ServerFile, opened: LabOpened) -> tuple[Server, ...]:
    """Return the programs as the lab has started them."""
    directories = list_setup_placeholders(file, opened.servers)
    allocations = {each.node: Allocation(data_dir=directories.get(f"{each.name}.data", "")) for each in file.programs}
    for server in opened.servers:
        ports = {port.name: port.port for port in server.ports}
        proxy_ports = {port.name: port.proxy_port for port in server.ports if port.proxy_port}
        allocations[server.node] = Allocation(data_dir=server.data_dir, ports=ports, proxy_ports=proxy_ports)
    return expand_servers(file, allocations, opened.run)


def describe_simulation(releases: Sequence[Release]) -> str:
    """Say what faultline did in place of a cause's releases, or return "" if it has none."""
    effects = []
    for release in releases:
        subject = f"{release.program} {release.version}"
        if release.fails:
            effects.append(f"faultline's proxy answered {release.fails} with 500 while {subject} ran")
        if release.crashes or release.hangs:
            effects.append(f"a script that {'exits' if release.crashes else 'hangs'} ran in place of {subject}")
        if names := list(release.settings | release.replace):
            effects.append(f"{subject} was your program with another {join_words(names)}, so its errors were real")
    return escape_line(f"your code was not changed: {'; '.join(effects)}") if effects else ""
