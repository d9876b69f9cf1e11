"""Tells the exceptions that ended a thread from those that a program has only logged."""

import pytest

from cluster.text.dead_threads import DeadThreads


def traceback(message):
    return f'Traceback (most recent call last):\n  File "db.py", line 7, in beat\n    send()\n{message}\n'


THREAD = "Exception in thread Thread-1 (beat):\n"
CHAIN = "\nDuring handling of the above exception, another exception occurred:\n\n"
KEY_ERROR = "a thread of n1 died: KeyError: 3 (db.py, line 7)"


@pytest.mark.parametrize(
    ("log", "expected"),
    [
        (traceback("KeyError: 3"), None),
        (THREAD + traceback("ConnectionResetError: reset"), None),
        (THREAD + traceback("KeyError: 3") + traceback("ValueError: caught"), KEY_ERROR),
        (THREAD + traceback("ValueError: caught") + CHAIN + traceback("KeyError: 3"), KEY_ERROR),
        (
            "ERROR:asyncio:Task exception was never retrieved\nfuture: <Task finished>\n" + traceback("KeyError: 3"),
            KEY_ERROR.replace("thread", "task"),
        ),
        (
            'Exception in thread "beat" a.Wrapper\n\tat a.Db.run(Db.java:4)\n'
            "Caused by: a.BadException: 3\n\tat a.Db.beat(Db.java:9)\nERROR: later",
            "a thread of n1 died: a.BadException: 3 (Db.java, line 9)",
        ),
        (
            "thread 'beat' panicked at src/db.rs:7:5:\nno term\nerror: later",
            "a thread of n1 died: thread 'beat' panicked at src/db.rs:7:5: no term",
        ),
    ],
    ids=["caught", "fault symptom", "later traceback", "chain", "asyncio", "java", "rust"],
)
def test_unexpected_death_names_its_own_exception(log, expected):
    threads = DeadThreads()
    for line in log.splitlines():
        threads.feed(1, "n1", line)
    death = threads.find_unexpected()
    assert (death and death.describe()) == expected
