"""Rebuilds a msgspec struct with the fields that it had in an earlier release, for use under its old class name.

`replace`, `asdict`, `astuple`, `convert` and the constructors of subclasses see only a struct's real fields, so aliases
are not enough for them. The rebuilt class (the *released struct*) has the old fields as real ones. In attribute access,
comparisons and `isinstance`, it behaves like the current class. Code that passes a user's struct to a msgspec function
must first convert it with `patches.to_current`.
"""

import inspect
from typing import Any

import msgspec

from cluster.compat import table
from cluster.compat.patches import add_keywords, rename_keywords, to_current


def build_released_struct(name: str, module: str, current: Any, call: table.Call) -> type:
    """Build the struct that has the fields `call.fields`, with the types and defaults that they have in `current`."""
    current_fields = {field.name: field for field in msgspec.structs.fields(current)}
    annotations = {}
    defaults = {}
    for old_name in call.fields.split():
        field = current_fields[call.keywords.get(old_name, old_name)]
        annotations[old_name] = field.type
        if field.default_factory is not msgspec.NODEFAULT:
            defaults[old_name] = msgspec.field(default_factory=field.default_factory)
        elif field.default is not msgspec.NODEFAULT:
            defaults[old_name] = field.default
    namespace = {
        "__module__": module,
        "__doc__": current.__doc__,
        "__annotations__": annotations,
        "__current__": current,
        "__old_call__": call,
        # `isinstance` falls back to this attribute, so an instance also counts as one of the current class.
        "__class__": property(lambda self: current),
        "__getattr__": lambda self, attribute: getattr(to_current(self), attribute),
        "__eq__": _equals,
        "__hash__": lambda self: hash(to_current(self)),
        **defaults,
    }
    return _ReleasedStructType(
        name,
        (msgspec.Struct,),
        namespace,
        frozen=current.__struct_config__.frozen,
        forbid_unknown_fields=current.__struct_config__.forbid_unknown_fields,
        kw_only=not current.__match_args__,
    )


def _equals(released: Any, other: object) -> Any:
    if type(other) is released.__current__:
        return _is_released(type(released)) and to_current(released) == other
    return msgspec.Struct.__eq__(released, other)


def _is_released(struct: type) -> bool:
    """Return whether this is a released struct itself, and not a user's subclass of one."""
    return "__current__" in vars(struct)


class _ReleasedStructType(msgspec.StructMeta, type):
    __current__: type
    __old_call__: table.Call

    def __call__(cls, *args: object, **kwargs: object) -> Any:
        fields = cls.__old_call__.fields.split()
        # A later release allowed the old class name with the current fields.
        if _is_released(cls) and (len(args) > len(fields) or kwargs.keys() - set(fields)):
            return cls.__current__(*args, **rename_keywords(kwargs, cls.__old_call__.keywords))
        return super().__call__(*args, **kwargs)

    def __instancecheck__(cls, instance: object) -> bool:
        return isinstance(instance, cls.__current__) if _is_released(cls) else super().__instancecheck__(instance)

    @property
    def __signature__(cls) -> inspect.Signature:
        return add_keywords(inspect.signature(cls.__current__), cls.__old_call__.keywords)
