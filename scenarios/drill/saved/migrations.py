"""Converts a saved drill or checkpoint of an earlier release to the current format. It performs no I/O.

Most versions only added fields, whose defaults describe an older drill correctly. A step is needed where a default
would say something else. The steps run before validation, so they leave a malformed document as it is.
"""

from typing import Any

_FIRST_WITH_LEFTOVERS = 9
_FIRST_WITH_LISTINGS = 10
_FIRST_WITH_EXACT_TARGETS = 12
_FORMER_TARGETS_MIN_S = {"ack_target_s": 30.0, "recovery_target_s": 180.0}


def migrate(document: dict[str, Any], version: int) -> dict[str, Any]:
    """Return the content of a document that was written in format `version`, as the current format would hold it."""
    log = document.get("log")
    if not isinstance(log, dict):
        return document
    if isinstance(servers := log.get("servers"), dict):
        log = {**log, "servers": _add_comparison_caveat(servers, version)}
    if version < _FIRST_WITH_EXACT_TARGETS and isinstance(rubric := log.get("rubric"), dict):
        log = {**log, "rubric": _raise_short_targets(rubric)}
    return {**document, "log": log}


def _raise_short_targets(rubric: dict[str, Any]) -> dict[str, Any]:
    """Such a drill was scored against these minimums, whatever its spec said."""
    raised = dict(rubric)
    for key, minimum_s in _FORMER_TARGETS_MIN_S.items():
        if isinstance(target_s := rubric.get(key), int | float):
            raised[key] = max(target_s, minimum_s)
    return raised


def _add_comparison_caveat(servers: dict[str, Any], version: int) -> dict[str, Any]:
    """Without a caveat, missing `leftovers` mean that the drill stopped early, and a list means a full comparison."""
    if version < _FIRST_WITH_LEFTOVERS:
        caveat = "the servers were not compared, because an earlier release saved this result"
    elif version < _FIRST_WITH_LISTINGS and servers.get("leftovers") is not None:
        caveat = "only settings were compared, because an earlier release saved this result"
    else:
        return servers
    return {**servers, "comparison_caveats": [caveat]}
