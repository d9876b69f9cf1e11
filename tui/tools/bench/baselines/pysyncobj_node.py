"""A script that runs one node of PySyncObj, a Raft library that `bench raft` compares faultline with.

The only argument is a JSON object with the node's `address`, the addresses of the `others`, and PySyncObj's `settings`.
The benchmark sends requests as JSON lines on standard input, and reads the responses from standard output:

- `{"do": "status"}` returns `{"leads": bool}`, which is true on the leader.
- `{"do": "load", "inflight": n, "for_s": s}` keeps n puts in flight and measures for s seconds. It returns three lines:
  `{"warm": true}` after the warm-up, `{"over": true}` after the measurement, and then the results.
"""

import json
import random
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, replicated

WARM_UP_S = 1.0
KEY_COUNT = 20_000
VALUE = "v" * 100


class Store(SyncObj):  # type: ignore[misc]
    """A replicated dictionary."""

    def __init__(self, spec: dict[str, Any]) -> None:
        super().__init__(spec["address"], spec["others"], SyncObjConf(**spec["settings"]))
        self.items: dict[str, str] = {}

    @replicated  # type: ignore[untyped-decorator]
    def put(self, key: str, value: str) -> None:
        self.items[key] = value


class ClosedLoopLoad:
    """A closed-loop load: each completed put starts the next one."""

    def __init__(self, store: Store) -> None:
        self.store = store
        self.running = True
        self.counting = False
        self.done = self.failed = 0
        self.latencies_us: list[int] = []

    def put(self) -> None:
        key = f"key-{random.randrange(KEY_COUNT):012}"
        self.store.put(key, VALUE, callback=self._completion_callback(time.perf_counter_ns()))

    def _completion_callback(self, sent_ns: int) -> Callable[[object, object], None]:
        """Return the completion callback of a put, which records the result and starts the next put."""

        def answered(_: object, reason: object) -> None:
            if self.counting and reason == FAIL_REASON.SUCCESS:
                self.done += 1
                self.latencies_us.append((time.perf_counter_ns() - sent_ns) // 1_000)
            elif self.counting:
                self.failed += 1
            if self.running:
                self.put()

        return answered

    def run(self, inflight: int, for_s: float) -> dict[str, Any]:
        """Start `inflight` puts, warm up, measure for `for_s` seconds, and return the counts and latencies."""
        stop = threading.Event()
        for _ in range(inflight):
            self.put()
        stop.wait(WARM_UP_S)
        write_response({"warm": True})
        self.counting = True
        began = time.perf_counter()
        stop.wait(for_s)
        self.counting = False
        took_s = time.perf_counter() - began
        self.running = False
        write_response({"over": True})
        return {"done": self.done, "failed": self.failed, "took_s": took_s, "latencies_us": self.latencies_us}


def write_response(message: dict[str, Any]) -> None:
    sys.stdout.write(json.dumps(message) + "\n")
    sys.stdout.flush()


def main() -> None:
    store = Store(json.loads(sys.argv[1]))
    for line in sys.stdin:
        request = json.loads(line)
        if request["do"] == "status":
            write_response({"leads": bool(store._isLeader())})
        else:
            write_response(ClosedLoopLoad(store).run(request["inflight"], request["for_s"]))


if __name__ == "__main__":
    main()
