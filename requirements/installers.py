"""Finds and configures the package installers (uv and pip).

Invariants:
- Only the user's index and network settings apply. Settings that change which packages are installed, or where, are
  ignored, whether they come from `pip.conf` or from environment variables.
- Every installer checks hashes and builds nothing from source.
"""

import ast
import hashlib
import os
import re
import shutil
import ssl
import subprocess
import sys
import tomllib
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parent.parent
DOWNLOAD_TIMEOUT_S = 60
PIP_WHEEL_BYTES_MAX = 16 * 2**20

# The pip options that are passed through: index and network settings.
_PIP_KEPT = frozenset(
    (
        "cache-dir",
        "cert",
        "client-cert",
        "default-timeout",
        "extra-index-url",
        "find-links",
        "index-url",
        "keyring-provider",
        "no-cache-dir",
        "no-index",
        "proxy",
        "retries",
        "timeout",
        "trusted-host",
        "use-feature",
    )
)
# For uv this is a denylist, because its index and network variables are numerous and can have user-defined names.
_UV_DROPPED = frozenset(
    (
        "UV_BUILD_CONSTRAINT",
        "UV_CONSTRAINT",
        "UV_EXCLUDE",
        "UV_EXCLUDE_NEWER",
        "UV_NO_BINARY",
        "UV_NO_BINARY_PACKAGE",
        "UV_OVERRIDE",
        "UV_PREFIX",
        "UV_PYTHON",
        "UV_SYSTEM_PYTHON",
        "UV_TARGET",
    )
)

DEBIAN_HINT = "(Debian, Ubuntu: apt-get install python3-venv)"


class BootstrapError(Exception):
    """The environment cannot be built. The message is one line with the cause and the remedy."""


@dataclass(frozen=True)
class Installer:
    """An installer's command line, to which `-r FILE` is appended, and its environment variables."""

    name: str
    command: tuple[str, ...]
    environ: Mapping[str, str]


def log_status(line: str) -> None:
    sys.stderr.write(f"faultline: {line}\n")
    sys.stderr.flush()


def find_installers(python: Path, folder: Path) -> Iterator[Installer]:
    """Yield the installers for the environment of `python`, fastest first. They may need files in `folder`."""
    locked = ("--quiet", "--no-deps", "--require-hashes", "--only-binary", ":all:")
    environ = installer_environ(os.environ)
    uv = shutil.which("uv")
    if uv and command_succeeds([uv, "--version"]):
        # In the checkout's project, uv would apply the lock's constraints, which have no hashes.
        yield Installer("uv", (uv, "pip", "install", "--project", "/", "--python", str(python), *locked), environ)
    pip = pip_command(python, folder)
    command = (*pip, "install", "--no-compile", "--disable-pip-version-check", "--no-input", *locked)
    yield Installer("pip", command, environ | pip_settings(pip))


def installer_environ(environ: Mapping[str, str]) -> dict[str, str]:
    """Return `environ` without settings that would misdirect an installer. uv gets pip's index and certificate."""
    clean = {
        name: value
        for name, value in environ.items()
        if _is_kept_by_pip(name) or not (name.startswith(("PYTHON", "PIP_", "__PYVENV")) or name in _UV_DROPPED)
    }
    for pip_name, uv_name in (
        ("PIP_INDEX_URL", "UV_DEFAULT_INDEX"),
        ("PIP_EXTRA_INDEX_URL", "UV_INDEX"),
        ("PIP_CERT", "SSL_CERT_FILE"),
    ):
        if clean.get(pip_name):
            clean.setdefault(uv_name, clean[pip_name])
    return clean


def _is_kept_by_pip(name: str) -> bool:
    return name.startswith("PIP_") and name.removeprefix("PIP_").lower().replace("_", "-") in _PIP_KEPT


