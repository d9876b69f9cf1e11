"""Finds what the trainee has left changed in the application and the servers' roles, and which changes were needless.

Invariant: only a release, a setting or the primary can be charged for, and only if the causes file declares it
needless, by its `other_releases` or by a cause's `relevant` list.
"""

from collections.abc import Collection, Iterator
from typing import Any, NamedTuple

from cluster.lab.session.commander import LabCommander
from cluster.telemetry.queries.roster import find_running_leader
from cluster.text.phrases import join_words
from scenarios.drill.model.server_outcome import Leftover
from scenarios.drill.servers.loading.causes_file import PRIMARY
from scenarios.drill.servers.loading.model import ServerDrill
from scenarios.drill.servers.releases import Deployment


class Changes(NamedTuple):
    """`reverted` describes the incident's own changes that the trainee has undone, which need no review."""

    left: list[Leftover]
    reverted: list[str]


class LeftoverFinder:
    """Compares the end of a drill with its start. Create it just before the injection."""

    def __init__(self, lab: LabCommander, deployments: Collection[Deployment[Any]], drill: ServerDrill) -> None:
        self._lab = lab
        self._is_application = drill.baseline is not None
        self._deployments = deployments
        self._relevant = drill.cause.relevant
        self._harmless = {release.version for release in drill.file.other_releases}
        self._cause_releases = {release.version for release in drill.cause.releases}
        self._earlier_settings = {deployment.name: deployment.settings for deployment in deployments}
        self._primary = find_running_leader(lab.view)
        self.excuse_stopped_servers()

    def excuse_stopped_servers(self) -> None:
        """Attribute the servers that are down to the cause."""
        self._down = self._list_down()

    def find(self, wiped: Collection[str], *, was_disturbed: bool) -> Changes:
        """List the changes. `was_disturbed` says that something other than the trainee may have moved the primary."""
        changes = Changes([], [])
        for deployment in self._deployments:
            self._compare_releases(deployment, changes)
            self._compare_settings(deployment, changes)
        changes.left.extend(self._compare_primaries(was_disturbed=was_disturbed))
        changes.left.extend(Leftover("server", f"{name} was wiped") for name in sorted(wiped))
        stopped = sorted(self._list_down() - self._down)
        changes.left.extend(Leftover("server", f"{name} is still stopped") for name in stopped)
        return changes

    def _is_needless(self, name: str) -> bool:
        return name in self._harmless or (self._relevant is not None and name not in self._relevant)

    def _compare_releases(self, deployment: Deployment[Any], changes: Changes) -> None:
        running = deployment.releases.index(deployment.running)
        latest = deployment.releases.index(deployment.inherited_release)
        undone = [release.version for release in deployment.releases[running + 1 : latest + 1]]
        # A release builds on the one before it, so those after a guilty one have to go with it.
        count = next((index for index, version in enumerate(undone) if not self._is_needless(version)), len(undone))
        if innocent := undone[:count]:
            verbs = "was innocent, and is" if len(innocent) == 1 else "were innocent, and are"
            text = f"{deployment.name} {join_words(innocent)} {verbs} still rolled back"
            changes.left.append(Leftover("release", text, is_charged=True))
        if others := undone[count:]:
            verb = "is" if len(others) == 1 else "are"
            text = f"{deployment.name} {join_words(others)} {verb} rolled back"
            if others[0] in self._cause_releases:
                changes.reverted.append(text)
            else:
                changes.left.append(Leftover("release", text))

    def _compare_settings(self, deployment: Deployment[Any], changes: Changes) -> None:
        changed = {}
        for name, value in deployment.settings.items():
            inherited = deployment.inherited_settings.get(name)
            if value in (inherited, deployment.released_settings.get(name)):
                continue
            text = f"{name} {deployment.format_value(name, value)} (was {deployment.format_value(name, inherited)})"
            if value == self._earlier_settings[deployment.name].get(name) and not self._is_needless(name):
                changes.reverted.append(f"{deployment.name} has {text}")
            else:
                changed[name] = text
        if needless := [text for name, text in changed.items() if self._is_needless(name)]:
            text = f"{deployment.name} still has {join_words(needless)}, unrelated to the cause"
            changes.left.append(Leftover("setting", text, is_charged=True))
        if others := [text for name, text in changed.items() if not self._is_needless(name)]:
            changes.left.append(Leftover("setting", f"{deployment.name} has {join_words(others)}"))

    def _compare_primaries(self, *, was_disturbed: bool) -> Iterator[Leftover]:
        assert self._lab.view.lab is not None
        names = {server.node: server.name for server in self._lab.view.lab.servers}
        primary = find_running_leader(self._lab.view)
        if primary is None or self._primary in (None, primary):
            return
        move = f"from {names[self._primary]} to {names[primary]}"
        if self._is_needless(PRIMARY) and not was_disturbed:
            yield Leftover("primary", f"the primary was moved {move}, which the repair did not need", is_charged=True)
        else:
            yield Leftover("primary", f"the primary moved {move}")

    def _list_down(self) -> set[str]:
        view = self._lab.view
        assert view.lab is not None
        down = [server for server in view.lab.servers if view.nodes[server.node].process == "down"]
        if self._is_application:  # the incident's errors can end a program at any time, which is no one's change
            faults = (active.fault for active in view.faults.values())
            stopped = {node for fault in faults if fault.kind in ("stop", "crash") for node in fault.targets}
            down = [server for server in down if server.node in stopped]
        return {server.name for server in down}
