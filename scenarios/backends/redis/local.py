"""Runs the locally installed Redis in place of the built-in Valkey (`--backend redis=redis-server`).

Configuration, authentication, readiness checks and replication are those of the built-in backend.
"""

import shutil

from cluster.core.errors import EnvironmentFailed
from scenarios.backends.group import GroupSpec, Trace
from scenarios.backends.redis import embedded

# The attributes of a backend module, as documented in `scenarios.backends.group.BackendModule`.
REQUIRED_PACKAGES = embedded.REQUIRED_PACKAGES
PRELOAD_MODULES = embedded.PRELOAD_MODULES
URL_FORMAT = embedded.URL_FORMAT
CHECK_FUNCTION = embedded.CHECK_FUNCTION
PORTS_PER_SERVER = embedded.PORTS_PER_SERVER


def prepare(spec: GroupSpec, trace: Trace) -> embedded.ValkeyGroup:
    """Configure all servers. Raise `EnvironmentFailed` if redis-server is not on PATH."""
    program = shutil.which("redis-server")
    if program is None:
        raise EnvironmentFailed(
            "redis-server not found on PATH: install it, pass --backend redis=redis://…, or omit --backend"
        )
    return embedded.prepare(spec, trace, program)
