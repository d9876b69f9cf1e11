"""A small Maelstrom node for tests. It serves every workload from one `Store` on the first node, which the others
forward to. An argument names a defect.
"""

# ruff: noqa: T201
import json
import os
import signal
import sys


class Store:
    """A correct single-copy implementation of all workloads."""

    def __init__(self):
        self.values = {}
        self.elements = []
        self.total = 0
        self.logs = {}
        self.committed = {}
        self.changes = [[]]  # the events of each revision
        self.streams = {}
        self.oldest = 0
        self.leases = {}  # the keys of each; they never expire

    def handle(self, body):
        return {"type": body["type"] + "_ok", **(getattr(self, body["type"])(body) or {})}

    def init(self, body):
        pass

    def topology(self, body):
        self.is_broadcast = True

    def echo(self, body):
        return {"echo": body["echo"]}

    def generate(self, body):
        self.total += 1
        return {"id": self.total}

    def broadcast(self, body):
        self.elements.append(body["message"])

    def add(self, body):
        if "element" in body:
            self.elements.append(body["element"])
        self.total += body.get("delta", 0)

    def read(self, body):
        if "key" not in body:
            if self.is_broadcast:
                return {"messages": self.elements}
            return {"value": self.elements if self.is_set else self.total}
        return {"value": self.values[body["key"]]} if body["key"] in self.values else {"type": "error", "code": 20}

    is_set = False
    is_broadcast = False

    def write(self, body):
        self.values[body["key"]] = body["value"]

    def cas(self, body):
        if self.values.get(body["key"]) != body["from"]:
            return {"type": "error", "code": 22}
        self.values[body["key"]] = body["to"]
        return None

    def send(self, body):
        log = self.logs.setdefault(body["key"], [])
        log.append([10 * len(log), body["msg"]])
        return {"offset": log[-1][0]}

    def poll(self, body):
        offsets = body["offsets"].items()
        return {
            "msgs": {key: [each for each in self.logs.get(key, []) if each[0] >= first][:5] for key, first in offsets}
        }

    def commit_offsets(self, body):
        for key, offset in body["offsets"].items():
            self.committed[key] = max(offset, self.committed.get(key, 0))

    def list_committed_offsets(self, body):
        return {"offsets": {key: self.committed[key] for key in body["keys"] if key in self.committed}}

    def txn(self, body):
        done = []
        for f, key, value in body["txn"]:
            if f != "r":
                self.values[key] = value if f == "w" else [*self.values.get(key, []), value]
            done.append([f, key, self.values.get(key) if f == "r" else value])
        return {"txn": done}

    def change(self, body):
        values = body["values"].items()
        events = [[len(self.changes), key, value] for key, value in values if value or self.values.get(key)]
        self.values |= {event[1]: event[2] and event for event in events}
        self.changes += [events] if events else []
        return {"result": events}

    def list(self, body):
        return {"result": {"revision": len(self.changes) - 1, "events": [*filter(None, self.values.values())]}}

    def watch(self, body):
        start, position = self.streams.get(body["stream"]) or [body["start"] or len(self.changes)] * 2
        self.streams[body["stream"]] = start, max(position, len(self.changes))
        return {"result": {"start": start, "batches": self.changes[position:], "compacted": 0}}

    def read_at(self, body):
        if not self.oldest <= body["revision"] < len(self.changes):
            return {"result": "compacted" if body["revision"] < self.oldest else "future"}
        latest = {event[1]: event for events in self.changes[: body["revision"] + 1] for event in events}
        events = [event for event in latest.values() if event[2]]
        return {"result": {"events": events, "changed": self.change(body)["result"]}}

    def compact(self, body):
        if body["revision"] >= len(self.changes):
            return {"result": "future"}
        self.oldest = max(self.oldest, body["revision"])
        return {"result": None}

    def grant(self, body):
        self.leases[body["lease"]] = {}
        return {"result": body["ttl"]}

    def attach(self, body):
        if body["lease"] not in self.leases:
            return {"result": "no-lease"}
        self.leases[body["lease"]] |= dict.fromkeys(body["values"])
        return self.change(body)

    def renew(self, body):
        return {"result": 2 if body["lease"] in self.leases else "no-lease"}

    def revoke(self, body):
        if body["lease"] not in self.leases:
            return {"result": "no-lease"}
        self.change({"values": self.leases.pop(body["lease"])})
        return {"result": None}


class Node:
    """With `is_local`, each node uses its own store, which is wrong for every workload but echo."""

    def __init__(self, is_local=False, is_set=False):
        self.is_local = is_local
        self.store = Store()
        self.store.is_set = is_set
        self.id = self.primary = None

    def receive(self, message):
        body = message["body"]
        if body["type"] == "init":
            self.id = body["node_id"]
            self.primary = self.id if self.is_local else body["node_ids"][0]
        if self.id != self.primary and body["type"] not in ("init", "topology"):
            return {**message, "dest": self.primary}
        response = {**self.store.handle(body), "in_reply_to": body["msg_id"]}
        return {"src": self.id, "dest": message["src"], "body": response}


def main(defect):
    if defect == "import":
        import no_such_module  # noqa: F401
    if defect == "deaf":
        signal.pause()
    if defect == "stubborn":  # survives SIGTERM and the end of its input
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
    node = Node(is_local=defect == "local", is_set=defect == "set")
    print(f"{os.environ.get('FAULTLINE_NODE')} started", file=sys.stderr, flush=True)
    for number, line in enumerate(sys.stdin):
        if defect == "crash" and number == 3:
            raise IndexError("list index out of range")
        if defect == "panic" and number == 3:
            sys.exit("panic: nil map\n" + "main.handle()\n\tmain.go:3\n" * 20)
        if defect == "hang" and number == 30:
            signal.pause()
        if defect == "garbage" and number == 3:
            print("got vote")
        response = node.receive(json.loads(line))
        if defect != "mute":
            print(json.dumps(response), flush=True)
    if defect == "stubborn":
        signal.pause()


if __name__ == "__main__":
    main(sys.argv[1] if len(sys.argv) > 1 else "")
