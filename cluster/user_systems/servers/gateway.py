"""Carries the workload's requests to the servers under test, such as the members of an etcd cluster.

The workload (`clients.requests.Clients`) sends its requests as JSON messages in Maelstrom's format, and
records the responses in the history. For each server, one of two components translates these messages to the server's
own protocol:
- A *built-in client*, which exists for etcd, Redis and Consul.
- An adapter. It must first acknowledge `init`.

A network fault applies to these requests only if it names `client`, and they are sent to a proxy port.
"""

import asyncio
import re
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import repeat

from cluster.core.types import SECOND, Micros, NodeId
from cluster.server_file.model import Server
from cluster.server_file.passwords import mask_passwords
from cluster.telemetry.history.history_line import Revisions
from cluster.text.escaping import escape_line
from cluster.text.phrases import shorten
from cluster.user_systems.clients.requests import Clients
from cluster.user_systems.protocol.control import ProblemKind
from cluster.user_systems.protocol.errors import ErrorCode, describe_code, error_body
from cluster.user_systems.protocol.message import (
    TYPE_CHARS_MAX,
    Body,
    InvalidMessage,
    Message,
    build_line,
    decode_body,
    parse_line,
)
from cluster.user_systems.protocol.outbox import Outbox
from cluster.user_systems.router.live_clock import LiveClock
from cluster.user_systems.servers.adapter import Adapter, OpenChannel
from cluster.user_systems.servers.consul_client import ConsulClient
from cluster.user_systems.servers.etcd_client import EtcdClient
from cluster.user_systems.servers.kv_client import KvClient, Redirected
from cluster.user_systems.servers.redis_client import RedisClient
from cluster.user_systems.workloads.base import Workload

_BUILT_IN: dict[str, type[KvClient]] = {"etcd": EtcdClient, "redis": RedisClient, "consul": ConsulClient}
_REDIRECTS_MAX = 3
_ERROR_KINDS_MAX = 100
_ERROR_CHARS_MAX = 200
# These errors are ordinary results of a workload.
_RESULT_CODES = (ErrorCode.KEY_DOES_NOT_EXIST, ErrorCode.PRECONDITION_FAILED)


