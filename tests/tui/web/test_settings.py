"""The network settings, and the `--share` options of each command."""

import importlib.util
import re
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from cluster.core.errors import UsageError
from tests.architecture.source import CHECKOUT
from tui.cli import run
from tui.cli.exits import ENVIRONMENT, USAGE
from tui.web.limits import Limits
from tui.web.listener import load_tls_context
from tui.web.settings import ShareSettings, parse_public_url

PUBLIC_URL = parse_public_url("https://lab.example/faultline")


@pytest.mark.parametrize(
    ("text", "normalized"),
    [
        (" HTTPS://Lab.Example:443/a/B/\r\n", "https://lab.example/a/B/"),
        ("https://lab.example:8443", "https://lab.example:8443/"),
        ("http://localhost:9000/", "http://localhost:9000/"),
        ("http://[::1]:9000/x", "http://[::1]:9000/x/"),
    ],
)
def test_public_url_is_normalized(text: str, normalized: str) -> None:
    assert str(parse_public_url(text)) == normalized


@pytest.mark.parametrize(
    "text",
    [
        "",
        "lab.example",
        "http://lab.example",
        "http://localhost.example",
        "https://user@lab.example",
        "https://lab.example:0",
        "https://lab.example:65536",
        "https://lab.example/?a=1",
        "https://lab.example/#a",
        "https://lab.example/a/../b",
        "https://lab.example//a",
    ],
)
def test_invalid_or_unencrypted_public_url_is_rejected(text: str) -> None:
    with pytest.raises(UsageError):
        parse_public_url(text)


@pytest.mark.parametrize(
    ("settings", "missing"),
    [
        (ShareSettings("192.0.2.1"), "--share-cert"),
        (ShareSettings("::", public_url=PUBLIC_URL), "--share-cert"),
        (ShareSettings("::", certificate=Path("cert.pem")), "--public-url"),
        (ShareSettings(private_key=Path("key.pem")), "--share-cert"),
        (ShareSettings("lab.example"), "--share-bind"),
    ],
)
def test_unsafe_settings_are_rejected(settings: ShareSettings, missing: str) -> None:
    with pytest.raises(UsageError, match=missing):
        settings.validate()


def test_bind_address_with_tls_is_the_host_of_the_link() -> None:
    settings = ShareSettings("2001:db8::1", certificate=Path("cert.pem"))
    settings.validate()
    assert str(settings.base_url(8700)) == "https://[2001:db8::1]:8700/"
    assert settings.allows_host("[2001:DB8::1]:8700")


def test_only_known_hosts_and_origins_are_allowed() -> None:
    settings = ShareSettings(public_url=PUBLIC_URL)
    assert all(map(settings.allows_host, ["lab.example", "LAB.example:443", "localhost:1", "127.0.0.1", "[::1]:2"]))
    assert not any(map(settings.allows_host, ["", "a.lab.example", "127.0.0.1.example", "a@localhost", "localhost/"]))
    assert settings.allows_origin("https://lab.example", "127.0.0.1:8700")
    assert not settings.allows_origin("https://lab.example:8443", "lab.example")
    assert not settings.allows_origin("http://lab.example", "lab.example")


def test_unusable_key_is_a_usage_error(certificate: tuple[Path, Path], tmp_path: Path) -> None:
    encrypted = tmp_path / "encrypted.pem"
    subprocess.run(
        ["openssl", "pkey", "-in", certificate[1], "-aes128", "-passout", "pass:test", "-out", encrypted], check=True
    )
    for key in (None, encrypted, tmp_path / "missing.pem"):
        with pytest.raises(UsageError):
            load_tls_context(ShareSettings(certificate=certificate[0], private_key=key))


@pytest.mark.parametrize(
    "arguments",
    [
        "live --share-port 8700",
        "live --share --headless",
        "demo --share --list",
        "debug 4 --share --do why",
        "replay run.flt --share --lines",
        "replay run.flt --share --chapters",
        "own cat --share --headless",
    ],
)
def test_conflicting_options_are_a_usage_error(arguments: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(arguments.split()) == USAGE
    (line,) = capsys.readouterr().err.splitlines()
    assert line.startswith("faultline: --share")


def test_busy_port_is_reported_before_the_lab_starts(capsys: pytest.CaptureFixture[str]) -> None:
    with socket.create_server(("127.0.0.1", 0)) as busy:
        port = str(busy.getsockname()[1])
        assert run(["live", "--share", "--share-port", port]) == ENVIRONMENT
    assert port in capsys.readouterr().err


def test_missing_extra_prints_the_install_command(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    find_spec = importlib.util.find_spec
    monkeypatch.setattr(importlib.util, "find_spec", lambda name: None if name == "aiohttp" else find_spec(name))
    assert run(["live", "--share"]) == ENVIRONMENT
    (line,) = capsys.readouterr().err.splitlines()
    assert "aiohttp>=" in line


@pytest.mark.exhaustive
def test_commands_import_no_web_module_unless_shared() -> None:
    program = (
        "import sys, tui.app; import tui.cli.debug.debug, tui.cli.incident.demo, tui.cli.own.own; "
        "from tui.cli.lab import dashboard, live, replay; "
        "print([name for name in sys.modules if name.startswith(('aiohttp', 'tui.web'))])"
    )
    assert subprocess.check_output([sys.executable, "-c", program], cwd=CHECKOUT, text=True) == "[]\n"


def test_manual_states_every_limit() -> None:
    table = (CHECKOUT / "docs/reference/reference.md").read_text().partition("### Browser sharing")[2]
    numbers = re.findall(r"\d+(?:,\d{3})*", table)
    assert [name for name, value in Limits()._asdict().items() if f"{value:,.0f}" not in numbers] == []
