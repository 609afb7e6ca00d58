"""Bounded borsh (docs/protocol.md, Encoding). A dataclass's annotations define its layout: see `codec_of`."""

import hashlib
from abc import ABC, abstractmethod
from functools import cache
from types import NoneType
from typing import Annotated, Any, Literal, NamedTuple, TypeVar, cast, get_args, get_origin, get_type_hints

from .errors import MalformedError
from .parsing import reject_unknown, to_bytes

T = TypeVar("T")


class Reader:
    def __init__(self, data: bytes) -> None:
        self.data = data
        self.offset = 0

    def take(self, count: int) -> bytes:
        self.offset += count
        if self.offset > len(self.data):
            raise MalformedError("the encoding is truncated")
        return self.data[self.offset - count : self.offset]


class Codec(ABC):
    @abstractmethod
    def write(self, value: Any) -> bytes: ...

    @abstractmethod
    def read(self, reader: Reader) -> Any: ...


class Int(Codec):
    def __init__(self, size: int, *, signed: bool = False) -> None:
        self.size, self.signed = size, signed

    def write(self, value: Any) -> bytes:
        if not isinstance(value, int) or isinstance(value, bool):
            raise TypeError(f"expected int, got {type(value).__name__}")
        try:
            return value.to_bytes(self.size, "little", signed=self.signed)
        except OverflowError:
            raise MalformedError(f"out of range for {'i' if self.signed else 'u'}{8 * self.size}") from None

    def read(self, reader: Reader) -> int:
        return int.from_bytes(reader.take(self.size), "little", signed=self.signed)


class Length(Int):
    def __init__(self, limit: int) -> None:
        super().__init__(4)
        self.limit = limit

    def write(self, value: Any) -> bytes:
        return super().write(self._checked(value))

    def read(self, reader: Reader) -> int:
        return self._checked(super().read(reader))

    def _checked(self, length: int) -> int:
        if length > self.limit:
            raise MalformedError(f"the length {length} exceeds the limit of {self.limit}")
        return length


class Fixed(Codec):
    def __init__(self, size: int) -> None:
        self.size = size

    def write(self, value: Any) -> bytes:
        if not isinstance(value, bytes) or len(value) != self.size:
            raise MalformedError(f"expected {self.size} bytes")
        return value

    def read(self, reader: Reader) -> bytes:
        return reader.take(self.size)


class Blob(Codec):
    def __init__(self, limit: int) -> None:
        self.length = Length(limit)

    def write(self, value: Any) -> bytes:
        data = to_bytes(value)
        return self.length.write(len(data)) + data

    def read(self, reader: Reader) -> bytes:
        return reader.take(self.length.read(reader))


class Text(Blob):
    def write(self, value: Any) -> bytes:
        if not isinstance(value, str):
            raise TypeError(f"expected str, got {type(value).__name__}")
        return super().write(value)

    def read(self, reader: Reader) -> Any:
        try:
            return super().read(reader).decode()
        except UnicodeDecodeError:
            raise MalformedError("the text is not UTF-8") from None


class List(Codec):
    def __init__(self, item: Any, limit: int) -> None:
        self.item, self.length = codec_of(item), Length(limit)

    def write(self, value: Any) -> bytes:
        if not isinstance(value, list | tuple):
            raise TypeError(f"expected a list, got {type(value).__name__}")
        return self.length.write(len(value)) + b"".join(map(self.item.write, value))

    def read(self, reader: Reader) -> tuple[Any, ...]:
        return tuple(self.item.read(reader) for _ in range(self.length.read(reader)))


class Tag(Codec):
    """One of several constants, encoded as its position."""

    def __init__(self, *constants: Any) -> None:
        self.constants = constants

    def write(self, value: Any) -> bytes:
        if value not in self.constants:
            names = (getattr(each, "__name__", str(each)) for each in self.constants)
            raise TypeError(f"expected one of {', '.join(names)}")
        return bytes([self.constants.index(value)])

    def read(self, reader: Reader) -> Any:
        (tag,) = reader.take(1)
        if tag >= len(self.constants):
            raise MalformedError(f"unknown variant {tag}")
        return self.constants[tag]


