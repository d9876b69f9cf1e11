"""Identifies the operating system and the hardware."""

import os
import sys
from contextlib import suppress
from pathlib import Path
from typing import Final

IS_LINUX: Final[bool] = sys.platform == "linux"
IS_MACOS: Final[bool] = sys.platform == "darwin"
IS_WINDOWS: Final[bool] = sys.platform == "win32"


def describe_system() -> str:
    """Return the kernel's name, release and architecture, such as "Darwin 24.1.0 arm64"."""
    system = os.uname()
    return f"{system.sysname} {system.release} {system.machine}"


def is_x86_64_linux() -> bool:
    return IS_LINUX and os.uname().machine == "x86_64"


def usable_core_count() -> int:
    """Return the number of cores that this process may run on. macOS has no CPU affinity, so there all count."""
    return os.process_cpu_count() or 1


def cpu_model() -> str:
    """Return the CPU's model name, or its architecture where the name is not available."""
    with suppress(OSError):
        for line in Path("/proc/cpuinfo").read_text(encoding="utf-8").splitlines():
            if line.startswith("model name"):  # allow(prose): a field of /proc/cpuinfo
                return line.partition(":")[2].strip()
    return os.uname().machine
