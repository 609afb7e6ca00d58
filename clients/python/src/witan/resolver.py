"""Resolves host names without the thread pool of aiohttp's resolver, which ends with the main thread."""

import socket

from aiohttp.abc import AbstractResolver, ResolveResult

from .threads import in_new_thread

_NUMERIC = socket.AI_NUMERICHOST | socket.AI_NUMERICSERV


class Resolver(AbstractResolver):
    """aiohttp runs one lookup at a time for each host, which bounds the threads."""

    async def resolve(
        self, host: str, port: int = 0, family: socket.AddressFamily = socket.AF_INET
    ) -> list[ResolveResult]:
        found = await in_new_thread(lambda: socket.getaddrinfo(host, port, family, socket.SOCK_STREAM))
        return [
            ResolveResult(hostname=host, host=_with_scope(address), port=port, family=kind, proto=proto, flags=_NUMERIC)
            for kind, _, proto, _, address in found
        ]

    async def close(self) -> None:
        """There is nothing to release."""


def _with_scope(address: tuple[object, ...]) -> str:
    """A link-local IPv6 address needs its interface."""
    return f"{address[0]}%{address[3]}" if len(address) == 4 and address[3] else str(address[0])
