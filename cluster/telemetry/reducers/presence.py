"""Tracks the clients attached to a lab, and whether the lab stops when they detach.

A lab stops when its last operator detaches, unless `--keep` or the `keep` command was used.
"""

from msgspec.structs import replace

from cluster.telemetry import events as e
from cluster.telemetry.view import CLIENTS_MAX, ClusterView


def apply_client_change(view: ClusterView, event: e.AttachmentChanged) -> ClusterView:
    """Return the cluster's state after a client attached or detached."""
    clients, operators = (
        tuple(client for client in names if client != event.client_name) for names in (view.clients, view.operators)
    )
    if event.is_attached:
        clients = (*clients, event.client_name)[-CLIENTS_MAX:]
        operators = operators if event.observer else (*operators, event.client_name)[-CLIENTS_MAX:]
    return replace(view, clients=clients, operators=operators)


def stops_on_detach(view: ClusterView, client: str) -> bool:
    """Return whether the lab stops when this operator detaches."""
    return not (view.closed or view.kept) and set(view.operators) <= {client}
