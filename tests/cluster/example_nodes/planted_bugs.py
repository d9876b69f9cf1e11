"""Realistic bugs for each workload, as edits to a correct node, each with a run that exposes it."""

from typing import NamedTuple


class Run(NamedTuple):
    node: str  # an example or a solution
    workload: str
    options: str
    script: str = ""


class PlantedBug(NamedTuple):
    """A replacement in the node's source. A report names only its first anomaly, which must be one of `anomalies`."""

    run: str  # a key of `RUNS`
    old: str
    new: str
    anomalies: str = ""  # separated by spaces; empty for lin-kv, whose checker does not classify violations


_PARTITION = "at 0.3 isolate n0 for 1s"
# A request in flight during the crash would block its client until after the run.
_IDLE_RESTART = "at 0.5 workload off\nat 1 crash n0 for 100ms\nat 2 workload 100"
# The copy of a request must arrive well after the response to the original, or the history is still linearizable.
_LATE_DUPLICATES = "at 0 dup all 100%\nat 5 latency followers>leader 300ms ±300ms"
_CONTENTION = "-n 3 --clients 2n --rate 200 --latency 5ms --for 2s"
_TXN = "-n 3 --clients 3n --rate 300 --latency 1ms"
_RAFT = "-n 3 --clients 4n --rate 100"  # the first election takes 1 to 2 s, or up to 4 s after a split vote

RUNS = {
    "echo": Run("echo.py", "echo", "-n 1 --clients 4 --rate 200 --for 1s"),
    "unique-ids": Run("unique_ids.py", "unique-ids", "--nodes n1,n11 --clients 4n --rate 1000 --for 1s"),
    "unique-ids-restart": Run("unique_ids.py", "unique-ids", "-n 1 --rate 100 --for 4s", _IDLE_RESTART),
    "broadcast": Run("gossip.py", "broadcast", "-n 3 --topology line --rate 100 --for 2s", _PARTITION),
    "broadcast-hub": Run("hub_broadcast.py", "broadcast", "-n 3 --rate 100 --latency 100ms --for 2s"),
    "g-set": Run("crdt_set.py", "g-set", "-n 3 --rate 100 --for 2s", _PARTITION),
    "g-counter": Run("counter.py", "g-counter", _CONTENTION),
    # Each further node makes it less likely that seq-kv happens to serve every final read from its newest state.
    "g-counter-wide": Run("counter.py", "g-counter", "-n 12 --rate 200 --for 2s"),
    # With few adds, the lost increments and decrements could cancel out.
    "pn-counter": Run("crdt_counter.py", "pn-counter", "-n 3 --clients 4n --rate 1000 --for 3s", _PARTITION),
    "lin-kv": Run("raft.py", "lin-kv", f"{_RAFT} --for 6s"),
    "lin-kv-partition": Run("raft.py", "lin-kv", f"{_RAFT} --for 11s", "at 5 isolate leader for 6s"),
    "lin-kv-duplicates": Run("raft.py", "lin-kv", "-n 3 --clients 8n --rate 200 --for 10s", _LATE_DUPLICATES),
    "kafka": Run("primary_kafka.py", "kafka", "-n 2 --clients 2n --rate 300 --for 2s"),
    "kafka-lin-kv": Run("lin_kv_kafka.py", "kafka", _CONTENTION),
    "txn-list-append": Run("lin_kv_txn.py", "txn-list-append", f"{_TXN} --max-txn-length 8 --for 4s"),
    "txn-rw-register": Run("lin_kv_txn.py", "txn-rw-register", f"{_TXN} --max-txn-length 6 --for 3s"),
    # Only about 2% of the transactions take part in a write skew.
    "txn-rw-register-long": Run("lin_kv_txn.py", "txn-rw-register", f"{_TXN} --max-txn-length 6 --for 15s"),
    "txn-rw-register-available": Run(
        "available_txn.py",
        "txn-rw-register",
        "-n 2 --rate 500 --for 3s --max-txn-length 8 --consistency read-committed",
        _PARTITION,
    ),
}

