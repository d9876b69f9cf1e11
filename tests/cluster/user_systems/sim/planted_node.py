"""A node for the g-counter and unique-ids workloads, with the defect that its first argument names."""

import json
import os
import socket
import sys
import threading
import time

DEFECT = sys.argv[1] if len(sys.argv) > 1 else ""
lock = threading.Lock()
state = {"id": "", "peers": [], "last_id": 0}
totals = {}
acknowledged = set()


def send(dest, **body):
    sys.stdout.write(json.dumps({"src": state["id"], "dest": dest, "body": body}) + "\n")
    sys.stdout.flush()


def reply(request, **fields):
    body = request["body"]
    send(request["src"], **{"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], **fields})


def successor(number):
    return number + 1


def generate(request):
    with threading.Lock() if DEFECT == "race" else lock:
        number = state["last_id"] = successor(state["last_id"])
    reply(request, id=f"{state['id']}-{number}")


def replicate():
    while True:
        time.sleep(0.1)  # allow(sleep): a node program, which sleeps in virtual time
        total = totals.get(state["id"], 0)
        for peer in state["peers"]:
            if (peer, total) not in acknowledged:
                send(peer, type="update", total=total, **leak())
                if DEFECT == "no retry":
                    acknowledged.add((peer, total))


def leak():
    if DEFECT == "random leak":
        with open("/dev/urandom", "rb") as file:
            return {"nonce": file.read(8).hex(), "blocks": sys.getallocatedblocks()}
    return {}


def add(request):
    if DEFECT == "crash" and state["id"] == "n1":
        raise KeyError("planted")
    if DEFECT == "socket":
        socket.create_server(("127.0.0.1", 0))
    while DEFECT == "spin":
        pass
    if DEFECT == "unavailable":
        reply(request, type="error", code=11)
        return
    totals[state["id"]] = totals.get(state["id"], 0) + request["body"]["delta"]
    reply(request)


def handle(request):
    body = request["body"]
    match body["type"]:
        case "init":
            state.update(id=body["node_id"], peers=[node for node in body["node_ids"] if node != body["node_id"]])
            sys.stderr.write(f"{state['id']} found {os.listdir(os.environ['FAULTLINE_DATA'])}\n")
            open(os.path.join(os.environ["FAULTLINE_DATA"], "started"), "w", encoding="utf-8").close()
            reply(request)
            threading.Thread(target=replicate, daemon=True).start()
        case "generate":
            threading.Thread(target=generate, args=(request,)).start()
        case "add":
            add(request)
        case "read":
            reply(request, value=sum(totals.values()))
        case "update":
            known = 0 if DEFECT == "reordering" else totals.get(request["src"], 0)
            totals[request["src"]] = max(known, body["total"])
            send(request["src"], type="update" if DEFECT == "storm" else "updated", total=body["total"])
        case "updated":
            acknowledged.add((request["src"], body["total"]))


if __name__ == "__main__":
    for line in sys.stdin:
        handle(json.loads(line))