class Gateway:
    """Sends the workload's requests to the servers, and calls `on_response` after each response.

    The gateway creates the workload's `Clients` (the attribute `clients`), and implements their `Transport` protocol:
    `has_duplicated`, `next_id` and `send`. Problems are reported to `outbox`.

    Attributes:
        nodes_by_address: The server behind each host and port. A redirection is followed only to one of these.
        responders: The servers that have responded to a request.
    """

    has_duplicated = False  # the gateway never delivers a message twice

    def __init__(
        self,
        servers: Sequence[Server],
        workload: Workload,
        clock: LiveClock,
        outbox: Outbox,
        tasks: asyncio.TaskGroup,
        on_response: Callable[[], None],
    ) -> None:
        self._names = {server.node: server.name for server in servers}
        self._workload = workload
        self._clock = clock
        self._outbox = outbox
        self._tasks = tasks
        self._on_response = on_response
        self._built_in = {
            server.node: _BUILT_IN[server.client.kind](server.client, server.password, partial(self._warn, server.node))
            for server in servers
            if server.client and server.client.kind in _BUILT_IN
        }
        self._hosts = {server.node: server.host for server in servers}
        self.nodes_by_address = {
            (server.client.host, server.client.port): server.node
            for server in servers
            if server.client and server.node in self._built_in
        }
        self.responders: set[NodeId] = set()
        self.request_ids: Iterator[int] = repeat(0)  # requests to servers are not logged, so they need no ID
        self._masked = servers[0].masked
        self._error_counts = Counter[str]()  # by the error's text without its numbers
        self._first_errors: dict[str, str] = {}
        self._adapters: dict[NodeId, Adapter] = {}
        self._adapter_started_us: dict[NodeId, Micros] = {}  # of those that have not acknowledged `init`
        self.ready_servers: set[NodeId] = set()
        self._requests: dict[str, asyncio.Task[None]] = {}  # of the built-in clients, by client name
        self.clients = Clients(workload, self, clock, outbox, allows_extra_fields=True)
        self.clients.describe_error = self._describe_error

    def next_id(self) -> int:
        return next(self.request_ids)

    def send(self, message: Message) -> None:
        if message.dest in self._adapters:
            self._adapters[message.dest].channel.send(message.line)
        else:
            self._requests[message.src] = self._tasks.create_task(self._execute(message))

    def set_server_ready(self, node: NodeId, is_ready: bool) -> None:
        """Record whether a server is ready. A server with an adapter gets requests only when both are ready."""
        if is_ready:
            self.ready_servers.add(node)
        else:
            self.ready_servers.discard(node)
        if node in self._built_in:
            self._built_in[node].close_idle()
        self._update_ready(node)

    def expire(self, init_timeout_us: Micros) -> None:
        """Time out overdue requests and close their connections.

        Also report each adapter that has not acknowledged `init` within `init_timeout_us`.
        """
        self.clients.time_out_overdue()
        for name in [name for name in self._requests if not self.clients.is_pending(name)]:
            self._requests.pop(name).cancel()
        for node, started_us in list(self._adapter_started_us.items()):
            if self._clock.lab_us - started_us >= init_timeout_us:
                del self._adapter_started_us[node]
                text = f"did not acknowledge init within {init_timeout_us / SECOND:g} s; check that it flushes stdout"
                self._report_adapter(node, text, ProblemKind.ADAPTER_FATAL)

    def close(self) -> None:
        """Cancel all requests, and close the connections and the adapters' stdin."""
        for task in self._requests.values():
            task.cancel()
        for client in self._built_in.values():
            client.close()
        for node in list(self._adapters):
            self.disconnect_adapter(node)

    def describe_errors(self) -> str:
        """Name the error that the servers returned most often, or return "" if there was none."""
        if not self._error_counts:
            return ""
        ((kind, count),) = self._error_counts.most_common(1)
        total = self._error_counts.total()
        return f"most common error ({count} of {total} error responses): {self._first_errors[kind]}"

    def _describe_error(self, code: int, text: object) -> str:
        # A code from a built-in client or an adapter only encodes the outcome: "crash" would mislead.
        return f"error: {self._sanitize(text)}" if text else describe_code(code)

    def _sanitize(self, text: object) -> str:
        """Return a server's message as one short, printable line without passwords."""
        return escape_line(" ".join(mask_passwords(str(text), self._masked).split())[:_ERROR_CHARS_MAX])

    def _count_error(self, body: Body) -> None:
        code = body.get("code")
        if code in _RESULT_CODES:
            return
        text = body.get("text") or describe_code(code if isinstance(code, int) else ErrorCode.TIMEOUT)
        text = self._sanitize(text)
        kind = re.sub(r"[0-9]+", "", text)
        if kind in self._first_errors or len(self._first_errors) < _ERROR_KINDS_MAX:
            self._first_errors.setdefault(kind, text)
            self._error_counts[kind] += 1

    def _update_ready(self, node: NodeId) -> None:
        # `clients.ready` holds the servers that are ready and whose adapter, if they have one, has acknowledged `init`.
        has_client = node in self._built_in or (node in self._adapters and self._adapters[node].is_ready)
        if has_client and node in self.ready_servers:
            self.clients.ready.add(node)
        else:
            self.clients.ready.discard(node)

    def _receive(self, message: Message, revisions: Revisions | None = None) -> None:
        if not self.clients.exists(message.dest):
            dest = shorten(message.dest, TYPE_CHARS_MAX)
            raise InvalidMessage(f"unknown dest {dest!r}; respond to the request's src")
        self._clock.update()
        self._on_response()
        self.clients.receive(message, revisions)
        self.responders.add(message.sender)
        if message.type == "error":
            self._count_error(decode_body(message))

    # ---- built-in clients -------------------------------------------------------------------------------------------

    async def _execute(self, request: Message) -> None:
        """Send a request through the server's built-in client, and pass the response to the workload."""
        body = await self._follow_redirects(request)
        del self._requests[request.src]
        revisions = body.pop("revisions", None)
        line = build_line(request.dest, request.src, {**body, "in_reply_to": request.header.msg_id})
        self._receive(parse_line(0, request.dest, line), revisions)

    async def _follow_redirects(self, request: Message) -> Body:
        node = request.dest
        is_migrating = False
        for _ in range(_REDIRECTS_MAX + 1):
            try:
                return await self._built_in[node].execute(decode_body(request), is_migrating=is_migrating)
            except Redirected as redirection:
                is_migrating = redirection.is_temporary
                host, port = redirection.address
                node = self.nodes_by_address.get((host or self._hosts[node], port), "")  # no host means the same one
                if node not in self._built_in:
                    reason = f"{redirection}: not followed, because no server with a `client` setting has that address"
                    return error_body(ErrorCode.TEMPORARILY_UNAVAILABLE, reason)
                self.clients.redirect(request.src, node)
        return error_body(ErrorCode.TEMPORARILY_UNAVAILABLE, "too many redirections")

    def _warn(self, node: NodeId, text: str) -> None:
        text = self._sanitize(text)
        self._outbox.report_problem(node, "client", f"{self._names[node]}: {text}", ProblemKind.WARNING)

    # ---- adapters ---------------------------------------------------------------------------------------------------

    def connect_adapter(self, node: NodeId, open_channel: OpenChannel) -> None:
        setup = [{"type": "init", "node_id": node, "node_ids": list(self._names)}]
        setup += filter(None, [self._workload.setup_request()])
        self._adapter_started_us[node] = self._clock.lab_us
        self._adapters[node] = Adapter(
            node,
            open_channel,
            setup,
            partial(self._handle_adapter_ready, node),
            self._receive,
            partial(self._report_adapter, node),
        )

    def disconnect_adapter(self, node: NodeId) -> None:
        if node in self._adapters:
            self._adapters.pop(node).channel.close()
        self._adapter_started_us.pop(node, None)
        self._update_ready(node)

    def _handle_adapter_ready(self, node: NodeId) -> None:
        self._adapter_started_us.pop(node, None)
        self._update_ready(node)

    def _report_adapter(self, node: NodeId, text: str, severity: ProblemKind = ProblemKind.VIOLATION) -> None:
        text = mask_passwords(text, self._masked)
        self._outbox.report_problem(node, f"adapter {severity}", f"adapter of {self._names[node]}: {text}", severity)
