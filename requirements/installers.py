"""The installers that a machine has, the settings they are given, and what their output means to a person.

Laws:
1. Of the caller's settings count those that say where packages come from and how to get there. Where they go and which are taken is
   the lock's and the environment's business, whatever `pip.conf` or the variables of another project say.
2. Every installer checks hashes and builds nothing.
"""

from __future__ import annotations

import ast
import hashlib
import os
import re
import shutil
import ssl
import subprocess
import sys
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from requirements.locked import CHECKOUT, Trouble, locked_pip

DOWNLOAD_TIMEOUT_S = 60
PIP_WHEEL_BYTES_MAX = 16 * 2**20

# Law 1, by the names of pip's options.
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
# Law 1, for uv, whose settings about the way there are many and have names of the caller's own.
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


@dataclass(frozen=True)
class Diagnosis:
    """Why an installer failed, in one line for a person. `is_harmless`: before it changed anything (they download all they need first)."""

    meaning: str
    is_harmless: bool = False
    is_for_want_of_a_wheel: bool = False


# By what an installer says; the first match counts.
_DIAGNOSES = (
    (
        # Also of a wheel that was published after the lock was made, as for a Python that is newer.
        r"do not match the hashes|hash mismatch",
        Diagnosis("a downloaded file does not match its locked hash; check your mirror or proxy", True, True),
    ),
    (r"no space left", Diagnosis("the disk is full; free about 150 MB")),
    (
        r"failed to establish|connection|timed? ?out|unreachable|network|dns error|proxy|certificate|error sending request",
        Diagnosis(
            "the package index cannot be reached; connect to the internet, or set PIP_INDEX_URL to a mirror", True
        ),
    ),
    (
        r"no matching distribution|no wheels|no usable wheels|no compatible|was not found in the",
        Diagnosis("{package} has no wheel for this Python and platform; try FAULTLINE_PYTHON=python3.12", True, True),
    ),
)


@dataclass(frozen=True)
class Installer:
    """`command` goes before `-r FILE`."""

    name: str
    command: tuple[str, ...]
    environ: Mapping[str, str]


def say(line: str) -> None:
    sys.stderr.write(f"faultline: {line}\n")
    sys.stderr.flush()


def installers(python: Path, folder: Path) -> Iterator[Installer]:
    """Those that can install into the environment of `python`, the quickest first. `folder` may be written."""
    locked = ("--no-deps", "--require-hashes", "--only-binary", ":all:")
    environ = installer_environ(os.environ)
    uv = shutil.which("uv")
    if uv and runs([uv, "--version"]):
        yield Installer("uv", (uv, "pip", "install", "--quiet", "--python", str(python), *locked), environ)
    pip = pip_command(python, folder)
    quiet = ("--quiet", "--no-compile", "--disable-pip-version-check", "--no-input")
    yield Installer("pip", (*pip, "install", *quiet, *locked), {**environ, **pip_settings(pip)})


def installer_environ(environ: Mapping[str, str]) -> dict[str, str]:
    """The caller's environment without what misleads installers (law 1); pip's index and certificate serve uv as well."""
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
    """What `pip.conf` files say and law 1 lets count, as variables; and the one that keeps pip from reading the files again."""
    # `user = true`, in a file, is for `pip config` a question about the user's own file alone.
    environ = {**installer_environ(os.environ), "PIP_USER": "0"}
    if "PIP_CONFIG_FILE" in os.environ:
        environ["PIP_CONFIG_FILE"] = os.environ["PIP_CONFIG_FILE"]
    done = subprocess.run(
        [*pip, "config", "list"], stdin=subprocess.DEVNULL, capture_output=True, text=True, env=environ, check=False
    )
    if done.returncode != 0:
        say(f"ignoring pip's configuration, which cannot be read: {' '.join(done.stderr.split())}")
    # As pip itself: the section of a command before the one for all, the environment before both.
    found: dict[str, str] = {}
    for section in ("global", "install", ":env:"):
        for key, value in re.findall(rf"^{section}\.([\w-]+)=(['\"].*['\"])$", done.stdout, re.MULTILINE):
            if key.replace("_", "-") in _PIP_KEPT:
                found[f"PIP_{key.replace('-', '_').upper()}"] = " ".join(str(ast.literal_eval(value)).split())
    return {**found, "PIP_CONFIG_FILE": os.devnull}


