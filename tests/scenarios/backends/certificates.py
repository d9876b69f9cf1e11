"""Generates test certificates: a CA, a server certificate for localhost, and a client certificate."""

import socket
import subprocess
import time
from pathlib import Path
from urllib.parse import urlsplit

from tests.programs import require


def certificates(folder: Path) -> dict[str, str]:
    """Return the paths `cacert`, `cert`, `key`, `server` and `server_key`. Skip the test if openssl is missing."""
    openssl = require("openssl")

    def made(*words: str) -> None:
        subprocess.run([openssl, *words], cwd=folder, check=True, capture_output=True, timeout=30)

    new_key = ("-newkey", "rsa:2048", "-nodes")
    authority = ("-subj", "/CN=authority", "-addext", "keyUsage=critical,keyCertSign")  # Python requires the key usage
    made("req", "-x509", *new_key, "-days", "2", *authority, "-keyout", "ca.key", "-out", "ca.pem")
    (folder / "names").write_text("subjectAltName=DNS:localhost\n", encoding="utf-8")
    for name, names in (("localhost", ("-extfile", "names")), ("client", ())):
        made("req", *new_key, "-subj", f"/CN={name}", "-keyout", f"{name}.key", "-out", f"{name}.csr")
        signed = ("-CA", "ca.pem", "-CAkey", "ca.key", "-CAcreateserial")
        made("x509", "-req", "-in", f"{name}.csr", *signed, "-days", "2", *names, "-out", f"{name}.pem")
    files = {
        "cacert": "ca.pem",
        "cert": "client.pem",
        "key": "client.key",
        "server": "localhost.pem",
        "server_key": "localhost.key",
    }
    return {name: str(folder / file) for name, file in files.items()}


def wait_until_listening(url: str, within_s: float = 20.0) -> None:
    where = urlsplit(url)
    deadline = time.monotonic() + within_s
    while True:
        try:
            socket.create_connection((where.hostname, where.port), timeout=within_s).close()
        except ConnectionRefusedError:
            assert time.monotonic() < deadline, f"nobody listens at {url}"
        else:
            return
