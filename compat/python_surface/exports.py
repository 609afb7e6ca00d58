"""Describes the names in a package's `__all__`, with their members, parameters and defaults.

Annotations are left out, because their text depends on the Python version and on private aliases.
"""

import ast
import inspect
import re
import textwrap
import typing
from collections.abc import Callable, Collection, Iterator
from types import ModuleType

from .facts import Fact

# The special methods behind `with`, `for` and other syntax that callers use.
PROTOCOLS = re.compile(r"__(a?(enter|exit|iter|next)|len|getitem|bool|bytes|eq)__")


def of_package(package: ModuleType, returned: Collection[str] = ()) -> Iterator[Fact]:
    """`returned` names the classes that only the package constructs, whose constructors may therefore change."""
    for name in package.__all__:
        value = getattr(package, name)
        yield name, "exported"
        if inspect.isclass(value):
            yield from _of_class(name, value, package)
            if name not in returned and inspect.isfunction(value.__init__):
                yield from _of_function(f"{name}()", value.__init__, has_self=True)
        elif inspect.isfunction(value):
            yield from _of_function(name, value)
        else:
            for choice in typing.get_args(value):
                yield name, f"includes {getattr(choice, '__name__', repr(choice))}"


def _of_class(name: str, cls: type, package: ModuleType) -> Iterator[Fact]:
    for base in cls.__mro__[1:-1]:
        if base.__name__ in package.__all__ or base.__module__ == "builtins":
            yield name, f"subclass of {base.__name__}"
    own = [base for base in cls.__mro__ if base.__module__.partition(".")[0] == package.__name__]
    for member in {member for base in own for member in _members(base)}:
        if member.startswith("_") and not PROTOCOLS.fullmatch(member):
            continue
        subject, value = f"{name}.{member}", inspect.getattr_static(cls, member, None)
        if isinstance(value, staticmethod | classmethod):
            yield subject, "callable on the class"
            yield from _of_function(subject, getattr(cls, member))
        elif inspect.isfunction(value) and not PROTOCOLS.fullmatch(member):
            yield from _of_function(subject, value, has_self=True)
        else:
            yield subject, "attribute"


def _members(cls: type) -> Iterator[str]:
    """Includes the attributes that methods assign, which the class object does not list."""
    yield from vars(cls)
    yield from inspect.get_annotations(cls)
    for node in ast.walk(ast.parse(textwrap.dedent(inspect.getsource(cls)))):
        match node:
            case ast.Attribute(value=ast.Name(id="self"), ctx=ast.Store(), attr=attribute):
                yield attribute


def _of_function(name: str, function: Callable[..., object], *, has_self: bool = False) -> Iterator[Fact]:
    yield name, "coroutine function" if inspect.iscoroutinefunction(function) else "function"
    parameters = list(inspect.signature(function).parameters.values())[has_self:]
    for position, parameter in enumerate(parameters):
        if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
            yield name, f"takes {parameter.kind.description} arguments"
            continue
        if parameter.kind != parameter.KEYWORD_ONLY:
            yield name, f"takes {parameter.name} at position {position}"
        if parameter.kind != parameter.POSITIONAL_ONLY:
            yield name, f"takes {parameter.name} by name"
        if parameter.default is parameter.empty:
            yield name, f"requires {parameter.name}"
        elif not callable(parameter.default):
            yield name, f"{parameter.name} defaults to {parameter.default!r}"
