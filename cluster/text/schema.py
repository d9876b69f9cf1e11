"""Checks a parsed TOML document against struct types, and reports every unknown key, missing key and wrong type.

msgspec could do this check, but it stops at the first error. This module finds all errors, and also repairs a copy of
the document. For example, if a file has `cuont = 3`, the check reports the unknown key, and the copy has `count = 3`. A
value whose meaning cannot be guessed is replaced by its default or by a placeholder.

The caller can then run its other validation on the repaired copy, so that the user sees all errors at once.
"""

import difflib
import json
from collections.abc import Iterable
from typing import Any

import msgspec
from msgspec import inspect as types

from cluster.text.phrases import shorten

_INVALID = sentinel("_INVALID")  # the result of checking a value that cannot be repaired
_VALUE_CHARS_MAX = 40
# Schema type -> (the accepted Python types, its description, a placeholder).
_SCALARS: dict[type[types.Type], tuple[tuple[type, ...], str, object]] = {
    types.StrType: ((str,), "a string", ""),
    types.IntType: ((int,), "an integer", 1),
    types.FloatType: ((int, float), "a number", 1.0),
    types.BoolType: ((bool,), "true or false", False),
}


def join_key(table_path: str, key: str) -> str:
    """Return the path of `key` in the table at `table_path`. The top-level table has the path ""."""
    key = key if key.isprintable() else repr(key)
    return f"{table_path}.{key}" if table_path else key


class SchemaCheck:
    """The result of checking `document` against `struct`.

    Attributes:
        errors: The path of the key and the message, for each error.
        repaired: A document that converts to `struct`.
    """

    def __init__(self, document: dict[str, Any], struct: type[msgspec.Struct], errors_max: int) -> None:
        self.errors: list[tuple[str, str]] = []
        self._errors_max = errors_max
        self._replaced: set[str] = set()
        self._uninterpretable: set[str] = set()
        self.repaired = self._check_and_repair(document, types.type_info(struct), "")

    def is_side_effect(self, path: str) -> bool:
        """Return whether a later validation error at the key `path` may result from a repair, and should be hidden."""
        return any(_is_within_path(table, path) for table in self._uninterpretable) or any(
            _is_within_path(key, path) or key.rpartition(".")[0] == path for key in self._replaced
        )

    def _add_error(self, path: str, message: str) -> None:
        if len(self.errors) < self._errors_max:
            self.errors.append((path, message))
            self._replaced.add(path)

    def _check_and_repair(self, value: Any, schema_type: types.Type, path: str) -> Any:
        """Return the value with its errors repaired, or `_INVALID`."""
        if isinstance(schema_type, types.UnionType):
            schema_type = next(
                (option for option in schema_type.types if _has_expected_type(option, value)), schema_type
            )
        if not _has_expected_type(schema_type, value):
            return self._report_wrong_type(value, schema_type, path)
        if isinstance(schema_type, types.StructType):
            return self._check_table(value, schema_type, path)
        if isinstance(schema_type, types.DictType):
            return {
                key: self._check_item(item, schema_type.value_type, join_key(path, key)) for key, item in value.items()
            }
        if isinstance(schema_type, types.VarTupleType | types.TupleType):
            kinds = (
                schema_type.item_types
                if isinstance(schema_type, types.TupleType)
                else [schema_type.item_type] * len(value)
            )
            return [self._check_item(item, kinds[i], f"{path}[{i}]") for i, item in enumerate(value)]
        return value

    def _check_item(self, value: Any, schema_type: types.Type, path: str) -> Any:
        checked = self._check_and_repair(value, schema_type, path)
        return _placeholder_value(schema_type) if checked is _INVALID else checked

    def _report_wrong_type(self, value: Any, schema_type: types.Type, path: str) -> Any:
        """Report a value of the wrong type, and return what it probably means, or `_INVALID`."""
        message = f"expected {_describe_type(schema_type)}, not {_format_value(value)}"
        if isinstance(schema_type, types.LiteralType):
            guess = _closest_match(str(value), map(str, schema_type.values))
            self._add_error(path, message + _format_suggestion(guess))
            return guess if guess and guess in schema_type.values else _INVALID
        if isinstance(schema_type, types.StrType) and isinstance(value, int | float):
            self._add_error(path, f"{message}; put it in quotes")
            return json.dumps(value)
        self._add_error(path, message)
        if isinstance(schema_type, types.VarTupleType) and _has_expected_type(schema_type.item_type, value):
            return [self._check_item(value, schema_type.item_type, f"{path}[0]")]
        return _INVALID

    def _check_table(self, table: dict[str, Any], schema_type: types.StructType, path: str) -> dict[str, Any]:
        fields = {field.encode_name: field for field in schema_type.fields}
        repaired = {}
        for key, value in table.items():
            name = key if key in fields else self._report_unknown_key(key, table, fields, path)
            if name is not None and name not in repaired:
                repaired[name] = self._check_and_repair(value, fields[name].type, join_key(path, name))
        for name, field in fields.items():
            if field.required and name not in repaired:
                expected = _describe_type(field.type)
                self._add_error(join_key(path, name), f"missing required key; expected {expected}")
            if repaired.get(name, _INVALID) is not _INVALID:
                continue
            repaired.pop(name, None)
            if field.required:
                repaired[name] = _placeholder_value(field.type)
                if isinstance(field.type, types.LiteralType):  # it selects the meaning of the table's other keys
                    self._uninterpretable.add(path)
        return repaired

    def _report_unknown_key(
        self, key: str, table: dict[str, Any], fields: dict[str, types.Field], path: str
    ) -> str | None:
        """Report an unknown key. Return the valid key that was probably meant, or None if there is no good guess."""
        if len(self.errors) >= self._errors_max:
            return None
        name = _closest_match(key, fields)
        self._add_error(join_key(path, key), f"unknown key{_format_suggestion(name)}; valid keys: {', '.join(fields)}")
        # A guess is unusable if the table already has that key, or if the value has the wrong type for it.
        if not name or name in table or not _has_expected_type(fields[name].type, table[key]):
            return None
        self._replaced.add(join_key(path, name))
        return name


