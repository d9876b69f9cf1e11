"""A client process for the payment service (`payd.py`). It submits a list of intents, and retries after timeouts.

An intent is one logical operation, such as a payment. Each request that is sent for it is an attempt.

Process arguments:
    server, method: The process and RPC method to call.
    intents: A list of dicts, each with an `id`.
    sends: Maps each request field to the intent field that supplies it. With `{"payment": "id"}`, the intent's `id`
        is sent as `payment`.
    key: How idempotency keys are generated: a name from `scenarios.kit.keys.RULES`, such as "per_attempt".
    in_turn: The name of the intent field that groups intents into sequences, such as "user". The intents of one
        sequence are sent one at a time.
    at_once: How many sequences run concurrently.
    timeout_ms: The timeout per attempt.
    retries: The retry limit per intent: a number, "off" (0) or "on" (`RETRIES_WHEN_ON`).
    backoff_ms: The delay before the first retry. It doubles up to `BACKOFF_DOUBLINGS` times, with 10% jitter.
    linger_ms: Optional time to stay connected after the last response, for late responses.

Invariants:
- An attempt and its idempotency key are recorded in the history before the request is sent.
- An attempt without a response is recorded as unknown, not as failed, and is retried up to `retries` times.
- An attempt that could not be sent, or that got status 409 (still in progress), is retried without counting against
  `retries`. `ATTEMPTS_MAX` limits the total number of attempts.
- Any other rejection is recorded and is final.
"""

import asyncio
from typing import Any

from scenarios.kit.keys import RULES
from scenarios.kit.process import Process
from scenarios.kit.rpc import CONFLICT, OK, OutcomeUnknown, RequestNotSent, Response, RpcClient

RETRIES_WHEN_ON = 30  # the retry limit if the argument `retries` is "on"
ATTEMPTS_MAX = 200  # per intent, including attempts that found the server down or busy
BACKOFF_DOUBLINGS = 3  # how many times the retry delay doubles before it stays constant
_RETRY_LIMIT_BY_NAME = {"off": 0, "on": RETRIES_WHEN_ON}


async def main(process: Process) -> None:
    requester = Requester(process, await RpcClient.connect(process.socket_path(process.args["server"])))
    await process.wait_for_start()
    await requester.submit_all()


class Requester:
    """Submits the intents in a process's arguments, and records each attempt in its history."""

    def __init__(self, process: Process, server: RpcClient) -> None:
        args = process.args
        self._process = process
        self._server = server
        self._method: str = args["method"]
        self._request_fields: dict[str, str] = args["sends"]
        self._key_rule = RULES[args["key"]]
        self._timeout_ms: float = args["timeout_ms"]
        self._backoff_s: float = args["backoff_ms"] / 1_000
        self._retries = (
            _RETRY_LIMIT_BY_NAME[args["retries"]] if args["retries"] in _RETRY_LIMIT_BY_NAME else int(args["retries"])
        )

    async def submit_all(self) -> None:
        """Submit all intents, and then wait for `linger_ms`. Emit the trace event `intent.settled` as each one ends."""
        sequences: dict[str, list[dict[str, Any]]] = {}
        for intent in self._process.args["intents"]:
            sequences.setdefault(str(intent[self._process.args["in_turn"]]), []).append(intent)
        waiting = iter(sequences.values())
        await asyncio.gather(*(self._submit_sequences(waiting) for _ in range(self._process.args["at_once"])))
        await asyncio.sleep(self._process.args.get("linger_ms", 0.0) / 1_000)

    async def _submit_sequences(self, remaining_sequences: Any) -> None:
        """Take sequences from an iterator that is shared with other tasks, and submit each one's intents in order."""
        for sequence in remaining_sequences:
            for intent in sequence:
                outcome = await self._submit_intent(intent)
                self._process.trace("intent.settled", intent=intent["id"], outcome=outcome)

    async def _submit_intent(self, intent: dict[str, Any]) -> str:
        """Submit one intent with retries. Return "ok", "refused", or "unknown" if the retries run out."""
        key = self._key_rule(intent)
        unknown_outcomes = 0
        for _ in range(ATTEMPTS_MAX):
            response = await self._send_attempt(intent, key())
            if isinstance(response, Response) and response.status != CONFLICT:
                return "ok" if response.status == OK else "refused"
            unknown_outcomes += isinstance(response, OutcomeUnknown)
            # Back off even before moving to the next intent: a server that just disconnected may be exiting.
            await asyncio.sleep(self._backoff_delay_s(response, unknown_outcomes))
            if unknown_outcomes > self._retries:
                return "unknown"
        return "unknown"

    def _backoff_delay_s(self, last_result: Response | Exception, unknown_outcome_count: int) -> float:
        if isinstance(last_result, Response):
            return float(last_result.body["retry_after_ms"]) / 1_000
        doublings: int = min(max(0, unknown_outcome_count - 1), BACKOFF_DOUBLINGS)
        return self._backoff_s * (1 << doublings) * self._process.rng.uniform(0.9, 1.1)

    async def _send_attempt(
        self, intent: dict[str, Any], key: str | None
    ) -> Response | OutcomeUnknown | RequestNotSent:
        """Send one request and record it in the history. An RPC error is returned, not raised."""
        history = self._process.history
        f = self._method
        request = {field: intent[name] for field, name in self._request_fields.items()}
        value = {"intent": intent["id"], "key": key, **request}
        index = history.invoke(f, value)
        try:
            response = await self._server.call(
                f, within_ms=self._timeout_ms, caller=self._process.name, request=index, key=key, **request
            )
        except OutcomeUnknown as error:
            history.info(index, f, str(error))
            return error
        except RequestNotSent as error:
            history.fail(index, f, {**value, "error": str(error)})
            return error
        record = history.ok if response.status == OK else history.fail
        record(index, f, {**value, "status": response.status, **response.body})
        return response
