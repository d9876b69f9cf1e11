"""Builds packs for tests, and runs faultline on them."""

import os
import subprocess
import sys
from pathlib import Path

import scenarios
from scenarios.packs.scaffold import create_incident

ROOT = Path(scenarios.__file__).parents[1]
MINIMAL = {
    "incident.toml": """[scenario]
slug = "SLUG"

[[process]]
name = "app"
module = "app"
client = true

[[setting]]
name = "bug"
broken = "true"
fixed = "false"
""",
    "app.py": """import names

async def main(process):
    await process.wait_for_start()
    process.trace(names.EVENT, bug=process.setting("bug"))
""",
    "names.py": 'EVENT = "SLUG.ran"\n',
    "oracle.py": """from scenarios.records import OracleResult, Violation
from .names import EVENT

def check(records, params):
    lines = records.trace("app", EVENT)
    found = [Violation("bug", (line.where,), "app: has the bug") for line in lines if line["bug"] == "true"]
    return OracleResult(found, {"the app ran": len(lines)})
""",
}


def write_minimal(path: str | Path, slug: str = "tiny") -> Path:
    """Write an incident that has only the required keys."""
    directory = Path(path)
    directory.mkdir(parents=True)
    for name, text in MINIMAL.items():
        (directory / name).write_text(text.replace("SLUG", slug))
    return directory


def write_template(path: str | Path, slug: str = "shop") -> Path:
    create_incident(Path(path), slug)
    return Path(path)


def edit(file: Path, old: str, new: str) -> int:
    """Replace the first occurrence of `old`, and return its line number."""
    text = file.read_text()
    file.write_text(text.replace(old, new, 1))
    return text.count("\n", 0, text.index(old)) + 1


def faultline(*arguments: str) -> subprocess.CompletedProcess[str]:
    """Run a command in a new process. Commands that start a run fork, so they cannot run inside pytest."""
    return subprocess.run(
        [sys.executable, "-P", "-m", "tui", *arguments],
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=200,
        check=False,
    )
