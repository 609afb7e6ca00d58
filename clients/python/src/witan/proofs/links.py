"""The `epochLinks` of the documents that a verifier writes."""

import heapq

from ..parsing import to_hex

MAX_DOCUMENT_LINK_BYTES = 16 * 1024 * 1024


class RecentLinks:
    """Keeps the newest links that fit in a document, so that its readers accept it at any age of the network."""

    def __init__(self) -> None:
        self._links: dict[int, str] = {}
        self._heap: list[tuple[int, int]] = []
        self._bytes = 0
        self._last_dropped = 0

    def add(self, epoch: int, encoded: bytes) -> None:
        if epoch <= self._last_dropped or epoch in self._links:
            return
        self._links[epoch] = to_hex(encoded)
        self._bytes += len(encoded)
        heapq.heappush(self._heap, (epoch, len(encoded)))
        while self._bytes > MAX_DOCUMENT_LINK_BYTES:
            self._last_dropped, size = heapq.heappop(self._heap)
            self._bytes -= size
            del self._links[self._last_dropped]

    def to_json(self) -> list[str]:
        return [self._links[epoch] for epoch in sorted(self._links)]
