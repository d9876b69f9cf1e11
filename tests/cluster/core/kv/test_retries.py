"""Client retries: safe with a session, and detected as duplicate writes without one."""

import random

import pytest

from cluster.check.live_checker import check
from cluster.check.violation import OK, VIOLATED
from cluster.core.kv.ops import Cas, Get, InSession, OpenSession, Put, Reply, SessionOpened, encode_command
from cluster.core.kv.retries import NumberedWrite, RetrySession
from cluster.core.kv.store import Store
from cluster.core.policy import ClientPolicy
from cluster.telemetry.history.history_line import HistoryLine

ONCE, SAFE, BLIND = ClientPolicy(), ClientPolicy(attempts=4), ClientPolicy(retry_without_session=True)
CLIENTS, STEPS = 4, 1_000


class Client:
    """Sends put, CAS and get requests for one key, one at a time, with one attempt per step."""

    def __init__(self, process: int, policy: ClientPolicy) -> None:
        self.process, self.retries = process, RetrySession(policy)
        self.asked: Put | Cas | Get | None = None
        self.wish: NumberedWrite | None = None
        self.attempt = 0
        self.seen: str | None = None


class World:
    """A store behind a network that loses requests and responses."""

    def __init__(self, policy: ClientPolicy, seed: int, loss: float = 0.3) -> None:
        self.rng, self.loss, self.store = random.Random(seed), loss, Store()
        self.clients = [Client(process, policy) for process in range(CLIENTS)]
        self.lines: list[HistoryLine] = []
        self.values = self.at_us = 0

    def run(self) -> list[HistoryLine]:
        for client in self.clients:
            if client.retries.needs_session:
                assert client.retries.handle_open_reply(self.apply(client.retries.open_session_request()))
        for _ in range(STEPS):
            client = self.rng.choice(self.clients)
            if client.asked is None:
                self.begin(client)
            else:
                self.attempt(client)
        return self.lines

    def apply(self, write: Put | Cas | InSession | OpenSession) -> Reply:
        return self.store.apply(self.store.applied + 1, 1, 1, encode_command(write))

    def begin(self, client: Client) -> None:
        luck = self.rng.random()
        self.values += 1
        if luck < 0.5:
            client.asked = Get("k")
        elif luck < 0.75:
            client.asked = Put("k", str(self.values))
        else:
            client.asked = Cas("k", client.seen, str(self.values))
        if not isinstance(client.asked, Get):
            client.wish, client.attempt = client.retries.begin(client.asked), 0
        self.tell(client, "invoke", None)

    def attempt(self, client: Client) -> None:
        assert client.asked is not None
        if isinstance(client.asked, Get):
            client.seen = self.store.get("k").value
            return self.tell(client, "ok", client.seen)
        assert client.wish is not None
        client.attempt += 1
        lost = self.rng.random()
        if lost >= self.loss / 2:
            reply = self.apply(client.retries.build_request(client.wish))
            if lost >= self.loss:
                return self.end(client, reply)
        if client.attempt >= client.retries.attempts:
            self.end(client, Reply("unknown", error="nobody answered"))
        return None

    def end(self, client: Client, reply: Reply) -> None:
        assert client.wish is not None
        client.retries.finish(client.wish)
        if reply.outcome == "unknown":
            self.tell(client, "info", None)
            client.process += CLIENTS  # that process has an operation pending forever
        else:
            self.tell(client, "ok" if reply.outcome == "ok" and reply.swapped else "fail", None)

    def tell(self, client: Client, kind: str, read: str | None) -> None:
        self.at_us += 1_000
        match client.asked:
            case Put(value=value):
                f, said = "write", (value,)
            case Cas(expect=expect, value=value):
                f, said = "cas", (expect, value)  # type: ignore[assignment]
            case _:
                f, said = "read", () if kind == "invoke" else (read,)  # type: ignore[assignment]
        self.lines.append(HistoryLine(client.process, kind, f, "k", said, self.at_us, "n1"))
        if kind != "invoke":
            client.asked = None


@pytest.mark.parametrize("policy", [ONCE, SAFE], ids=["asked once", "asked again in a session"])
@pytest.mark.parametrize("seed", range(10))
def test_message_loss_alone_causes_no_violation(policy: ClientPolicy, seed: int) -> None:
    assert check(World(policy, seed).run()).state == OK


@pytest.mark.parametrize("seed", range(10))
def test_retry_without_a_session_is_detected(seed: int) -> None:
    assert check(World(BLIND, seed).run()).state == VIOLATED


def test_injected_bug_has_no_effect_without_message_loss() -> None:
    """Control case: the violation above comes from the retry and nothing else."""
    assert check(World(BLIND, 1, loss=0.0).run()).state == OK


def test_retries_reduce_unknown_outcomes() -> None:
    unknown = {
        policy.attempts: sum(line.kind == "info" for seed in range(10) for line in World(policy, seed).run())
        for policy in (ONCE, SAFE)
    }
    assert unknown[4] * 10 < unknown[1]


def test_sequence_numbers_are_stable_and_never_reused() -> None:
    retries = RetrySession(SAFE)
    assert retries.needs_session
    assert retries.handle_open_reply(Reply("ok", body=SessionOpened(9)))
    first, second = retries.begin(Put("a", "1")), retries.begin(Put("b", "1"))
    assert retries.build_request(first) == retries.build_request(first) == InSession(9, 1, 1, Put("a", "1"))
    retries.finish(second)
    assert retries.build_request(first) == InSession(9, 1, 1, Put("a", "1"))
    retries.finish(first)
    third = retries.begin(Put("c", "1"))
    assert retries.build_request(third) == InSession(9, 3, 3, Put("c", "1"))


def test_rejected_or_expired_session_is_reopened() -> None:
    retries = RetrySession(SAFE)
    assert not retries.handle_open_reply(Reply("fail", error="not leader"))
    retries.handle_open_reply(Reply("ok", body=SessionOpened(9)))
    assert not retries.needs_session
    old = retries.begin(Put("a", "1"))
    retries.mark_expired(old)
    assert retries.needs_session
    retries.handle_open_reply(Reply("ok", body=SessionOpened(12)))
    new = retries.begin(Put("b", "1"))
    retries.finish(old)
    retries.mark_expired(old)  # a late report about a previous session
    assert retries.build_request(new) == InSession(12, 1, 1, Put("b", "1"))
    assert retries.build_request(old) == InSession(9, 1, 1, Put("a", "1"))
    assert not RetrySession(ONCE).needs_session
    assert not RetrySession(BLIND).needs_session
