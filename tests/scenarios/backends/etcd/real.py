"""Starts a real etcd for a test, on loopback ports and in a private directory."""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from cluster.processes import ports
from cluster.processes.environment import server_environment
from tests.programs import require

DEFAULT_TIMERS = ("--heartbeat-interval", "100", "--election-timeout", "1000")


@contextmanager
def etcd_running(folder: Path, host: str = "127.0.0.1", *options: str) -> Iterator[str]:
    """Start etcd, and yield its URL without waiting. Its short election timeout allows one-second leases.

    `options` come last, so they override the defaults. A certificate among them enables TLS.
    """
    program = require("etcd")
    allocated = ports.allocate(2)
    client, peer = (
        f"http{'s' * ('--cert-file' in options)}://{host}:{allocated.ports[0]}",
        f"http://127.0.0.1:{allocated.ports[1]}",
    )
    with (folder / "log").open("wb") as log:
        process = subprocess.Popen(
            [
                program,
                "--data-dir",
                str(folder / "data"),
                "--name",
                "e1",
                "--listen-client-urls",
                client,
                "--advertise-client-urls",
                client,
                "--listen-peer-urls",
                peer,
                "--initial-advertise-peer-urls",
                peer,
                "--initial-cluster",
                f"e1={peer}",
                "--heartbeat-interval",
                "20",
                "--election-timeout",
                "200",
                *options,
            ],
            stdout=log,
            stderr=log,
            env=server_environment(),
        )
        try:
            yield client.replace("http", "etcd")
        finally:
            process.kill()
            process.wait()
            allocated.close()
