"""Prints API.md, from the signatures and docstrings of the exported names.

Signatures come from the source, because their text at run time depends on the Python version.
"""

import ast
import dataclasses
import inspect
import textwrap
from collections.abc import Iterator
from types import NoneType, UnionType
from typing import Annotated, Any, Literal, Union, get_args, get_origin, get_type_hints

import witan
import witan.testing

HEADER = """# API reference

Generated from the source; do not edit. The [README](README.md) introduces the package. To regenerate this page, install
the package and run `python scripts/api_reference.py >API.md`."""
# Only the package constructs these.
RETURNED = {"AsyncLease", "AsyncScan", "AsyncSubscription", "Lease", "Scan", "Subscription"}
# These serve the package's own parsing.
HIDDEN = {"from_json", "from_stored", "open"}
PROTOCOLS = {"__enter__": "with", "__aenter__": "async with", "__iter__": "for", "__aiter__": "async for"}


def reference() -> Iterator[str]:
    yield HEADER
    for package in (witan, witan.testing):
        yield f"## `{package.__name__}`"
        yield ", ".join(f"[`{name}`](#{name.lower()})" for name in package.__all__)
        for name in package.__all__:
            yield f"### {name}"
            value = getattr(package, name)
            if inspect.isclass(value):
                yield from of_class(value)
            elif inspect.isfunction(value):
                yield from of_function(value, name)
            else:
                yield code(f"{name} = {type_text(value)}")


def of_class(cls: type) -> Iterator[str]:
    bases = ", ".join(base.__name__ for base in cls.__bases__ if is_public(base))
    lines = [f"class {cls.__name__}({bases})" if bases else f"class {cls.__name__}"]
    if dataclasses.is_dataclass(cls):
        lines += [f"    {line}" for line in fields_of(cls)]
    elif "__init__" in vars(cls) and cls.__name__ not in RETURNED and is_ours(vars(cls)["__init__"]):
        lines.append(textwrap.indent(signature(vars(cls)["__init__"], "__init__"), "    "))
    yield code("\n".join(lines))
    if text := ast.get_docstring(definition(cls)):
        yield text
    if not dataclasses.is_dataclass(cls) and (names := attributes_of(cls)):
        yield "Attributes: " + ", ".join(f"`{name}`" for name in names) + "."
    if uses := [f"`{syntax}`" for method, syntax in PROTOCOLS.items() if method in vars(cls)]:
        yield f"It supports {' and '.join(uses)}."
    for name, member in vars(cls).items():
        function = member.fget if isinstance(member, property) else getattr(member, "__func__", member)
        if inspect.isfunction(function) and not name.startswith("_") and name not in HIDDEN:
            yield f"#### {cls.__name__}.{name}"
            yield from of_function(function, name)


def of_function(function: Any, name: str) -> Iterator[str]:
    yield code(signature(function, name))
    if text := inspect.getdoc(function):
        yield text


def signature(function: Any, name: str) -> str:
    """A blocking method wraps an asynchronous one, whose parameters it has."""
    node = definition(function)
    prefix = "".join(f"@{ast.unparse(decorator)}\n" for decorator in node.decorator_list)
    start = f"{'async ' * inspect.iscoroutinefunction(function)}def {name}("
    for argument in ast.walk(node.args):
        if isinstance(argument, ast.arg):
            argument.annotation = unquoted(argument.annotation)
    values = inspect.unwrap(function).__globals__
    for defaults in (node.args.defaults, node.args.kw_defaults):
        defaults[:] = [ast.Constant(values[each.id]) if isinstance(each, ast.Name) else each for each in defaults]
    return f"{prefix}{start}{ast.unparse(node.args)}) -> {ast.unparse(unquoted(node.returns))}"


def unquoted(annotation: Any) -> Any:
    is_quoted = isinstance(annotation, ast.Constant) and isinstance(annotation.value, str)
    return ast.parse(annotation.value, mode="eval").body if is_quoted else annotation


def fields_of(cls: type) -> Iterator[str]:
    hints = get_type_hints(cls)
    for name, parameter in inspect.signature(cls).parameters.items():
        default = "" if parameter.default is parameter.empty else f" = {parameter.default!r}"
        note = "  # keyword only" if parameter.kind is parameter.KEYWORD_ONLY else ""
        yield f"{name}: {type_text(hints[name])}{default}{note}"


def attributes_of(cls: type) -> list[str]:
    names = set()
    for node in ast.walk(definition(cls)):
        match node:
            case ast.Attribute(value=ast.Name(id="self"), ctx=ast.Store(), attr=name) if not name.startswith("_"):
                names.add(name)
    return sorted(names)


def type_text(hint: Any) -> str:
    """Resolves private aliases, and omits the annotations that describe a field's encoding."""
    origin, arguments = get_origin(hint), get_args(hint)
    if origin is Annotated:
        return type_text(arguments[0])
    if origin in (Union, UnionType):
        return " | ".join(map(type_text, arguments))
    if origin:
        return f"{origin.__name__}[{', '.join(map(repr if origin is Literal else type_text, arguments))}]"
    return {NoneType: "None", ...: "..."}.get(hint) or str(hint.__name__)


def definition(value: Any) -> Any:
    return ast.parse(textwrap.dedent(inspect.getsource(value))).body[0]


def is_ours(function: Any) -> bool:
    return bool(function.__module__.startswith("witan"))


def is_public(cls: type) -> bool:
    return cls.__name__ in witan.__all__ or (cls.__module__ == "builtins" and cls is not object)


def code(text: str) -> str:
    return f"```python\n{text}\n```"


if __name__ == "__main__":
    print("\n\n".join(reference()))
