"""Whether servers that are somebody else's can be used, asked before a run by a process of its own (`python -m cluster.backends.probe`).

Law 1: in that process, since what clients load does not survive a fork, and a name that nobody answers for can be waited for but not given
up. Addresses come to it through its standard input: a password stands on no command line.
Law 2: nothing is left on a server: what is written to try whether we may is gone when the answer is given, or within seconds.
"""

from __future__ import annotations

import asyncio
import importlib
import os
import subprocess
import sys
from collections.abc import Mapping

import msgspec

from cluster.backends.address import Address, AddressForm, read
from cluster.backends.group import kind_of
from cluster.backends.reachability import speaks_tls, tls_context_of, why_unreachable
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.processes import launch

CHECK_S = 4.0
WITHIN_S = 10.0


class ProbeRequest(msgspec.Struct, frozen=True):
    """`enough`: how many of these must answer."""

    kind: str
    urls: tuple[str, ...]
    enough: int


class ProbeResult(msgspec.Struct, frozen=True):
    """`refused`: why too few can be used, "" when enough can. `least_ms`: the shortest life that a lease has there; 0: any."""

    refused: str = ""
    least_ms: int = 0


def ask(questions: Mapping[str, ProbeRequest]) -> dict[str, ProbeResult]:
    """By name. Raises `EnvironmentFailed` when there is no answer in time."""
    process = launch.start("cluster.backends.probe", msgspec.msgpack.encode(questions))
    with process:
        try:
            answer, said = process.communicate(timeout=WITHIN_S)
        except subprocess.TimeoutExpired:
            raise EnvironmentFailed(f"{_all_addresses(questions)}: no response within {WITHIN_S:g} s") from None
        finally:
            process.kill()
    if process.returncode:
        raise EnvironmentFailed(
            f"{_all_addresses(questions)}: {said.decode(errors='replace').strip().rpartition(chr(10))[2]}"
        )
    return msgspec.msgpack.decode(answer, type=dict[str, ProbeResult])


def _all_addresses(questions: Mapping[str, ProbeRequest]) -> str:
    asked = [(_address_form(question), url) for question in questions.values() for url in question.urls]
    return ", ".join(address.where for form, url in asked for address in read(form, url))


def _address_form(question: ProbeRequest) -> AddressForm:
    form = kind_of(question.kind).URLS
    assert form is not None, "a backend with an address has a URL format"
    return form


async def _check_all(questions: dict[str, ProbeRequest]) -> dict[str, ProbeResult]:
    return dict(zip(questions, await asyncio.gather(*map(_check_servers, questions.values())), strict=True))


async def _check_servers(question: ProbeRequest) -> ProbeResult:
    form = _address_form(question)
    module, _, function = kind_of(question.kind).CHECK.partition(":")
    check = getattr(importlib.import_module(module), function)

    async def one(url: str) -> ProbeResult:
        (address,) = read(form, url)
        why = await _unreachable(form, address)
        if why:
            return ProbeResult(f"{address.where}: {why}")
        try:
            async with asyncio.timeout(CHECK_S):
                return ProbeResult(least_ms=await check(address.url))
        except TimeoutError:
            return ProbeResult(f"{address.where}: connected, but received no valid response within {CHECK_S:g} s")
        except (EnvironmentFailed, UsageError) as error:
            if address.scheme == form.plain and await speaks_tls(address):
                return ProbeResult(f"{address.where}: the server requires TLS: use {form.secure}://HOST:PORT")
            return ProbeResult(str(error) if address.where in str(error) else f"{address.where}: {error}")

    found = await asyncio.gather(*map(one, question.urls))
    failed = [finding.refused for finding in found if finding.refused]
    if len(found) - len(failed) < question.enough:
        return ProbeResult("; ".join(dict.fromkeys(failed)))
    return ProbeResult(least_ms=max(finding.least_ms for finding in found))


async def _unreachable(form: AddressForm, address: Address) -> str:
    if address.scheme != form.secure:
        return await why_unreachable(address)
    files = {form.files[name]: name for name in ("cacert", "cert", "key")}
    try:
        secure = tls_context_of(**{files[name]: value for name, value in address.options.items() if name in files})
    except OSError as error:
        return f"cannot load the certificates: {error.strerror or error}"
    return await why_unreachable(address, secure)


async def _main() -> None:
    questions = msgspec.msgpack.decode(sys.stdin.buffer.read(), type=dict[str, ProbeRequest])
    sys.stdout.buffer.write(msgspec.msgpack.encode(await _check_all(questions)))
    sys.stdout.flush()
    os._exit(0)  # at once: a thread may still look up a name, and would be waited for


if __name__ == "__main__":
    asyncio.run(_main())