_ECHO = 'node.reply(request, echo=request["body"]["echo"])'
_ID = "{node.id}-{started_ns}-{next(sequence)}"
_SET_MERGE = 'elements.update(request["body"]["elements"])'
_COUNTER_MERGE = "max(sums[kind][owner], total)"
_ROUTE_REQUEST = 'if self.role == "leader":\n            self.propose(request)'
_READ_LOCALLY = """if request["body"]["type"] == "read" and {}:
            if response := self.store.apply(request):
                self.node.reply(request, **response)
        el"""
_ON_CONFLICT = "    load(on_loaded)\n            else"
_TRANSACT = 'transact(request["body"]["txn"], lambda results: node.reply(request, txn=results))'

BUGS = {
    "echo-shares-payload-between-handlers": PlantedBug(
        "echo",
        _ECHO,
        """import threading
    node.payload = request["body"]["echo"]
    threading.Timer(0.02, lambda: node.reply(request, echo=node.payload)).start()""",
        "wrong-echo",
    ),
    "echo-encodes-payload-twice": PlantedBug(
        "echo", _ECHO, 'import json; node.reply(request, echo=json.dumps(request["body"]["echo"]))', "wrong-echo"
    ),
    "echo-returns-whole-body": PlantedBug("echo", '["body"]["echo"]', '["body"]', "wrong-echo"),
    "unique-ids-omits-node": PlantedBug("unique-ids", _ID, "{next(sequence)}", "duplicate-id"),
    "unique-ids-uses-millisecond-clock": PlantedBug(
        "unique-ids", _ID, "{node.id}-{time.time_ns() // 10**6}", "duplicate-id"
    ),
    "unique-ids-omits-separator": PlantedBug("unique-ids", _ID, "{node.id}{next(sequence)}", "duplicate-id"),
    "unique-ids-repeats-after-restart": PlantedBug("unique-ids-restart", "{started_ns}-", "", "duplicate-id"),
    "broadcast-never-retries": PlantedBug("broadcast", "node.every(RETRY_INTERVAL_S, retry)", "pass", "lost"),
    "broadcast-aliases-pending-values": PlantedBug("broadcast", "= set(values)", "= values", "lost"),
    "broadcast-ack-clears-newer-values": PlantedBug(
        "broadcast-hub", "pending.pop(value, None)", "pending.clear()", "lost"
    ),
    "g-set-merge-overwrites": PlantedBug("g-set", _SET_MERGE, f"elements.clear(); {_SET_MERGE}", "lost"),
    "g-set-sends-each-element-once": PlantedBug(
        "g-set",
        """for peer in node.peers:
        node.send(peer, {"type": "replicate", "elements": sorted(elements)})""",
        """for peer in node.peers:
        node.send(peer, {"type": "replicate", "elements": sorted(elements - getattr(node, "sent", set()))})
    node.sent = set(elements)""",
        "lost",
    ),
    "g-set-closure-captures-last-peer": PlantedBug(
        "g-set",
        "for peer in node.peers:",
        "for peer in [get() for get in [lambda: each for each in node.peers]]:",
        "lost",
    ),
    "g-counter-writes-without-cas": PlantedBug(
        "g-counter", '"type": "cas",', '"type": "write", "value": new,', "wrong-total"
    ),
    "g-counter-retries-with-old-sum": PlantedBug(
        "g-counter",
        'new = old + request["body"]["delta"]',
        'new = request.setdefault("sum", old + request["body"]["delta"])',
        "wrong-total",
    ),
    "g-counter-applies-retry-twice": PlantedBug(
        "g-counter",
        "node.reply(request)\n",
        """request["is_settled"] = True
            node.reply(request)

    def on_timeout():
        if not request["is_settled"]:
            request["is_settled"] = True
            on_add(request)

    if "is_settled" not in request:
        request["is_settled"] = False
        node.every(0.015, on_timeout)
""",
        "wrong-total",
    ),
    "pn-counter-keeps-one-sum-per-node": PlantedBug(
        "pn-counter",
        '"increments" if delta >= 0 else "decrements"][node.id] += abs(delta)',
        '"increments"][node.id] += delta',
        "wrong-total",
    ),
    "pn-counter-merge-overwrites": PlantedBug("pn-counter", _COUNTER_MERGE, "total", "wrong-total"),
    "pn-counter-merge-adds": PlantedBug("pn-counter", _COUNTER_MERGE, "sums[kind][owner] + total", "wrong-total"),
    "lin-kv-cas-ignores-from": PlantedBug("lin-kv", 'self._values[key] != body["from"]', "False"),
    "lin-kv-follower-serves-reads": PlantedBug(
        "lin-kv", _ROUTE_REQUEST, _READ_LOCALLY.format("self.leader") + _ROUTE_REQUEST
    ),
    "lin-kv-deposed-leader-serves-reads": PlantedBug(
        "lin-kv-partition", _ROUTE_REQUEST, _READ_LOCALLY.format('self.role == "leader"') + _ROUTE_REQUEST
    ),
    "lin-kv-applies-duplicates": PlantedBug(
        "lin-kv-duplicates", 'body["msg_id"] <= self._last_msg_id.get(request["src"], -1)', "False"
    ),
    "kafka-poll-skips-first-offset": PlantedBug("kafka", "[first:]", "[first + 1 :]", "poll-skip lost-write"),
    "kafka-poll-ignores-offset": PlantedBug("kafka", "[first:]", "", "nonmonotonic-poll"),
    "kafka-lists-end-of-log-as-committed": PlantedBug(
        "kafka", "key: committed[key] for", "key: len(logs[key]) - 1 for", "uncommitted-offset"
    ),
    "kafka-allocates-offsets-without-cas": PlantedBug(
        "kafka-lin-kv", '"type": "cas",', '"type": "write", "value": change(old),', "inconsistent-offsets"
    ),
    "txn-list-append-ignores-conflicts": PlantedBug(
        "txn-list-append", 'response["type"] == "error"', "False", "incompatible-order lost-update"
    ),
    "txn-list-append-mutates-returned-list": PlantedBug(
        "txn-list-append",
        "writes[str(key)] = [*(current or []), value]",
        "writes.setdefault(str(key), list(current or [])).append(value)",
        "future-read internal",
    ),
    "txn-list-append-commits-each-operation": PlantedBug(
        "txn-list-append",
        _TRANSACT,
        """def run_next(done):
        if remaining := request["body"]["txn"][len(done) :]:
            transact(remaining[:1], lambda results: run_next(done + results))
        else:
            node.reply(request, txn=done)
    run_next([])""",
        "G0 G1b G1c internal",
    ),
    "txn-list-append-reads-from-cache": PlantedBug(
        "txn-list-append",
        '        node.request("lin-kv", body, on_result)\n',
        """        node.request("lin-kv", body, on_result)
        node.cache = database

    if hasattr(node, "cache") and all(f == "r" for f, _, _ in micro_ops):
        return on_loaded(node.cache)
""",
        "G-single-realtime",
    ),
    "txn-rw-register-retries-only-the-cas": PlantedBug(
        "txn-rw-register",
        _ON_CONFLICT,
        "    load(lambda newer: commit(newer, results, writes))\n            else",
        "lost-update",
    ),
    "txn-rw-register-allows-write-skew": PlantedBug(
        "txn-rw-register-long",
        _ON_CONFLICT,
        """    load(
                    lambda newer: commit(newer, results, writes)
                    if all(newer.get(key) == database.get(key) for key in writes)
                    else on_loaded(newer)
                )
            else""",
        "G2 G2-realtime",
    ),
    "txn-rw-register-misses-own-writes": PlantedBug(
        "txn-rw-register", "writes.get(str(key), database.get(str(key)))", "database.get(str(key))", "internal"
    ),
    "txn-rw-register-replicates-intermediate-writes": PlantedBug(
        "txn-rw-register-available",
        ".update(versions)",
        '.update({key: [versions[key][0], value] for f, key, value in reversed(results) if f == "w"})',
        "G1b",
    ),
}
