"""Redis itself as the run's own servers: the program that is installed here, in the place of Valkey (`--backend redis=redis-server`).

Law 1: everything but the program is as with the run's own: configuration, password, how it is waited for, replicas.
"""

from __future__ import annotations

import shutil

from cluster.backends.group import GroupSpec, Trace
from cluster.backends.redis import embedded
from cluster.core.errors import EnvironmentFailed

PACKAGES = embedded.PACKAGES
PRELOADS = embedded.PRELOADS
URLS = embedded.URLS
CHECK = embedded.CHECK
PORTS_EACH = embedded.PORTS_EACH


def prepare(spec: GroupSpec, trace: Trace) -> embedded.ValkeyGroup:
    """Raises `EnvironmentFailed` when there is no such program here."""
    program = shutil.which("redis-server")
    if program is None:
        raise EnvironmentFailed(
            "redis-server not found on PATH: install it, pass --backend redis=redis://…, or omit --backend"
        )
    return embedded.prepare(spec, trace, program)
