"""Check of the released name lists against the current code.

A line is `module:name[.member] [parameter ...]`. As in Python, parameters before `/` are positional-only and those
after `*` are keyword-only.
"""

import ast
import inspect
import textwrap
from pkgutil import resolve_name

from cluster.compat import table
from cluster.compat.patches import OldMember


def read_names(release):
    """Return name -> parameters. `api-extra.txt` adds names to `api.txt`, and marks its keyword-only parameters."""
    lines = [
        line.split() for file in ("api.txt", "api-extra.txt") for line in (release / file).read_text().splitlines()
    ]
    return {name: parameters for name, *parameters in lines}


def find_problem(name, parameters):
    """Return why code written against this released name would fail, or None."""
    try:
        found = resolve_name(name)
    except ImportError as error:
        return str(error)
    except AttributeError as error:
        return None if "." in name.partition(":")[2] and _is_instance_attribute(name) else str(error)
    if isinstance(found, OldMember):
        target = f"{name.rpartition('.')[0]}.{found.target}"
        return find_problem(target, parameters)
    if not parameters and not inspect.isfunction(found):
        return None
    return _find_call_problem(inspect.signature(found), parameters, _old_keywords(name))


def _old_keywords(name):
    return table.CALLS[name].keywords if name in table.CALLS else {}


def _find_call_problem(signature, parameters, renamed):
    current = [parameter for parameter in signature.parameters.values() if parameter.name != "self"]
    released = [name for name in parameters if name not in ("/", "*")]
    if missing := [name for name in released if name not in signature.parameters]:
        return f"no parameter {', '.join(missing)}"
    positional = parameters[: parameters.index("*")] if "*" in parameters else parameters
    expected = [renamed.get(name, name) for name in positional if name != "/"]
    kinds = (
        inspect.Parameter.POSITIONAL_OR_KEYWORD,
        *([inspect.Parameter.POSITIONAL_ONLY] if "/" in parameters else []),
    )
    order = [parameter.name for parameter in current if parameter.kind in kinds]
    if order[: len(expected)] != expected:
        return f"the positional parameters were {expected} and are {order}"
    passed = {renamed.get(name, name) for name in released}
    required = [
        each.name
        for each in current
        if each.default is each.empty and each.kind not in (each.VAR_POSITIONAL, each.VAR_KEYWORD)
    ]
    if new := [name for name in required if name not in passed]:
        return f"new required parameter {', '.join(new)}"
    return None


def _is_instance_attribute(name):
    class_name, _, attribute = name.rpartition(".")
    try:
        owner = resolve_name(class_name)
    except AttributeError:
        return False
    owner = getattr(owner, "__current__", owner)
    for base in owner.__mro__:
        if base.__module__.partition(".")[0] != owner.__module__.partition(".")[0]:
            continue
        for node in ast.walk(ast.parse(textwrap.dedent(inspect.getsource(base)))):
            if (
                isinstance(node, ast.Attribute)
                and isinstance(node.ctx, ast.Store)
                and ast.unparse(node) == f"self.{attribute}"
            ):
                return True
    return False
