"""Sessions: a retried write is applied once, and an outcome that cannot be determined is reported as unknown."""

import pytest

from cluster.core.kv import sessions
from cluster.core.kv.ops import (
    NO_SESSION,
    Cas,
    CloseSession,
    Grant,
    InSession,
    KeepSession,
    OpenSession,
    Put,
    Range,
    Reply,
    SessionOpened,
    Stamped,
    Txn,
    TxnResponse,
)
from cluster.core.kv.sessions import SESSION_TTL_US, SESSIONS_MAX
from cluster.core.kv.store import Store
from cluster.core.types import SECOND
from tests.cluster.core.kv.entries import apply, done


def opened(store: Store, at_us: int = 0) -> int:
    (reply,) = done(store, Stamped(at_us, OpenSession()))
    assert isinstance(reply.body, SessionOpened)
    return reply.body.session


def once(store: Store, session: int, sequence: int, write: Put | Cas | Txn | Grant, first_pending: int = 1) -> Reply:
    (reply,) = apply(store, InSession(session, sequence, first_pending, write))
    return reply


def test_retried_write_is_applied_once_and_gets_the_same_reply() -> None:
    store = Store()
    session = opened(store)
    first = once(store, session, 1, Put("k", "mine"))
    done(store, Put("k", "another's"))
    again = once(store, session, 1, Put("k", "mine"))
    assert again == first == Reply("ok", revision=1)
    assert store.get("k").value == "another's"


def test_retried_compare_and_set_still_reports_success() -> None:
    store = Store()
    session = opened(store)
    done(store, Put("k", "1"))
    assert [once(store, session, 1, Cas("k", "1", "2")).swapped for _ in range(2)] == [True, True]
    assert not once(store, session, 2, Cas("k", "1", "2")).swapped


def test_failures_and_grants_are_cached_too() -> None:
    store = Store()
    session = opened(store)
    refused = once(store, session, 1, Put("k", "v", lease=99))
    assert once(store, session, 1, Put("k", "v", lease=99)) == refused
    granted = once(store, session, 2, Grant(SECOND))
    assert once(store, session, 2, Grant(SECOND)) == granted
    assert len(store.leases) == 1


def test_sequence_numbers_may_arrive_out_of_order() -> None:
    store = Store()
    session = opened(store)
    assert [once(store, session, number, Put("k", str(number))).revision for number in (3, 1, 2, 3)] == [1, 2, 3, 1]


def test_acknowledged_replies_are_dropped_and_then_unknown() -> None:
    store = Store()
    session = opened(store)
    for number in (1, 2, 3):
        once(store, session, number, Put("k", str(number)), first_pending=number)
    ((_, held),) = store.sessions.items()
    assert list(held.replies) == [3]
    late = once(store, session, 2, Put("k", "2"), first_pending=2)
    assert late.outcome == "unknown"
    assert store.get("k").value == "3"


def test_missing_session_makes_the_outcome_unknown() -> None:
    store = Store()
    reply = once(store, 77, 1, Put("k", "v"))
    assert (reply.outcome, reply.error) == ("unknown", NO_SESSION)
    assert store.find("k") is None


def test_idle_session_expires_by_log_time() -> None:
    store = Store()
    silent, writing, idle = opened(store), opened(store), opened(store)
    done(store, Stamped(SECOND, InSession(writing, 1, 1, Put("k", "v"))), Stamped(SECOND, KeepSession(idle)))
    assert store.due_us() == SESSION_TTL_US
    done(store, Stamped(SESSION_TTL_US))
    assert [session for session, _ in store.sessions.items()] == [writing, idle]
    (late,) = apply(store, KeepSession(silent))
    assert (late.outcome, late.error) == ("fail", NO_SESSION)


def test_close_ends_the_session() -> None:
    store = Store()
    session = opened(store)
    assert [reply.outcome for reply in apply(store, CloseSession(session), CloseSession(session))] == ["ok", "fail"]
    assert len(store.sessions) == 0


def test_session_limit_evicts_the_least_recently_used() -> None:
    store = Store()
    first, second = opened(store), opened(store)
    for _ in range(SESSIONS_MAX - 2):
        opened(store)
    done(store, KeepSession(first))
    opened(store)
    held = [session for session, _ in store.sessions.items()]
    assert (first in held, second in held, len(held)) == (True, False, SESSIONS_MAX)


def test_large_replies_evict_the_least_recently_used_session(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sessions, "REPLY_CACHE_CHARS_MAX", 50_000)
    store = Store()
    silent, busy = opened(store), opened(store)
    done(store, Put("k", "v" * 20_000))
    for session, number in ((silent, 1), (busy, 1), (busy, 2)):
        reply = once(store, session, number, Txn((), (Range("k"),)))
        assert isinstance(reply.body, TxnResponse)
    assert [session for session, _ in store.sessions.items()] == [busy]
    assert Store.load(store.dump()).dump() == store.dump()
