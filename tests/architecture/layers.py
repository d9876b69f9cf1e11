"""Runs the import-linter contracts of pyproject.toml on a source tree.

The tree may be partial, like the skeleton in the tests. A layers contract marks optional layers with parentheses.
Other module lists have no such syntax, so missing modules are removed here, as is any contract that this leaves empty.
"""

from __future__ import annotations

import json
import subprocess
import sys
import tomllib
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

_MODULE_LIST_KEYS = ("source_modules", "forbidden_modules", "containers")


def check_contracts(tree: Path, config: str, scratch: Path) -> str:
    """Check `tree` against `config`, the text of a pyproject.toml. Return the linter's output on failure, else ""."""
    linter = tomllib.loads(config)["tool"]["importlinter"]
    roots = linter["root_packages"]
    linter["root_packages"] = [name for name in roots if _exists(name, roots, tree)]
    contracts = (_prune(contract, roots, tree) for contract in linter["contracts"])
    linter["contracts"] = [contract for contract in contracts if contract]
    path = scratch / "contracts.toml"
    path.write_text("\n".join(_format_toml(linter)))
    lint = [sys.executable, "-c", "from importlinter.cli import lint_imports_command; lint_imports_command()"]
    environment = {"PATH": "", "PYTHONPATH": str(tree / "api")}
    done = subprocess.run(
        [*lint, "--config", path, "--no-cache"], cwd=tree, capture_output=True, text=True, check=False, env=environment
    )
    return "" if done.returncode == 0 else done.stdout + done.stderr


def _prune(contract: Mapping[str, Any], roots: list[str], tree: Path) -> dict[str, Any] | None:
    """Remove missing first-party modules from a contract. Return None if that empties one of its lists."""
    kept = dict(contract)
    for key in _MODULE_LIST_KEYS:
        if key in kept:
            kept[key] = [name for name in kept[key] if _exists(name, roots, tree)]
            if not kept[key]:
                return None
    return kept


def _exists(module: str, roots: list[str], tree: Path) -> bool:
    is_first_party = module.split(".")[0] in roots
    stem = module.replace(".", "/")
    patterns = (f"{stem}.py", f"{stem}/__init__.py", f"api/{stem}/__init__.py")
    return not is_first_party or any(any(tree.glob(pattern)) for pattern in patterns)


def _format_toml(linter: dict[str, Any]) -> Iterator[str]:
    """Yield the settings as TOML lines. JSON strings, booleans and lists of strings are also valid TOML."""
    yield "[tool.importlinter]"
    yield from (f"{key} = {json.dumps(value)}" for key, value in linter.items() if key != "contracts")
    for contract in linter["contracts"]:
        yield "[[tool.importlinter.contracts]]"
        yield from (f"{key} = {json.dumps(value)}" for key, value in contract.items())
