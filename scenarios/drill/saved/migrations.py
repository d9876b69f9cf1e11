"""Converts a saved drill or checkpoint of an earlier release to the current format. It performs no I/O.

Most versions only added fields, whose defaults describe an older drill correctly. A step is needed where a default
would say something else. The steps run before validation, so they leave a malformed document as it is.
"""

from typing import Any

_FIRST_WITH_LEFTOVERS = 9
_FIRST_WITH_LISTINGS = 10


def migrate(document: dict[str, Any], version: int) -> dict[str, Any]:
    """Return the content of a document that was written in format `version`, as the current format would hold it."""
    match document:
        case {"log": {"servers": dict(servers)} as log}:
            return {**document, "log": {**log, "servers": _add_comparison_caveat(servers, version)}}
        case _:
            return document


def _add_comparison_caveat(servers: dict[str, Any], version: int) -> dict[str, Any]:
    """Without a caveat, missing `leftovers` mean that the drill stopped early, and a list means a full comparison."""
    if version < _FIRST_WITH_LEFTOVERS:
        caveat = "the servers were not compared, because an earlier release saved this result"
    elif version < _FIRST_WITH_LISTINGS and servers.get("leftovers") is not None:
        caveat = "only settings were compared, because an earlier release saved this result"
    else:
        return servers
    return {**servers, "comparison_caveats": [caveat]}
