"""`ReleaseChooser`: fills the slots of `causes/releases.txt`, for the outages that begin with a release.

Guilty and harmless releases get their versions and notes in the same way, so CHANGES does not tell them apart.
"""

import random
import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from cluster.server_file.model import Server, ServerFile
from cluster.server_file.presets import PRESETS
from scenarios.drill.servers.own.baseline import Baseline, Endpoint
from scenarios.drill.servers.own.server_file import find_database, list_deployable
from scenarios.drill.servers.releases import VARIABLE
from scenarios.drill.servers.shell.variables import hides_value

_HARMLESS_ROLES = ("first", "second", "third", "fourth")
_ROLES = ("deploy", "setting", "crash", *_HARMLESS_ROLES)
_NOTES = (
    "dependency updates",
    "small fixes",
    "routine cleanup",
    "prepare the next campaign",
    "fixes from the code review",
    "weekly release",
    "remove unused code",
    "prepare for the new cluster",
    "follow-up to last week's release",
)
_PLAIN_SHAPE = re.compile(r"[A-Z]+ /[A-Za-z0-9_./?=&-]*")  # any other would need quoting, or has a masked secret
# No service is assigned to it, and on Linux only root could listen on it, so the program reaches nothing else.
_CLOSED_PORT = "8"
_COMMON_SHARE = 0.7  # of the highest rate; equally common requests differ by less in a baseline

Slots = dict[str, str]


class _WrongAddress(NamedTuple):
    """In the value of a program's variable, `new` replaces `old`. `pattern` matches the result, for `grep -E`."""

    program: str
    variable: str
    target: str
    old: str
    new: str
    pattern: str
    mistake: str


class ReleaseChooser:
    def __init__(self, file: ServerFile, baseline: Baseline, seed: int) -> None:
        self._file = file
        self._baseline = baseline
        self._seed = seed
        self._routes = baseline.watched_routes
        # A server that speaks anything but HTTP is a database, which a team does not deploy.
        stores = {route.target for route in baseline.routes} - {each.route.target for each in baseline.endpoints}
        self._programs = [name for name in list_deployable(file) if name not in stores]
        self._watched = [name for name in self._programs if any(name in route for route in self._routes)]

    def _draw(self, slot: str) -> random.Random:
        return random.Random(f"{self._seed}/releases/{slot}")

    def explain_omitted(self) -> dict[str, str]:
        """Return why each cause cannot apply, if it cannot."""
        if not self._watched:
            reason = "only drivers and databases are in steady use, and they have no releases"
            return dict.fromkeys(("bad_deploy", "bad_setting", "crash_loop"), reason)
        omitted = {}
        if not self._list_bad_deploys():
            omitted["bad_deploy"] = "no program answers a steady HTTP request, or works in the background"
        if not self._list_wrong_addresses():
            omitted["bad_setting"] = "no program gets the address of a server that it steadily uses from its `env`"
        return omitted

    def choose(self) -> Slots:
        if not self._watched:
            return {}
        slots = self._choose_labels()
        slots["crash_program"] = self._draw("crash").choice(self._watched)
        if deploys := self._list_bad_deploys():
            slots |= self._draw("deploy").choice(deploys)
        if addresses := self._list_wrong_addresses():
            address = self._draw("setting").choice(addresses)
            slots |= {f"setting_{key}": value for key, value in address._asdict().items()}
        return slots

    def _choose_labels(self) -> Slots:
        rng = self._draw("labels")
        notes = rng.sample(_NOTES, len(_ROLES))
        # A letter comes first, so that no version looks like a number.
        numbers = iter(rng.sample(range(0xA00000, 0x1000000), len(_ROLES) + len(self._programs)))
        slots = {}
        for role, text in zip(_ROLES, notes, strict=True):
            slots[f"{role}_version"] = f"{next(numbers):x}"
            slots[f"{role}_notes"] = text
        for role in _HARMLESS_ROLES:
            slots[f"{role}_program"] = rng.choice(self._watched)
        slots["history"] = "".join(
            f'  {{ program = "{name}", version = "{next(numbers):x}", notes = "last week\'s release" }},\n'
            for name in self._programs
        )
        return slots

    def _list_bad_deploys(self) -> list[Slots]:
        """A server fails its commonest request. A worker hangs, which loses no job and builds a backlog."""
        workers = {kind.route.caller for kind in self._baseline.background}
        deploys = []
        for name in self._watched:
            endpoints = [each for each in self._baseline.endpoints if self._can_fail(each, name)]
            if endpoints:
                deploys.append({"failing": name, "endpoint": _choose_commonest(endpoints).shape})
            elif name in workers:
                deploys.append({"hanging": name})
        return deploys

    def _can_fail(self, endpoint: Endpoint, program: str) -> bool:
        is_watched = endpoint.route.target == program and endpoint.route in self._routes
        return is_watched and endpoint.rate > 0 and bool(_PLAIN_SHAPE.fullmatch(endpoint.shape))

    def _list_wrong_addresses(self) -> list[_WrongAddress]:
        servers = {server.group: server for server in self._file.servers if server.index == 1}
        addresses: list[_WrongAddress] = []
        for caller, target in self._routes:
            if caller in self._programs and target in servers:
                addresses += self._find_wrong_addresses(servers[caller], servers[target])
        return addresses

    def _find_wrong_addresses(self, program: Server, target: Server) -> Iterator[_WrongAddress]:
        for variable, value in program.env.items():
            if hides_value(variable) or not VARIABLE.fullmatch(variable):  # the trainee could not see the mistake
                continue
            address = target.url.replace("{client.proxy}", f"{{{target.name}.client.proxy}}")
            template = value.replace(f"{{{target.name}.url}}", address)
            for port in target.proxied:
                proxy = f"{{{target.name}.{port}.proxy}}"
                if edit := self._choose_edit(template, proxy, target):
                    yield _WrongAddress(program.group, variable, target.group, *edit)

    def _choose_edit(self, template: str, proxy: str, target: Server) -> tuple[str, str, str, str] | None:
        database = find_database(self._file, target)
        if target.url == PRESETS["postgres"].url and f"{proxy}/{database}" in template:
            wrong = f"/{database}_v2"
            return f"{proxy}/{database}", f"{proxy}{wrong}", wrong, "a database that does not exist"
        if template == proxy or f":{proxy}" in template or f"port={proxy}" in template:
            return proxy, _CLOSED_PORT, f"(^|:|port=){_CLOSED_PORT}([^0-9]|$)", "a port on which nothing listens"
        return None


def _choose_commonest(endpoints: Sequence[Endpoint]) -> Endpoint:
    """Take the first of those with about the highest rate, so that a noisy baseline does not change the choice."""
    rate_max = max(endpoint.rate for endpoint in endpoints)
    return next(endpoint for endpoint in endpoints if endpoint.rate >= _COMMON_SHARE * rate_max)
