"""Only `cluster/runtime/platform/` depends on the platform."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.architecture.portability import NATIVE_RUNTIME, PLATFORM_PACKAGE, platform_dependencies
from tests.architecture.source import CHECKOUT, PRODUCT, Rule, Source, apply_exemptions, report, sources

PLANTED = [
    "if sys.platform == 'linux': pass",
    "from sys import platform",
    "if platform.system() == 'Darwin': pass",
    "if os.name == 'posix': pass",
    "from cluster.runtime.platform.system import IS_LINUX",
    "socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)",
    "from socket import SO_PEERCRED",
    "connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)",
    "getattr(os, 'fdatasync', os.fsync)(fd)",
    "if hasattr(fcntl, 'F_FULLFSYNC'): pass",
    "cores = len(os.sched_getaffinity(0))",
    "poller = select.epoll()",
    "libc.prctl(1, 9)",
    "psutil.Process().io_counters()",
    "Path(f'/proc/{pid}/stat').read_text()",
    "folder = '/dev/shm'",
    "endpoint.bind('\\0' + name)",
    "endpoint.bind(f'\\0{name}')",
    "endpoint.bind(f'\\0faultline-{pid}')",
    "endpoint.bind(('127.0.0.2', 0))",
    "SCRIPT = 'import sys\\nif sys.platform == \"linux\": pass'",
]
PORTABLE = [
    "os.fsync(fd)",
    "connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)",
    "from cluster.runtime.platform.files import sync_data",
    "version = platform.python_version()",
    "path = '/processes'",
    "fields = text.split('\\0')",
    "advice = 'import the file first'",
]


@pytest.mark.preflight
@pytest.mark.exhaustive
def test_only_the_platform_package_depends_on_the_platform() -> None:
    product = sources(*PRODUCT, "faultline_start.py")
    findings = [finding for source in product for finding in platform_dependencies(source)]
    findings = apply_exemptions(Rule.PLATFORM, findings, sources())
    assert not findings, report(findings)


@pytest.mark.parametrize("code", PLANTED)
def test_planted_dependency_is_caught(code: str) -> None:
    findings = platform_dependencies(Source.of("cluster/planted.py", f"x = 1\n{code}"))
    assert {finding.line for finding in findings} == {2}


@pytest.mark.parametrize("code", PORTABLE)
def test_portable_code_is_accepted(code: str) -> None:
    assert platform_dependencies(Source.of("cluster/portable.py", code)) == []


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_only_the_platform_package_fails_type_checking_for_macos(tmp_path: Path) -> None:
    """Check the same rule independently of our list of names: typeshed knows which names exist on macOS."""
    command = [sys.executable, "-m", "mypy", "--platform=darwin", f"--cache-dir={tmp_path}", *PRODUCT]
    done = subprocess.run(command, cwd=CHECKOUT, capture_output=True, text=True, check=False)
    files = {line.partition(":")[0] for line in done.stdout.splitlines() if ": error:" in line}
    packages = {f"{Path(file).parent}/" for file in files if not file.startswith(NATIVE_RUNTIME)}
    assert packages == {PLATFORM_PACKAGE}, done.stdout + done.stderr
