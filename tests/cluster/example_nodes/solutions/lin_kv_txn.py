#!/usr/bin/env python3
"""Strict-serializable transactions on lists or registers. The whole database is one value in the lin-kv service."""

from node import Node

node = Node()


def execute(micro_ops, database):
    """Return the completed micro-operations, and the new value of each written key."""
    results = []
    writes = {}
    for f, key, value in micro_ops:
        current = writes.get(str(key), database.get(str(key)))
        if f == "append":
            writes[str(key)] = [*(current or []), value]
        elif f == "w":
            writes[str(key)] = value
        results.append([f, key, current if f == "r" else value])
    return results, writes


def load(then):
    node.request("lin-kv", {"type": "read", "key": "root"}, lambda response: then(response.get("value", {})))


def transact(micro_ops, then):
    """Run a transaction, starting again after each conflict, and call `then` with its results."""

    def on_loaded(database):
        results, writes = execute(micro_ops, database)
        if writes:
            commit(database, results, writes)
        else:
            then(results)

    def commit(database, results, writes):
        def on_result(response):
            if response["type"] == "error":
                load(on_loaded)
            else:
                then(results)

        body = {"type": "cas", "key": "root", "from": database, "to": database | writes, "create_if_not_exists": True}
        node.request("lin-kv", body, on_result)

    load(on_loaded)


def on_txn(request):
    transact(request["body"]["txn"], lambda results: node.reply(request, txn=results))


if __name__ == "__main__":
    node.on("txn", on_txn)
    node.run()
