"""Combines a causes file that has `extends` with the shipped file that it names."""

from collections.abc import Mapping
from typing import Any

# In these tables, an entry such as `[cause.NAME]` or `vary.NAME` replaces the shipped one of that name as a whole.
_TABLES_OF_ENTRIES = ("roles", "vary", "param", "health", "alert", "listing")


def extend_document(shipped: Mapping[str, Any], own: Mapping[str, Any]) -> dict[str, Any]:
    """Return the shipped document with the additions and replacements of `own`. Both must be valid."""
    document = {**shipped, **own}
    document["pace"] = own.get("pace", "fixed")  # only the author knows whether the added causes are intermittent
    for key in _TABLES_OF_ENTRIES:
        document[key] = shipped.get(key, {}) | own.get(key, {})
    for key in ("other_diagnoses", "other_changes", "releases"):
        document[key] = [*shipped.get(key, []), *own.get(key, [])]
    document["orders"] = shipped.get("orders", {}) | own.get("orders", {})
    files = (shipped["files"], own.get("files", {}))
    document["files"] = {key: [path for each in files for path in each.get(key, [])] for key in ("include", "ignore")}
    shell = document["shell"] = dict(shipped["shell"])
    for key, value in own.get("shell", {}).items():
        shell[key] = f"{shell[key]}{value}" if key == "help" else shell.get(key, {}) | value
    # The file's own causes come first, so that their codes stay valid when a later release ships more causes.
    causes = own.get("cause", {})
    document["cause"] = causes | {name: cause for name, cause in shipped["cause"].items() if name not in causes}
    return document