def _is_within_path(parent_path: str, path: str) -> bool:
    return path == parent_path or path.startswith((f"{parent_path}.", f"{parent_path}["))


def _closest_match(text: str, known: Iterable[str]) -> str:
    return next(iter(difflib.get_close_matches(text[:_VALUE_CHARS_MAX].lower(), list(known), 1, 0.55)), "")


def _format_suggestion(guess: str) -> str:
    return f" (did you mean {guess!r}?)" if guess else ""


def _has_expected_type(schema_type: types.Type, value: Any) -> bool:
    """Return whether a value has the right type, ignoring the contents of tables and arrays."""
    match schema_type:
        case types.UnionType():
            return any(_has_expected_type(option, value) for option in schema_type.types)
        case types.StructType() | types.DictType():
            return isinstance(value, dict)
        case types.VarTupleType():
            return isinstance(value, list)
        case types.TupleType():
            return isinstance(value, list) and len(value) == len(schema_type.item_types)
        case types.LiteralType():
            return type(value) in (str, int) and value in schema_type.values
        case types.AnyType() | types.NoneType():
            return isinstance(schema_type, types.AnyType)
        case _:
            return type(value) in _SCALARS[type(schema_type)][0]


def _describe_type(schema_type: types.Type) -> str:
    match schema_type:
        case types.UnionType():
            return " or ".join(
                _describe_type(option) for option in schema_type.types if not isinstance(option, types.NoneType)
            )
        case types.StructType() | types.DictType():
            return "a table"
        case types.VarTupleType(item_type=types.StructType()):
            return "an array of [[tables]]"
        case types.VarTupleType():
            return "an array of strings" if isinstance(schema_type.item_type, types.StrType) else "an array"
        case types.TupleType():
            return f"an array of {len(schema_type.item_types)} values"
        case types.LiteralType():
            values = sorted(str(value) or '""' for value in schema_type.values)
            return f"one of {', '.join(values)}"
        case _:
            return _SCALARS[type(schema_type)][1]


def _placeholder_value(schema_type: types.Type) -> Any:
    match schema_type:
        case types.UnionType():
            return _placeholder_value(schema_type.types[0])
        case types.StructType():
            return {field.encode_name: _placeholder_value(field.type) for field in schema_type.fields if field.required}
        case types.DictType():
            return {}
        case types.VarTupleType():
            return []
        case types.TupleType():
            return [*map(_placeholder_value, schema_type.item_types)]
        case types.LiteralType():
            return schema_type.values[0]
        case _:
            return _SCALARS[type(schema_type)][2]


def _format_value(value: object) -> str:
    if isinstance(value, dict | list):
        return "a table" if isinstance(value, dict) else f"an array of {len(value)}"
    text = repr(value) if isinstance(value, str) else str(value).lower()
    return shorten(text, _VALUE_CHARS_MAX)
