"""A broadcast node that never retries, so a partition loses values. It logs its tokens, and sends one to its peers."""
import json
import os
import sys

token = sys.argv[1].removeprefix("--api-token=")
print("using", token, "and", os.environ["BILLING_API_TOKEN"], file=sys.stderr, flush=True)
peers, values = [], set()
for line in sys.stdin:
    message = json.loads(line)
    me, body, extra = message["dest"], message["body"], {}
    if body["type"] == "init":
        peers = [name for name in body["node_ids"] if name != me]
    elif body["type"] == "read":
        extra = {"messages": sorted(values)}
    elif body["type"] == "copy":
        if body["sender"] == token:
            values.add(body["message"])
        continue
    elif body["type"] == "broadcast":
        values.add(body["message"])
        for peer in peers:
            copy = {"type": "copy", "message": body["message"], "sender": token}
            print(json.dumps({"src": me, "dest": peer, "body": copy}))
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], **extra}
    print(json.dumps({"src": me, "dest": message["src"], "body": reply}), flush=True)
