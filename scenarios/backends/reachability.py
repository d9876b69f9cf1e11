"""Diagnoses why a server is unreachable: name resolution, the connection, or TLS.

Client libraries report these failures inconsistently, and some give no cause at all.
"""

import asyncio
import errno
import socket
import ssl

from scenarios.backends.address import Address

RESPONSE_TIMEOUT_S = 3.0
TLS_REJECTION_WAIT_S = 0.3
_REASON_BY_ERRNO = {
    errno.ECONNREFUSED: "connection refused",
    errno.EHOSTUNREACH: "no route to host",
    errno.ENETUNREACH: "network unreachable",
    errno.ENOENT: "no such socket",
    errno.EACCES: "permission denied",
    errno.ECONNRESET: "connection reset",
    errno.ETIMEDOUT: "connection timed out",
}


def build_tls_context(cacert: str = "", cert: str = "", key: str = "") -> ssl.SSLContext:
    """Build a client TLS context that trusts `cacert`, or else the system CAs. Raise `OSError` for invalid files."""
    context = ssl.create_default_context(cafile=cacert or None)
    if cert:
        context.load_cert_chain(cert, key or None, password=lambda: "")  # prevents a terminal prompt
    return context


async def diagnose_connection(
    address: Address, tls: ssl.SSLContext | None = None, rejection_wait_s: float = TLS_REJECTION_WAIT_S
) -> str:
    """Try to connect, with TLS if `tls` is given. Return the reason for failure, or "" on success."""
    try:
        async with asyncio.timeout(RESPONSE_TIMEOUT_S):
            if address.host:
                reader, writer = await asyncio.open_connection(address.host, address.port, ssl=tls)
            else:
                reader, writer = await asyncio.open_unix_connection(address.path)
        try:
            return await _wait_for_tls_rejection(reader, rejection_wait_s) if tls is not None else ""
        finally:
            writer.close()
    except TimeoutError:
        return f"no {'TLS ' if tls else ''}response within {RESPONSE_TIMEOUT_S:g} s"
    except socket.gaierror as error:
        return f"host not found ({error.strerror})"
    except UnicodeError:
        return "host not found (invalid host name)"
    except ssl.SSLCertVerificationError as error:
        return f"the server's certificate is not trusted: {error.verify_message.rstrip('.')}"
    except ssl.SSLError as error:
        return _describe_tls_failure(error)
    except OSError as error:
        stage = " during the TLS handshake" if tls and isinstance(error, ConnectionResetError) else ""
        return f"{_describe_os_error(error)}{stage}"


async def _wait_for_tls_rejection(reader: asyncio.StreamReader, wait_s: float) -> str:
    """Wait for an `SSLError`: in TLS 1.3, a server rejects a client certificate only after the handshake."""
    try:
        async with asyncio.timeout(wait_s):
            await reader.read(1)
    except TimeoutError:
        pass
    return ""


def _describe_tls_failure(error: ssl.SSLError) -> str:
    reason = " ".join((error.reason or str(error)).replace("_", " ").lower().split())
    if "alert" in reason and "certificate" in reason:
        return f"the server requires a trusted client certificate: add ?cert=FILE&key=FILE ({reason})"
    return f"TLS handshake failed ({reason})"


def _describe_os_error(error: OSError) -> str:
    """Describe a connection error.

    If a host has several IP addresses, asyncio may combine their errors into one that has no `errno`. In that case,
    search its message for the error numbers in `_REASON_BY_ERRNO`.
    """
    if error.errno is None:
        # allow(prose): a client library may give the errno only in its message
        known = (text for number, text in _REASON_BY_ERRNO.items() if f"[Errno {number}]" in str(error))
        return next(known, str(error) or _REASON_BY_ERRNO[errno.ECONNRESET])
    return _REASON_BY_ERRNO.get(error.errno, error.strerror or str(error))


async def uses_tls(address: Address) -> bool:
    """Return whether the server speaks TLS, regardless of whether its certificate is valid."""
    unverified = ssl.create_default_context()
    unverified.check_hostname = False
    unverified.verify_mode = ssl.CERT_NONE
    reason = await diagnose_connection(address, unverified) if address.host else "a Unix socket"
    return not reason or "certificate" in reason