BOOL = Tag(False, True)


class Option(Codec):
    def __init__(self, inner: Any) -> None:
        self.inner = codec_of(inner)

    def write(self, value: Any) -> bytes:
        return b"\0" if value is None else b"\1" + self.inner.write(value)

    def read(self, reader: Reader) -> Any:
        return self.inner.read(reader) if BOOL.read(reader) else None


class Fields(Codec):
    """A struct as a dictionary with exactly these fields."""

    def __init__(self, **fields: Any) -> None:
        self.fields = {name: codec_of(kind) for name, kind in fields.items()}

    def write(self, value: Any) -> bytes:
        reject_unknown(value, self.fields)
        parts = []
        for name, codec in self.fields.items():
            try:
                parts.append(codec.write(value.get(name)))
            except (TypeError, MalformedError) as error:
                raise type(error)(f"{name}: {error}") from None
        return b"".join(parts)

    def read(self, reader: Reader) -> Any:
        return {name: codec.read(reader) for name, codec in self.fields.items()}


class Struct(Fields):
    """A struct as a dataclass."""

    def __init__(self, kind: type) -> None:
        super().__init__(**get_type_hints(kind, include_extras=True))
        self.kind = kind

    def write(self, value: Any) -> bytes:
        return super().write(vars(value))

    def read(self, reader: Reader) -> Any:
        return self.kind(**super().read(reader))


class Variant(NamedTuple):
    name: str
    value: Any


class Choice(Codec):
    """An enum as a `Variant`."""

    def __init__(self, **variants: Any) -> None:
        self.tag = Tag(*variants)
        self.variants = {name: codec_of(kind) for name, kind in variants.items()}

    def write(self, value: Any) -> bytes:
        name, inner = value
        return self.tag.write(name) + self.variants[name].write(inner)

    def read(self, reader: Reader) -> Variant:
        name = self.tag.read(reader)
        return Variant(name, self.variants[name].read(reader))


class OneOf(Codec):
    """An enum as a union of dataclasses."""

    def __init__(self, *kinds: type) -> None:
        self.tag = Tag(*kinds)

    def write(self, value: Any) -> bytes:
        return self.tag.write(type(value)) + encode(value)

    def read(self, reader: Reader) -> Any:
        return codec_of(self.tag.read(reader)).read(reader)


@cache
def codec_of(kind: Any) -> Codec:
    """Derives a codec from a type. `Annotated` supplies either a codec or, for a tuple, its maximum length."""
    origin, arguments = get_origin(kind), get_args(kind)
    if isinstance(kind, Codec):
        return kind
    if origin is Annotated:
        base, detail = arguments
        return detail if isinstance(detail, Codec) else List(get_args(base)[0], detail)
    if origin is Literal:
        return Tag(*arguments)
    if arguments[1:] == (NoneType,):
        return Option(arguments[0])
    return OneOf(*arguments) if arguments else Struct(kind)


def encode(value: Any) -> bytes:
    return codec_of(value.__class__).write(value)


def decode(kind: type[T], data: bytes) -> T:
    reader = Reader(data)
    value = codec_of(cast(Any, kind)).read(reader)
    if reader.offset != len(data):
        raise MalformedError("the encoding has trailing bytes")
    return cast(T, value)


def sha256(*parts: bytes) -> bytes:
    return hashlib.sha256(b"".join(parts)).digest()


U8 = Annotated[int, Int(1)]
U16 = Annotated[int, Int(2)]
U32 = Annotated[int, Int(4)]
U64 = Annotated[int, Int(8)]
U128 = Annotated[int, Int(16)]
I128 = Annotated[int, Int(16, signed=True)]
Hash = Annotated[bytes, Fixed(32)]
Signature = Annotated[bytes, Fixed(64)]
