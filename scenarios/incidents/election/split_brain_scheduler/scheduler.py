"""A job scheduler: while it holds the leader lock, it runs each job on time, in order, and logs its completion.

Runs as the processes `s1` to `s5`.

A job sends email in batches through the `mailer` process. Each job is due in a slot, counted from a start time that the
mailer gives to all schedulers. The leader checks the lock immediately before each job, but it can still be paused
between the check and the job.

Broken variant: the lock is in Redis, and a new leader relies on the job log to skip completed jobs. Fixed variant: the
lock is a Raft lease, and `fence_on_acquire` is on.

Process args:
    jobs: The workload. Each item has `job` (its name), `slot`, `batches` (their number) and `recipients` (per batch).
    lock: The store that holds the lock: "redis" or "raft".
    replicated: With "wait1", each Redis write waits for one replica.
    ttl_ms, poll_ms: The lock TTL and the interval between attempts to acquire the lock.
    slot_ms, batch_ms: The length of a slot and the delay between batches.
    slots: The number of slots after which the scheduler exits. If email is still unsent, it stays for up to two TTLs.

Settings:
    fence_on_acquire: With "on", a new leader registers its fencing token with the mailer. It then reads the sent
        batches from the mailer instead of from the job log.
"""

import asyncio
import secrets
from typing import Any

from cluster.core.errors import FaultlineError
from scenarios.incidents.election.split_brain_scheduler.leader_store import LeaderStore, open_leader_store
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, RpcClient
from scenarios.record_writer import now_ns


async def main(process: Process) -> None:
    store = await open_leader_store(process, process.args["lock"], replicated=process.args["replicated"] == "wait1")
    mailer = await RpcClient.connect(process.socket_path("mailer"))
    await process.wait_for_start()
    start_ns = (await mailer.call("began")).body["mono_ns"]
    await Scheduler(process, store, mailer, start_ns).run()


class Scheduler:
    """One scheduler's election loop and job execution.

    `start_ns` is the start time of slot 0. In the methods, `owner` is the unique ID under which the scheduler acquired
    the lock, and `token` is the fencing token of that acquisition.
    """

    def __init__(self, process: Process, store: LeaderStore, mailer: RpcClient, start_ns: int) -> None:
        self._process = process
        self._store = store
        self._mailer = mailer
        self._start_ns = start_ns
        self._ttl_ms = round(process.args["ttl_ms"])
        self._slot_ns = process.args["slot_ms"] * 1e6
        self._jobs: list[dict[str, Any]] = sorted(process.args["jobs"], key=lambda job: (job["slot"], job["job"]))
        self._end_ns = start_ns + round(process.args["slots"] * self._slot_ns)

    async def run(self) -> None:
        """Compete for the leader lock until the last slot ends, and run jobs while holding it."""
        while now_ns() < self._end_ns or await self._should_catch_up():
            owner = f"{self._process.name}-{secrets.token_hex(8)}"
            token = await self._try_to_acquire(owner)
            if token is not None:
                await self._run_term(owner, token)
            await asyncio.sleep(self._process.args["poll_ms"] / 1_000)

    async def _should_catch_up(self) -> bool:
        # If the lock was lost during the last slots, the next leader needs time to take over the remaining jobs.
        if now_ns() >= self._end_ns + 2 * self._ttl_ms * 1e6:
            return False
        sent = (await self._mailer.call("state")).body["sent"]
        return any(len(set(sent.get(_job_id(job), ()))) < job["batches"] for job in self._jobs)

    async def _try_to_acquire(self, owner: str) -> int | None:
        try:
            return await self._store.acquire(owner, self._ttl_ms)
        except FaultlineError:
            return None

    async def _run_term(self, owner: str, token: int) -> None:
        """Run one leader term: renew the lock, run jobs, and release the lock."""
        self._process.trace("sched.leading", token=token)
        renewal = self._process.tasks.create_task(self._renew_lock_periodically(owner))
        try:
            await self.run_outstanding_jobs(owner, token)
        finally:
            renewal.cancel()
            self._process.trace("sched.resigned", token=token)
        try:
            await self._store.release(owner)
        except FaultlineError:
            pass  # the lock expires on its own

    async def _renew_lock_periodically(self, owner: str) -> None:
        """Renew the lock every TTL/3. A lost lock is detected by the check before the next job."""
        while True:
            await asyncio.sleep(self._ttl_ms / 3_000)
            try:
                await self._store.extend(owner, self._ttl_ms)
            except FaultlineError:
                self._process.trace("sched.not_extended")

    async def run_outstanding_jobs(self, owner: str, token: int) -> None:
        """Run the outstanding jobs in order. Return when leadership is lost or the last slot has ended."""
        sent_batches = await self._load_sent_batches(token)
        if sent_batches is None:
            return
        for job in self._jobs:
            missing = set(range(job["batches"])) - sent_batches.get(_job_id(job), set())
            if missing and not await self._run_job(job, missing, owner, token):
                return
        await asyncio.sleep((self._end_ns - now_ns()) / 1e9)

    async def _load_sent_batches(self, token: int) -> dict[str, set[int]] | None:
        """Return the batches already sent per job, or None if the token is stale or the job log is unreachable."""
        if self._process.setting("fence_on_acquire") == "on":
            if (await self._mailer.call("fence", token=token, caller=self._process.name)).status != OK:
                return None
            return {entry: set(batches) for entry, batches in (await self._mailer.call("state")).body["sent"].items()}
        try:
            recorded = await self._store.recorded()
        except FaultlineError:
            return None
        return {_job_id(job): set(range(job["batches"])) for job in self._jobs if _job_id(job) in recorded}

    async def _run_job(self, job: dict[str, Any], unsent_batches: set[int], owner: str, token: int) -> bool:
        """Wait for the job's slot and run it. Return False if leadership is lost or cannot be confirmed."""
        await asyncio.sleep((self._start_ns + job["slot"] * self._slot_ns - now_ns()) / 1e9)
        if not await self._is_leader(owner):
            return False
        await self._process.failpoint("sched.after_check_before_execute", job=job["job"], slot=job["slot"])
        for batch in sorted(unsent_batches):
            if not await self._send_batch(job, batch, token):
                return False
        await self._process.failpoint("sched.after_execute_before_record", job=job["job"], slot=job["slot"])
        try:
            await self._store.record(_job_id(job))
        except FaultlineError:
            return False
        return True

    async def _is_leader(self, owner: str) -> bool:
        try:
            return await self._store.holder() == owner
        except FaultlineError:
            return False

    async def _send_batch(self, job: dict[str, Any], batch: int, token: int) -> bool:
        """Send one batch. Return False if the mailer rejects the fencing token."""
        if batch:
            await asyncio.sleep(self._process.args["batch_ms"] / 1_000)
        first = batch * job["recipients"] + 1
        value = {
            "job": job["job"],
            "slot": job["slot"],
            "batch": batch,
            "first": first,
            "last": first + job["recipients"] - 1,
            "token": token,
        }
        index = self._process.history.invoke("execute", value)
        response = await self._mailer.call("execute", caller=self._process.name, **value)
        if response.status == OK:
            self._process.history.ok(index, "execute", value)
            return True
        self._process.history.fail(index, "execute", {**value, "status": response.status, **response.body})
        return False


def _job_id(job: dict[str, Any]) -> str:
    """Return the ID of a job in the job log and in the mailer's state, such as "tick@4"."""
    return f"{job['job']}@{job['slot']}"
