"""Describes the machine on which a benchmark runs."""

import importlib.metadata
import os
import platform
from typing import Any

from cluster.runtime import native
from cluster.runtime.platform.system import cpu_model, describe_system

LIBRARIES = ("textual", "rich", "msgspec", "psutil", "uvloop")


def describe_machine() -> dict[str, Any]:
    """Return the CPU, operating system, Python and library versions, and the current load average."""
    return {
        "cpu": cpu_model(),
        "cores": os.cpu_count(),
        "system": describe_system(),
        "python": f"{platform.python_implementation()} {platform.python_version()}",
        "compiled": native.STATE == native.USED,
        "libraries": {name: version for name in LIBRARIES if (version := _package_version(name))},
        "load_before": round(os.getloadavg()[0], 2),
    }


def format_machine(machine: dict[str, Any]) -> str:
    """Format a machine description as one line."""
    libraries = ", ".join(f"{name} {version}" for name, version in machine["libraries"].items())
    python = f"{machine['python']} ({'compiled' if machine['compiled'] else 'interpreted'} hot path)"
    hardware = f"{machine['cpu']}, {machine['cores']} cores"
    return f"{hardware}, {machine['system']}, {python}, {libraries}, load {machine['load_before']}"


def _package_version(name: str) -> str:
    try:
        return importlib.metadata.version(name)
    except importlib.metadata.PackageNotFoundError:
        return ""
