"""A Sentinel-style Redis monitor: it promotes the replica when a majority of monitors suspect the primary.

Runs as the processes `m1` to `m3`.

In the incident's broken variant, the schedulers keep their leader lock on the monitored Redis primary. A monitor sees
only missing responses, so it cannot distinguish a crashed primary from a partitioned one that still serves its side of
the partition. If the primary is only partitioned, promoting the replica creates a second primary.

When the old primary is reachable again, one monitor demotes it to a replica of the new primary. The writes that the old
primary accepted during the partition are discarded.

Process args:
    others: The names of the other monitors.
    probe_ms: The interval between probes of the primary, and the timeout of each probe.
    timeout_ms: How long the fixed-timeout detector waits for a response before it suspects the primary.
    speaks: Whether this is the monitor that demotes the old primary.

Settings:
    detector: The failure detector: a constant timeout ("fixed") or phi accrual ("phi").
"""

import asyncio
from typing import Any
from urllib.parse import urlsplit

from redis.exceptions import RedisError

from cluster.core.detect.detector import FailureDetector
from cluster.core.errors import FaultlineError
from cluster.core.policy import DetectPolicy
from cluster.core.types import MS
from cluster.lab.workload.run_clock import now_us
from scenarios.backends.redis.client import RedisClient
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, RpcClient, serve

BACKEND = "redis"
PRIMARY_ID = "redis"  # the peer that the failure detectors watch
ALGORITHM_BY_DETECTOR_SETTING = {"fixed": "timeout", "phi": "akka"}  # "akka" is Akka's phi accrual detector


async def main(process: Process) -> None:
    monitor = FailoverMonitor(process)
    await serve(process.socket_path(process.name), {"opinion": monitor.report_suspicion}, process.tasks)
    process.tasks.create_task(monitor.monitor_primary())
    await process.serve_forever()


class FailoverMonitor:
    """One monitor: its failure detectors, its probe loop and its RPC handler for the other monitors."""

    def __init__(self, process: Process) -> None:
        self._process = process
        args = process.args
        urls = process.backends[BACKEND]
        self._old_primary = RedisClient(urls[0])
        self._replica = RedisClient(urls[1])
        self._replica_address = urlsplit(urls[1])
        self._probe_s = args["probe_ms"] / 1_000
        self._other_monitors = [RpcClient(process.socket_path(name)) for name in args["others"]]
        self._detectors = {
            kind: _build_detector(decider, args["probe_ms"], args["timeout_ms"])
            for kind, decider in ALGORITHM_BY_DETECTOR_SETTING.items()
        }
        self._promoted = False

    async def report_suspicion(self, _args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Report to another monitor whether this one suspects the primary."""
        return OK, {"down": self._suspects_primary()}

    async def monitor_primary(self) -> None:
        """Probe the primary forever. Promote the replica once a majority of monitors suspect the primary.

        When the old primary responds again, one designated monitor demotes it.
        """
        while True:
            is_primary = await self._probe_old_primary()
            if is_primary is not None:
                for detector in self._detectors.values():
                    detector.record_heartbeat(PRIMARY_ID, now_us())
            if not self._promoted and self._suspects_primary() and await self._majority_agrees():
                await self._promote_replica()
            elif self._promoted and is_primary and self._demotes_old_primary():
                await self._old_primary.replicate_from(
                    str(self._replica_address.hostname), int(self._replica_address.port or 0)
                )
                self._process.trace("monitor.demoted")
            await asyncio.sleep(self._probe_s)

    async def close(self) -> None:
        await self._old_primary.close()
        await self._replica.close()

    async def _probe_old_primary(self) -> bool | None:
        """Return whether the old primary reports the primary role, or None if it does not respond."""
        try:
            async with asyncio.timeout(self._probe_s):
                return await self._old_primary.is_primary()
        except RedisError, OSError, TimeoutError:
            return None

    async def _promote_replica(self) -> None:
        await self._replica.promote()
        self._promoted = True
        self._process.trace("monitor.promoted")

    def _demotes_old_primary(self) -> bool:
        return bool(self._process.args["speaks"])

    def _suspects_primary(self) -> bool:
        detector = self._detectors[self._process.setting("detector")]
        detector.check(now_us())
        return not detector.alive(PRIMARY_ID)

    async def _majority_agrees(self) -> bool:
        votes = await asyncio.gather(*map(self._request_vote, self._other_monitors))
        return 2 * (1 + sum(votes)) > 1 + len(self._other_monitors)

    async def _request_vote(self, other_monitor: RpcClient) -> bool:
        """Return whether another monitor suspects the primary. A missing response counts as no."""
        try:
            return bool((await other_monitor.call("opinion", within_ms=1_000 * self._probe_s)).body["down"])
        except FaultlineError:
            return False


def _build_detector(algorithm: str, probe_ms: float, timeout_ms: float) -> FailureDetector:
    """Build a failure detector for the primary. `algorithm` is a value of `ALGORITHM_BY_DETECTOR_SETTING`."""
    policy = DetectPolicy(decider=algorithm, first_estimate_us=round(probe_ms * MS), timeout_us=round(timeout_ms * MS))
    return FailureDetector(policy, [PRIMARY_ID])