def runs(command: Sequence[str | Path]) -> bool:
    """Whether a command can be started and succeeds; its output is not wanted."""
    environ = installer_environ(os.environ)
    try:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, env=environ, check=False)
    except OSError:
        return False
    return done.returncode == 0


def pip_command(python: Path, folder: Path) -> list[str]:
    """A pip that installs into the environment: this interpreter's, the environment's own, or the locked wheel run as it is."""
    into = ["--python", str(python)]
    if runs([sys.executable, "-m", "pip", *into, "--version"]):  # before 22.3 it has no such option
        return [sys.executable, "-m", "pip", *into]
    if runs([python, "-I", "-m", "ensurepip"]):
        return [str(python), "-m", "pip"]
    return [sys.executable, str(fetch_pip(folder) / "pip"), *into]


def fetch_pip(folder: Path) -> Path:
    """Downloads pip's wheel, checks it against the lock and returns its path; a wheel is a zip that Python runs."""
    url, sha256 = locked_pip((CHECKOUT / "uv.lock").read_text())
    name = url.rsplit("/", 1)[1]
    reasons = []
    for source in wheel_sources(url, name, os.environ.get("PIP_INDEX_URL", "")):
        try:
            body = download(source)
        except (OSError, ValueError) as error:
            reasons.append(str(error))
            continue
        if hashlib.sha256(body).hexdigest() != sha256:
            raise Trouble(f"{name} from {source} does not match its locked hash; check your mirror or proxy")
        path = folder / name
        path.write_bytes(body)
        return path
    raise Trouble(
        f"this Python has no pip, and downloading it failed ({reasons[-1]}); check your connection, or install pip {DEBIAN_HINT}"
    )


def wheel_sources(url: str, name: str, index: str) -> Iterator[str]:
    """Where the wheel may be had: the caller's own index first, then the locked address."""
    if index:
        page_url = f"{index.rstrip('/')}/pip/"
        try:
            page = download(page_url).decode(errors="replace")
        except (OSError, ValueError) as error:
            say(f"cannot reach {page_url} ({error})")
        else:
            for href in re.findall(r"""href=["']([^"'#]+)""", page):
                if href.rsplit("/", 1)[-1] == name:
                    yield urllib.parse.urljoin(page_url, href)
    yield url


def download(url: str) -> bytes:
    """The body of an http(s) or file address, bounded in size and time; raises OSError or ValueError."""
    if not url.startswith(("https://", "http://", "file://")):
        raise ValueError(f"unsupported download URL: {url}")
    context = ssl.create_default_context(cafile=os.environ.get("PIP_CERT") or None)
    with urllib.request.urlopen(url, timeout=DOWNLOAD_TIMEOUT_S, context=context) as answer:  # noqa: S310  # the scheme is checked above
        body: bytes = answer.read(PIP_WHEEL_BYTES_MAX + 1)
    if len(body) > PIP_WHEEL_BYTES_MAX:
        raise ValueError(f"the download from {url} exceeds {PIP_WHEEL_BYTES_MAX} bytes")
    return body


# ------------------------------------------------------------------------------------------------------- what they said


def diagnose(output: str) -> Diagnosis:
    said = "\n".join(
        line for line in output.splitlines() if not line.startswith("$ ")
    )  # the commands' paths prove nothing
    for pattern, diagnosis in _DIAGNOSES:
        if re.search(pattern, said, re.IGNORECASE):
            package = re.search(r"(?:found for|because) ([\w.-]+)==", said, re.IGNORECASE)
            return replace(
                diagnosis, meaning=diagnosis.meaning.format(package=package[1] if package else "a locked package")
            )
    return Diagnosis(f"the packages could not be installed: {last_line(said)}")


def last_line(text: str) -> str:
    lines = text.strip().splitlines()
    return lines[-1].strip() if lines else "no error message"
