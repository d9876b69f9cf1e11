"""Finds the operations in a request of a protocol that sends all of them to one path.

    {"jsonrpc": "2.0", "method": "charge", "params": [7]}    charge
    {"query": "mutation Pay { charge(order: 7) }"}           Pay
    {"query": "{ order(id: 7) { total } }"}                  order
    <methodCall><methodName>charge</methodName>              charge

Only the start of a long body is kept, so a parser of JSON or XML would reject it.
"""

# allow-file(prose): parses GraphQL

import re
from collections.abc import Iterator, Mapping
from typing import Final
from urllib.parse import parse_qsl

from cluster.user_systems.decoding.values import remove_ids

_OPERATIONS_MAX: Final = 8  # of a batch; more do not fit in a shape
_TELLING_FIELD = re.compile(rb'"(?:method|query|operationName)"')
_JSON_TOKEN = re.compile(r'(?s)"(?P<string>(?>[^"\\]+|\\.)*+)"?(?P<colon>\s*:)?|[\[\]{}]')
_JSON_ESCAPE = re.compile(r"\\(.)")
_ESCAPED_SPACE = {"n": "\n", "r": "\n", "t": " "}
_NAME = re.compile(r"[A-Za-z_$][\w.:/$-]{0,63}")
_NUMBERED = re.compile(r"\d{3}")  # unlike `web3_sha3` and `getOrderV2`
_COMMENT = re.compile(r"(?m)^[ \t]*+#.*")
_DEFINITION = re.compile(
    r"""(?xs) \s*+ (?: fragment\s .*? \} \s*+ )?
    (?: (?:query|mutation|subscription)\b \s*+ (?P<name>\w*+) \s*+ (?=[({@]) | (?=\{) )"""
)
_PARENTHESES = re.compile(r"\([^()]*\)")
_FIRST_FIELD = re.compile(r"[^{]*+\{\s*+(?:\w++\s*+:\s*+|\.\.\.\s*+)?([A-Za-z_]\w*+)\s*+[\w({}@,.]")  # after its alias
_XML_PROLOG = r"(?s)\ufeff?\s*+(?>(?:<\?.*?\?>|<!--.*?-->)\s*+)*+"
_XML_RPC_CALL = re.compile(_XML_PROLOG + r"<methodCall\b[^>]*+>\s*+<methodName>([^<]*+)<")
_XML_RPC_BATCH_CALL = re.compile(r"<name>methodName</name>\s*+<value>\s*+(?:<string>)?([^<]*+)<")


def name_operations(query_string: bytes, body: bytes, content_type: bytes) -> str:
    """Return the distinct operations of a request in alphabetical order, or ""."""
    calls: list[Mapping[str, str]] = []
    if b"query=" in query_string or b"operationName=" in query_string:
        calls.append(dict(parse_qsl(query_string.decode(errors="replace"))))
    elif content_type.lower().partition(b";")[0] == b"application/graphql":
        calls.append({"query": body.decode(errors="replace")})
    if body.lstrip().startswith((b"{", b"[")) and _TELLING_FIELD.search(body):
        calls += _list_calls(body.decode(errors="replace"))
    names = set()
    for name in [*map(_name_call, calls), *_list_xml_rpc_methods(body)]:
        if _NAME.fullmatch(name):
            names.add(remove_ids(name) if _NUMBERED.search(name) else name)
    return ", ".join(sorted(names)[:_OPERATIONS_MAX])


def _list_xml_rpc_methods(body: bytes) -> list[str]:
    if b"<methodCall" not in body:
        return []
    document = body.decode(errors="replace")
    if not (call := _XML_RPC_CALL.match(document)):
        return []
    methods = [call[1].strip()]
    if methods == ["system.multicall"]:
        methods = _XML_RPC_BATCH_CALL.findall(document) or methods
    return [method.strip() for method in methods]


def _list_calls(document: str) -> Iterator[dict[str, str]]:
    """Yield the fields of the outermost object, or of each one in a batch. A value other than a string is ""."""
    call_depth = 2 if document.lstrip().startswith("[") else 1
    depth = 0
    fields: dict[str, str] = {}
    name = ""
    for token in _JSON_TOKEN.finditer(document):
        if token[0] in ("[", "{"):
            depth += 1
        elif token[0] in ("]", "}"):
            depth -= 1
            if depth < call_depth:
                yield fields
                fields = {}
        elif depth == call_depth and token["colon"]:
            name = token["string"]
            fields[name] = ""
        elif depth == call_depth:
            fields[name] = token["string"]
    yield fields


def _name_call(fields: Mapping[str, str]) -> str:
    # A payment has a `method` too, and a search has a `query`. Version 1 of JSON-RPC has no field `jsonrpc`.
    if "method" in fields and ("jsonrpc" in fields or {"params", "id"} <= fields.keys()):
        return _unescape(fields["method"])
    if fields.get("operationName") and not fields.keys().isdisjoint(("query", "variables", "extensions")):
        return fields["operationName"]  # a persisted query has no document
    return _name_document(_unescape(fields.get("query", "")))


def _unescape(text: str) -> str:
    return _JSON_ESCAPE.sub(lambda escape: _ESCAPED_SPACE.get(escape[1], escape[1]), text)


def _name_document(document: str) -> str:
    """Return the name of a GraphQL document's operation, or else its first field."""
    document = _COMMENT.sub("", document)
    definition = _DEFINITION.match(document)
    if not definition or "{" not in document:
        return ""
    if definition["name"]:
        return definition["name"]
    field = _FIRST_FIELD.match(_PARENTHESES.sub("", document[definition.end() :]))
    return field[1] if field else ""
