"""The shards' epochs that ended before a checkpoint (docs/protocol.md, Checkpoints)."""

from collections.abc import Mapping
from typing import Any

from ..errors import MalformedError, ProofError
from ..limits import MAX_GROUP_IDS
from ..parsing import items, required
from .wire import EpochRecord, LastBlock


class Retirements:
    """The epochs whose seals a verifier rejects: none, unless it starts from a checkpoint."""

    def __init__(self, checkpoint: Mapping[str, Any] | None = None) -> None:
        fields = checkpoint or {}
        self._through: dict[int, int] = {}
        for item in items(fields, "retiredEpochs", MAX_GROUP_IDS):
            self._retire(_count(item, "group"), _count(item, "through"))
        self.is_unlisted = checkpoint is not None and fields.get("retiredEpochs") is None
        self._height = None if fields.get("at") is None else _count(fields["at"], "height")

    def check(self, group: int, epoch: int) -> None:
        if epoch <= self._through.get(group, -1):
            message = f"epoch {epoch} of group {group} counts as ended before the checkpoint: its keys are not trusted"
            raise ProofError("RETIRED_EPOCH", message)

    def observe(self, record: EpochRecord, written: int, proved: int, end: LastBlock | None) -> None:
        """Notes a record that the root group wrote and proved at these heights. Closing it is the last write to it.

        `end` is the last block of the checkpoint's epoch, if known.
        """
        if not self.is_unlisted:
            return
        if self._height is None:
            self._height = proved
        height = min(self._height, end.height) if end else self._height
        is_shard = record.group != 0
        if is_shard and record.closed and written <= height:
            self._retire(record.group, record.epoch)

    def _retire(self, group: int, epoch: int) -> None:
        self._through[group] = max(epoch, self._through.get(group, 0))


def _count(parent: object, name: str) -> int:
    value = required(parent, name, int)
    if value < 0:
        raise MalformedError(f"{name} in the checkpoint: expected a non-negative integer")
    return value
