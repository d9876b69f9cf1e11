"""Checks that the user's external servers are usable before a run starts.

The checks run in a subprocess (`python -m scenarios.backends.probe`), because client libraries do not survive a fork,
and a DNS lookup cannot be cancelled.

Invariants:
- URLs are passed on standard input, so that no password appears on a command line.
- Test data written to a server is deleted before the check returns, or expires within seconds.
"""

import asyncio
import importlib
import os
import subprocess
import sys
from collections.abc import Mapping

import msgspec

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.processes import launch
from scenarios.backends.address import Address, UrlFormat, parse_urls
from scenarios.backends.group import load_backend_kind
from scenarios.backends.reachability import (
    RESPONSE_TIMEOUT_S,
    TLS_REJECTION_WAIT_S,
    build_tls_context,
    diagnose_connection,
    uses_tls,
)

# For the check of one server. A check can log in slowly and then wait for its own timeout, which names the cause.
CHECK_TIMEOUT_S = 3 * RESPONSE_TIMEOUT_S
_LATE_REJECTION_WAIT_S = 2.0
PROBE_TIMEOUT_S = 30.0  # for the whole subprocess: its startup, a check, and the diagnoses before and after it


class ProbeRequest(msgspec.Struct, frozen=True):
    """The servers of one backend to check. At least `min_usable` of them must be usable."""

    kind: str
    urls: tuple[str, ...]
    min_usable: int


class ProbeResult(msgspec.Struct, frozen=True):
    """The result for one backend.

    Attributes:
        error: Why too few servers are usable, or "" on success.
        min_ttl_ms: The shortest lease TTL that the servers allow, in milliseconds, or 0 if they have no minimum.
    """

    error: str = ""
    min_ttl_ms: int = 0


def probe_backends(requests: Mapping[str, ProbeRequest]) -> dict[str, ProbeResult]:
    """Probe backends, and return the results by name. Raise `EnvironmentFailed` if the probe crashes or times out."""
    process = launch.start("scenarios.backends.probe", msgspec.msgpack.encode(requests))
    with process:
        try:
            stdout, stderr = process.communicate(timeout=PROBE_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            raise EnvironmentFailed(
                f"{_format_endpoints(requests)}: no response within {PROBE_TIMEOUT_S:g} s"
            ) from None
        finally:
            process.kill()
    if process.returncode:
        last_line = stderr.decode(errors="replace").strip().rpartition("\n")[2]
        raise EnvironmentFailed(f"{_format_endpoints(requests)}: {last_line}")
    return msgspec.msgpack.decode(stdout, type=dict[str, ProbeResult])


def _format_endpoints(requests: Mapping[str, ProbeRequest]) -> str:
    urls = [(_url_format(request), url) for request in requests.values() for url in request.urls]
    return ", ".join(address.endpoint for url_format, url in urls for address in parse_urls(url_format, url))


def _url_format(request: ProbeRequest) -> UrlFormat:
    url_format = load_backend_kind(request.kind).URL_FORMAT
    assert url_format is not None, "a backend with an address has a URL format"
    return url_format


async def _check_all(requests: dict[str, ProbeRequest]) -> dict[str, ProbeResult]:
    return dict(zip(requests, await asyncio.gather(*map(_check_servers, requests.values())), strict=True))


async def _check_servers(request: ProbeRequest) -> ProbeResult:
    """Check all servers of one backend concurrently, with the check function of the backend's kind."""
    url_format = _url_format(request)
    module, _, function = load_backend_kind(request.kind).CHECK_FUNCTION.partition(":")
    check = getattr(importlib.import_module(module), function)

    async def check_server(url: str) -> ProbeResult:
        (address,) = parse_urls(url_format, url)
        reason = await _diagnose_connection(url_format, address, TLS_REJECTION_WAIT_S)
        if reason:
            return ProbeResult(f"{address.endpoint}: {reason}")
        try:
            async with asyncio.timeout(CHECK_TIMEOUT_S):
                return ProbeResult(min_ttl_ms=await check(address.url))
        except TimeoutError:
            return ProbeResult(
                f"{address.endpoint}: connected, but received no valid response within {CHECK_TIMEOUT_S:g} s"
            )
        except (EnvironmentFailed, UsageError) as error:
            # A slow server's TLS alert can miss the first diagnosis, and a client that has sent data may get a reset.
            if reason := await _diagnose_connection(url_format, address, _LATE_REJECTION_WAIT_S):
                return ProbeResult(f"{address.endpoint}: {reason}")
            if address.scheme == url_format.plain_scheme and await uses_tls(address):
                return ProbeResult(
                    f"{address.endpoint}: the server requires TLS: use {url_format.tls_scheme}://HOST:PORT"
                )
            # allow(prose): a client library's error may already name the endpoint
            return ProbeResult(str(error) if address.endpoint in str(error) else f"{address.endpoint}: {error}")

    results = await asyncio.gather(*map(check_server, request.urls))
    failed = [result.error for result in results if result.error]
    if len(results) - len(failed) < request.min_usable:
        return ProbeResult("; ".join(dict.fromkeys(failed)))
    return ProbeResult(min_ttl_ms=max(result.min_ttl_ms for result in results))


async def _diagnose_connection(url_format: UrlFormat, address: Address, rejection_wait_s: float) -> str:
    if address.scheme != url_format.tls_scheme:
        return await diagnose_connection(address)
    files = {url_format.file_options[name]: name for name in ("cacert", "cert", "key")}
    try:
        tls = build_tls_context(**{files[name]: value for name, value in address.options.items() if name in files})
    except OSError as error:
        return f"cannot load the certificates: {error.strerror or error}"
    return await diagnose_connection(address, tls, rejection_wait_s)


async def _main() -> None:
    requests = msgspec.msgpack.decode(sys.stdin.buffer.read(), type=dict[str, ProbeRequest])
    sys.stdout.buffer.write(msgspec.msgpack.encode(await _check_all(requests)))
    sys.stdout.flush()
    os._exit(0)  # a normal exit would wait for threads that are still blocked in DNS lookups


if __name__ == "__main__":
    asyncio.run(_main())
