"""Describes PostgreSQL's FunctionCall message, by which libpq and JDBC work with large objects.

The message names its function only by an OID. Its arguments are mostly the contents of files, so they are not shown.
"""

from typing import Final

from cluster.telemetry.event_types.requests import RequestAccess
from cluster.user_systems.decoding.model import Description

# The OIDs of built-in functions are the same in every release.
_FUNCTIONS: Final[dict[int, tuple[str, RequestAccess]]] = {
    715: ("lo_create", "write"),
    952: ("lo_open", "read"),
    953: ("lo_close", "read"),
    954: ("loread", "read"),
    955: ("lowrite", "write"),
    956: ("lo_lseek", "read"),
    957: ("lo_creat", "write"),
    958: ("lo_tell", "read"),
    964: ("lo_unlink", "write"),
    1004: ("lo_truncate", "write"),
    3170: ("lo_lseek64", "read"),
    3171: ("lo_tell64", "read"),
    3172: ("lo_truncate64", "write"),
    3457: ("lo_from_bytea", "write"),
    3458: ("lo_get", "read"),
    3459: ("lo_get", "read"),
    3460: ("lo_put", "write"),
}


def describe_function_call(oid: int) -> Description:
    name, access = _FUNCTIONS.get(oid, (str(oid), "call"))
    shape = f"FUNCTION {name}"
    return Description(f"{shape} …", shape, access, is_whole=False)
