"""Installer selection and settings, and the pip download. Uses no network except loopback."""

import hashlib
import http.server
import os
import socket
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from requirements import installers
from requirements.installers import BootstrapError

pytestmark = pytest.mark.exhaustive

VENV = Path("/somewhere/venv")
WHEEL = b"a wheel"
WHEEL_NAME = "pip-26.0-py3-none-any.whl"


@pytest.fixture
def checkout(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Use an empty checkout, isolated from the caller's pip settings."""
    monkeypatch.setattr(installers, "CHECKOUT", tmp_path)
    for name in [name for name in os.environ if name.startswith("PIP_")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("NO_PROXY", "127.0.0.1")
    return tmp_path


def test_pip_settings_are_translated_for_uv_and_harmful_ones_dropped() -> None:
    clean = installers.installer_environ(
        {"PIP_INDEX_URL": "https://mirror/simple", "PIP_CERT": "/ca", "PIP_USER": "1", "PYTHONPATH": "/x"}
    )
    assert clean["UV_DEFAULT_INDEX"] == "https://mirror/simple"
    assert clean["SSL_CERT_FILE"] == "/ca"
    assert not {"PIP_USER", "PYTHONPATH"} & clean.keys()


def test_uv_settings_take_precedence() -> None:
    assert installers.installer_environ({"PIP_INDEX_URL": "a", "UV_DEFAULT_INDEX": "b"})["UV_DEFAULT_INDEX"] == "b"


def test_every_installer_checks_hashes_and_builds_nothing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(installers, "command_succeeds", lambda _command: True)
    monkeypatch.setattr(installers, "pip_settings", lambda _pip: {})
    for installer in installers.find_installers(VENV / "bin/python", tmp_path):
        assert {"--require-hashes", "--only-binary"} <= set(installer.command)


@pytest.mark.parametrize("where", ["file", "environment"])
def test_only_index_settings_are_taken_from_pip_config(
    checkout: Path, monkeypatch: pytest.MonkeyPatch, where: str
) -> None:
    """Use the installed pip, whatever its version."""
    settings = {
        "user": "true",
        "require-virtualenv": "true",
        "target": "/elsewhere",
        "constraint": "/old.txt",
        "no-binary": ":all:",
        "dry-run": "true",
        "find-links": "/one /two",
        "index-url": "https://somebody:secret@mirror/simple",
    }
    if where == "file":
        (checkout / "pip.conf").write_text(
            "[global]\n" + "".join(f"{name} = {value}\n" for name, value in settings.items())
        )
        monkeypatch.setenv("PIP_CONFIG_FILE", str(checkout / "pip.conf"))
    else:
        monkeypatch.setenv("PIP_CONFIG_FILE", os.devnull)
        for name, value in settings.items():
            monkeypatch.setenv(f"PIP_{name.upper().replace('-', '_')}", value)
    pip = [sys.executable, "-m", "pip"]
    found = {**installers.installer_environ(os.environ), **installers.pip_settings(pip)}
    mine = {name: value for name, value in found.items() if name.startswith("PIP_")}
    # This machine's own pip configuration may add further index settings.
    assert mine["PIP_CONFIG_FILE"] == os.devnull
    assert (mine["PIP_FIND_LINKS"], mine["PIP_INDEX_URL"]) == ("/one /two", "https://somebody:secret@mirror/simple")
    assert (
        not {f"PIP_{name}" for name in ("USER", "REQUIRE_VIRTUALENV", "TARGET", "CONSTRAINT", "NO_BINARY", "DRY_RUN")}
        & mine.keys()
    )


def test_unreadable_pip_config_is_reported_and_ignored(
    checkout: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (checkout / "pip.conf").write_text("[global]\nuser\n")
    monkeypatch.setenv("PIP_CONFIG_FILE", str(checkout / "pip.conf"))
    assert installers.pip_settings([sys.executable, "-m", "pip"]) == {"PIP_CONFIG_FILE": os.devnull}
    assert "ignoring pip's configuration" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("working", "chosen"),
    [
        (["-m pip --python"], [sys.executable, "-m", "pip", "--python", "{venv}/bin/python"]),
        (["ensurepip"], ["{venv}/bin/python", "-m", "pip"]),
        ([], [sys.executable, "{venv}/wheel/pip", "--python", "{venv}/bin/python"]),
    ],
)
def test_pip_command_falls_back_to_ensurepip_then_download(
    monkeypatch: pytest.MonkeyPatch, working: list[str], chosen: list[str]
) -> None:
    monkeypatch.setattr(
        installers, "command_succeeds", lambda command: any(words in " ".join(map(str, command)) for words in working)
    )
    monkeypatch.setattr(installers, "fetch_pip", lambda folder: folder / "wheel")
    assert installers.pip_command(VENV / "bin/python", VENV) == [part.format(venv=VENV) for part in chosen]


# ---- downloading pip -------------------------------------------------------------------------------------------------


class Registry(http.server.BaseHTTPRequestHandler):
    """A mirror with one page and one wheel."""

    def do_GET(self) -> None:
        bodies = {
            "/simple/pip/": f'<a href="../../files/{WHEEL_NAME}#sha256=0">pip</a>'.encode(),
            f"/files/{WHEEL_NAME}": WHEEL,
        }
        body = bodies.get(self.path)
        self.send_response(404 if body is None else 200)
        self.end_headers()
        self.wfile.write(body or b"")

    def log_message(self, format: str, *args: object) -> None:
        """Suppress the request log."""


@pytest.fixture
def registry() -> Iterator[str]:
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Registry) as server:
        thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
        thread.start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()
        thread.join(10)


@pytest.fixture
def unreachable() -> Iterator[str]:
    """Provide the URL of a port that is bound but not listening."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield f"http://127.0.0.1:{reserved.getsockname()[1]}"


def lock_pip(checkout: Path, url: str, body: bytes) -> None:
    sha256 = hashlib.sha256(body).hexdigest()
    (checkout / "uv.lock").write_text(
        f'[[package]]\nname = "pip"\nwheels = [{{ url = "{url}", hash = "sha256:{sha256}" }}]\n'
    )


def test_pip_wheel_is_downloaded_and_verified(checkout: Path, registry: str) -> None:
    lock_pip(checkout, f"{registry}/files/{WHEEL_NAME}", WHEEL)
    assert installers.fetch_pip(checkout).read_bytes() == WHEEL


def test_wheel_with_wrong_hash_is_rejected(checkout: Path, registry: str) -> None:
    lock_pip(checkout, f"{registry}/files/{WHEEL_NAME}", b"another wheel")
    with pytest.raises(BootstrapError, match="locked hash"):
        installers.fetch_pip(checkout)
    assert not (checkout / WHEEL_NAME).exists()


def test_configured_index_is_tried_first(
    checkout: Path, registry: str, unreachable: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    lock_pip(checkout, f"{unreachable}/{WHEEL_NAME}", WHEEL)
    monkeypatch.setenv("PIP_INDEX_URL", f"{registry}/simple/")
    assert installers.fetch_pip(checkout).read_bytes() == WHEEL


def test_failed_pip_download_suggests_a_system_package(checkout: Path, unreachable: str) -> None:
    lock_pip(checkout, f"{unreachable}/{WHEEL_NAME}", WHEEL)
    with pytest.raises(BootstrapError, match=r"has no pip, and downloading it failed.*apt-get install python3-venv"):
        installers.fetch_pip(checkout)
