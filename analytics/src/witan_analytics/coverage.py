"""Which groups lack blocks in an export. `witan verify` checks what this reads against seals."""

from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .errors import AnalyticsError
from .json_files import read_json

MAX_RETIRED_BYTES = 1024 * 1024


@dataclass(frozen=True)
class Coverage:
    # The groups that lack blocks.
    incomplete: tuple[int, ...] = ()
    # The retired shards whose last exported block is taken for their end, which release 0.1.1 does not record.
    assumed: tuple[int, ...] = ()

    @staticmethod
    def of(folder: Path, manifest: dict[str, Any]) -> "Coverage":
        reached: dict[int, int] = {}
        for blocks in manifest["blocks"]:
            if blocks["first"] == reached.get(blocks["group"], 0) + 1:
                reached[blocks["group"]] = blocks["last"]
        recorded, retired = _retired_ends(folder / "retired.json"), manifest["retired"]
        known = reached | recorded
        ends = {state["group"]: state["height"] for state in manifest["groups"]}
        ends |= {group: end for group in retired if (end := known.get(group))}
        # Groups are numbered without gaps, so the state files reveal those that the manifest omits.
        with_state = (int(path.name.split("-")[1]) for path in folder.glob("state/group-[0-9][0-9][0-9]-*"))
        groups = sorted({*ends, *retired, *range(max(with_state, default=0) + 1)})
        incomplete = tuple(group for group in groups if group not in ends or reached.get(group, 0) < ends[group])
        return Coverage(incomplete, tuple(group for group in retired if group not in recorded))


def _retired_ends(path: Path) -> dict[int, int | None]:
    """None stands for an end that the export lacks."""
    try:
        with path.open("rb") as file:
            ends = {int(group): end for group, end in read_json(file, MAX_RETIRED_BYTES).items()}
        if not all(end is None or (type(end) is int and end > 0) for end in ends.values()):
            raise ValueError("a height is a positive integer")
        return ends
    except FileNotFoundError:
        return {}
    except (OSError, ValueError, AttributeError, RecursionError) as error:
        raise AnalyticsError(f"{path} does not map shards to heights: {error}") from None