def pip_settings(pip: Sequence[str]) -> dict[str, str]:
    """Return the allowed `pip.conf` settings as variables, plus one that stops pip from reading those files."""
    # With `user = true` in a file, `pip config` would list only the user's own file.
    environ = {**installer_environ(os.environ), "PIP_USER": "0"}
    if "PIP_CONFIG_FILE" in os.environ:
        environ["PIP_CONFIG_FILE"] = os.environ["PIP_CONFIG_FILE"]
    done = subprocess.run(
        [*pip, "config", "list"], stdin=subprocess.DEVNULL, capture_output=True, text=True, env=environ, check=False
    )
    if done.returncode != 0:
        log_status(f"ignoring pip's configuration, which cannot be read: {' '.join(done.stderr.split())}")
    # pip's precedence: the environment, then the command's section, then the global section.
    found: dict[str, str] = {}
    for section in ("global", "install", ":env:"):
        for key, value in re.findall(rf"^{section}\.([\w-]+)=(['\"].*['\"])$", done.stdout, re.MULTILINE):
            if key.replace("_", "-") in _PIP_KEPT:
                found[f"PIP_{key.replace('-', '_').upper()}"] = " ".join(str(ast.literal_eval(value)).split())
    return {**found, "PIP_CONFIG_FILE": os.devnull}


def command_succeeds(command: Sequence[str | Path]) -> bool:
    """Run a command silently, and return whether it started and succeeded."""
    environ = installer_environ(os.environ)
    try:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, env=environ, check=False)
    except OSError:
        return False
    return done.returncode == 0


def pip_command(python: Path, folder: Path) -> list[str]:
    """Return a pip command for the environment: this interpreter's pip, the environment's, or a downloaded wheel."""
    into = ["--python", str(python)]
    if command_succeeds([sys.executable, "-m", "pip", *into, "--version"]):  # --python requires pip 22.3
        return [sys.executable, "-m", "pip", *into]
    if command_succeeds([python, "-I", "-m", "ensurepip"]):
        return [str(python), "-m", "pip"]
    return [sys.executable, str(fetch_pip(folder) / "pip"), *into]


def fetch_pip(folder: Path) -> Path:
    """Download pip's wheel, verify its locked hash and return its path. Python can run the wheel as a zip file."""
    url, sha256 = locked_pip()
    name = url.rsplit("/", 1)[1]
    reasons = []
    for source in wheel_sources(url, name, os.environ.get("PIP_INDEX_URL", "")):
        try:
            body = download(source)
        except (OSError, ValueError) as error:
            reasons.append(str(error))
            continue
        if hashlib.sha256(body).hexdigest() != sha256:
            raise BootstrapError(f"{name} from {source} does not match its locked hash; check your mirror or proxy")
        path = folder / name
        path.write_bytes(body)
        return path
    raise BootstrapError(
        f"this Python has no pip, and downloading it failed ({reasons[-1]}); "
        f"check your connection, or install pip {DEBIAN_HINT}"
    )


def locked_pip() -> tuple[str, str]:
    """Return the URL and the hex SHA-256 of pip's wheel in `uv.lock`."""
    lock = tomllib.loads((CHECKOUT / "uv.lock").read_text(encoding="utf-8"))
    for package in lock["package"]:
        if package["name"] == "pip":
            wheel = package["wheels"][0]
            return wheel["url"], wheel["hash"].removeprefix("sha256:")
    raise BootstrapError(f"this Python has no pip, and uv.lock does not list it; install pip {DEBIAN_HINT}")


def wheel_sources(url: str, name: str, index: str) -> Iterator[str]:
    """Yield the URLs of pip's wheel: from the user's index first, then the locked URL."""
    if index:
        page_url = f"{index.rstrip('/')}/pip/"
        try:
            page = download(page_url).decode(errors="replace")
        except (OSError, ValueError) as error:
            log_status(f"cannot reach {page_url} ({error})")
        else:
            for href in re.findall(r"""href=["']([^"'#]+)""", page):
                if href.rsplit("/", 1)[-1] == name:
                    yield urllib.parse.urljoin(page_url, href)
    yield url


def download(url: str) -> bytes:
    """Fetch an http(s) or file URL, with a size limit and a timeout. Raises `OSError` or `ValueError`."""
    if not url.startswith(("https://", "http://", "file://")):
        raise ValueError(f"unsupported download URL: {url}")
    context = ssl.create_default_context(cafile=os.environ.get("PIP_CERT") or None)
    with urllib.request.urlopen(url, timeout=DOWNLOAD_TIMEOUT_S, context=context) as response:  # noqa: S310  # scheme checked
        body: bytes = response.read(PIP_WHEEL_BYTES_MAX + 1)
    if len(body) > PIP_WHEEL_BYTES_MAX:
        raise ValueError(f"the download from {url} exceeds {PIP_WHEEL_BYTES_MAX} bytes")
    return body
