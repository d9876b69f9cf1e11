"""The oracle: reads the records of a finished run, and checks that no cart has more than one order."""

from scenarios.records import Line, OracleResult, Records, RunParams, Violation


def check(records: Records, params: RunParams) -> OracleResult:
    first_orders: dict[str, Line] = {}
    violations = []
    for order in records.ledger("orders"):
        cart = order["cart"]
        first = first_orders.setdefault(cart, order)
        if first is not order:
            violations.append(
                Violation(
                    rule="duplicate_order",
                    records=(first.where, order.where),  # the lines that prove it
                    text=f"{cart}: {order['order']} duplicates {first['order']}",
                    subjects=(cart,),
                )
            )

    history = records.history("checkout")
    timeouts = sum(line["type"] == "info" for line in history)
    confirmed = sum(line["type"] == "ok" for line in history)
    carts = records.generated_input()["workload"]
    return OracleResult(
        violations=tuple(violations),
        # If one of these is false, the run did not test the failure, and its verdict is VACUOUS.
        coverage={"the order service was paused": records.fault_injected("pause"), "a request timed out": timeouts > 0},
        # PASS also requires these.
        finished={"every cart was confirmed": confirmed == len(carts)},
        metrics={"timeouts": timeouts},
    )
