"""Finds logic that depends on the wording of user-facing text.

A finding is a string test (comparison, `in`, `match`, a dictionary lookup, a search method or a regular expression)
whose operand is a prose literal, or such a test on the message of a caught exception. A literal is prose if it has a
word next to a space. A named constant, local or imported, counts where it is searched for in a text. Equality with a
constant is allowed, because both sides change together.

The check reads syntax only. It cannot see a test for a single word, or one that splits at punctuation.
"""

import ast
import re
from collections.abc import Iterator, Mapping

from tests.architecture.source import Finding, Source

_SEARCH_METHODS = {
    "startswith",
    "endswith",
    "removeprefix",
    "removesuffix",
    "split",
    "rsplit",
    "partition",
    "rpartition",
    "replace",
    "find",
    "rfind",
    "index",
    "rindex",
    "count",
}
_REGEX_FUNCTIONS = {"compile", "match", "fullmatch", "search", "findall", "finditer", "sub", "subn", "split"}
_PROSE = re.compile(r"[A-Za-z]{2} | [A-Za-z]{2}")
_REGEX_SYNTAX = re.compile(r"\\[A-Za-z]|\(\?P<\w+>|\[(?:\\.|[^\]\\])*\]")
_FIELD = "\0"  # placeholder for a value in an f-string
# The node types that `_operands` handles.
_TEST_NODES = (ast.Compare, ast.MatchValue, ast.Call, ast.Subscript)


def prose_tests(source: Source, modules: Mapping[str, Source]) -> list[tuple[Finding, str]]:
    """Return each finding with the literal or exception expression that it depends on.

    `modules` maps paths to sources, and is used to resolve imported constants.
    """
    constants = _imported_constants(source, modules) | _constants(source.tree)
    found = {
        (operand.lineno, text)
        for node in source.nodes
        if isinstance(node, _TEST_NODES)
        for operand, partial, regex in _operands(node)
        for text in _literals(operand, constants if partial else {})
        if _PROSE.search(_REGEX_SYNTAX.sub(_FIELD, text) if regex else text)
    }
    found |= {hit for node in source.nodes if isinstance(node, ast.ExceptHandler) for hit in _message_tests(node)}
    readable = sorted((line, text.replace(_FIELD, "{}")) for line, text in found)
    return [
        (Finding(source.path, line, f"depends on the wording of {text!r}: use a code or a field"), text)
        for line, text in readable
    ]


def _operands(node: ast.AST) -> Iterator[tuple[ast.expr, bool, bool]]:
    """Yield (operand, is a substring match, is a regular expression) for each operand of a string test."""
    match node:
        case ast.Compare(left=left, ops=ops, comparators=rights):
            is_substring_test = isinstance(ops[0], ast.In | ast.NotIn) and not isinstance(
                rights[0], ast.Tuple | ast.Set | ast.List
            )
            yield left, is_substring_test, False
            yield from ((right, False, False) for right in rights)
        case ast.MatchValue(value=value):
            yield value, False, False
        case ast.Call(func=ast.Attribute(value=ast.Name(id="re"), attr=name), args=[pattern, *_]) if (
            name in _REGEX_FUNCTIONS
        ):
            yield pattern, True, True
        case ast.Call(func=ast.Attribute(attr=name), args=[needle, *_]) if name in _SEARCH_METHODS:
            yield needle, True, False
        case (
            ast.Call(func=ast.Attribute(value=table, attr="get"), args=[key, *_])
            | ast.Subscript(value=table, slice=key, ctx=ast.Load())
        ):
            yield key, False, False
            if isinstance(table, ast.Dict):
                yield from ((known, False, False) for known in table.keys if known is not None)


def _literals(node: ast.expr, constants: dict[str, ast.expr]) -> Iterator[str]:
    match node:
        case ast.Constant(value=str(text)):
            yield text
        case ast.JoinedStr(values=parts):
            inner = (part.value if isinstance(part, ast.FormattedValue) else part for part in parts)
            yield "".join(next(_literals(part, constants), _FIELD) for part in inner)
        case ast.Tuple(elts=items) | ast.List(elts=items) | ast.Set(elts=items):
            for item in items:
                yield from _literals(item, constants)
        case ast.Name(id=name) if name in constants:
            yield from _literals(constants[name], {key: value for key, value in constants.items() if key != name})


def _constants(module: ast.Module) -> dict[str, ast.expr]:
    found = {}
    for statement in module.body:
        match statement:
            case (
                ast.Assign(targets=[ast.Name(id=name)], value=value)
                | ast.AnnAssign(target=ast.Name(id=name), value=ast.expr() as value)
            ):
                found[name] = value
            case ast.Assign(targets=[ast.Tuple(elts=names)], value=ast.Tuple(elts=values)):
                found |= {ast.unparse(name): value for name, value in zip(names, values, strict=False)}
    return found


def _imported_constants(source: Source, modules: Mapping[str, Source]) -> dict[str, ast.expr]:
    found: dict[str, ast.expr] = {}
    for node in source.nodes:
        if isinstance(node, ast.ImportFrom) and (module := modules.get(f"{node.module}".replace(".", "/") + ".py")):
            theirs = _constants(module.tree)
            found |= {alias.asname or alias.name: theirs[alias.name] for alias in node.names if alias.name in theirs}
    return found


def _message_tests(handler: ast.ExceptHandler) -> Iterator[tuple[int, str]]:
    message = f"str({handler.name})"
    for node in ast.walk(handler):
        match node:
            case ast.Compare(ops=[ast.Eq() | ast.NotEq()], comparators=[ast.Name()]):
                continue
            case ast.Compare(left=left, comparators=rights):
                tested = [left, *rights]
            case ast.Call(func=ast.Attribute(value=value, attr=name), args=args) if (
                name in _SEARCH_METHODS | _REGEX_FUNCTIONS
            ):
                tested = [value, *args]
            case _:
                continue
        if any(ast.unparse(one).startswith(message) for one in tested):
            yield node.lineno, message
