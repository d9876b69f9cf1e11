"""Finds the operations in a request of a protocol that sends all of them to one path.

    {"jsonrpc": "2.0", "method": "charge", "params": [7]}    charge
    {"query": "mutation Pay { charge(order: 7) }"}           Pay
    {"query": "{ order(id: 7) { total } }"}                  order
    <methodCall><methodName>charge</methodName>              charge
    X-Amz-Target: DynamoDB_20120810.PutItem                  DynamoDB.PutItem
    Action=SendMessage&Version=2012-11-05                    SendMessage
    SOAPAction: "http://tempuri.org/IBank/Charge"            IBank.Charge
    <s:Envelope><s:Body><b:charge>                           charge

Only the start of a long body is kept, so a parser of JSON or XML would reject it.
"""

# allow-file(prose): parses GraphQL

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Final
from urllib.parse import parse_qsl

from cluster.user_systems.decoding.values import format_value, remove_ids

ACTION_HEADERS: Final = (b"x-amz-target", b"soapaction")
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
_SOAP_CALL = re.compile(
    _XML_PROLOG + r"<(?:[\w.-]++:)?Envelope\b.*?<(?:[\w.-]++:)?Body\b[^>]*+>\s*+<(?:[\w.-]++:)?([\w.-]++)[\s/>]"
)
_ACTION_PARAMETER = re.compile(rb'(?i);\s*action=("[^"]*"|[^;]*)')  # SOAP 1.2 has it in the content type
_ORIGIN_OR_QUERY = re.compile(rb"^(?:\w+://[^/#]*|urn:)|\?[^#]*")  # they name no operation, and can hold a password
_API_DATE = re.compile(r"\d{4}-\d\d-\d\d")
_API_VERSION = re.compile(r"_\d{8}$")


def name_operations(query_string: bytes, body: bytes, headers: Mapping[bytes, bytes]) -> str:
    """Return the distinct operations of a request in alphabetical order, or "". Header names must be in lower case."""
    return (
        _join_names(_list_json_operations(query_string, body, headers))
        or _join_names(_list_xml_rpc_methods(body))
        or _join_names([_name_header_action(headers)])
        or _join_names([_name_soap_element(body), _name_form_action(query_string), _name_form_action(body)])
    )


def _join_names(candidates: Iterable[str]) -> str:
    names = set()
    for name in candidates:
        if _NAME.fullmatch(name):
            names.add(remove_ids(name) if _NUMBERED.search(name) else name)
    return ", ".join(sorted(names)[:_OPERATIONS_MAX])


def _list_json_operations(query_string: bytes, body: bytes, headers: Mapping[bytes, bytes]) -> Iterator[str]:
    """Name the calls of JSON-RPC and of GraphQL, which can also be in the URL or be the whole body."""
    calls: list[Mapping[str, str]] = []
    if b"query=" in query_string or b"operationName=" in query_string:
        calls.append(dict(parse_qsl(query_string.decode(errors="replace"))))
    elif headers.get(b"content-type", b"").lower().partition(b";")[0] == b"application/graphql":
        calls.append({"query": body.decode(errors="replace")})
    if body.lstrip().startswith((b"{", b"[")) and _TELLING_FIELD.search(body):
        calls += _list_calls(body.decode(errors="replace"))
    return map(_name_call, calls)


def _name_header_action(headers: Mapping[bytes, bytes]) -> str:
    """Return the service and the operation, since two services at one path can have operations of the same name."""
    actions = [headers[name] for name in ACTION_HEADERS if name in headers]
    actions += _ACTION_PARAMETER.findall(headers.get(b"content-type", b""))
    if not actions:
        return ""
    action = _ORIGIN_OR_QUERY.sub(b"", actions[0].strip(b'"'))
    parts = re.split(r"[./:#]", format_value(action))
    names = [_API_VERSION.sub("", part) for part in parts if _NAME.fullmatch(part)]
    qualified = ".".join(names[-2:])
    return qualified if _NAME.fullmatch(qualified) else "".join(names[-1:])


def _name_soap_element(body: bytes) -> str:
    """Many clients of SOAP send an empty action."""
    call = _SOAP_CALL.match(body.decode(errors="replace")) if b"Envelope" in body else None
    return call[1] if call else ""


def _name_form_action(form: bytes) -> str:
    """The older APIs of AWS have the action in a form. Unlike a web page's, it has the API's date too."""
    if b"Action=" not in form:
        return ""
    fields = dict(parse_qsl(form.decode(errors="replace")))
    return fields.get("Action", "") if _API_DATE.fullmatch(fields.get("Version", "")) else ""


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
