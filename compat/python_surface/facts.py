"""A surface as facts about named subjects, and its comparison with the releases.

A fact that starts with `requires` is a demand on the user: it may disappear, but must not be added to a released
subject. Every other fact is a guarantee: it may be added, but must not disappear.
"""

import json
import os
from collections.abc import Iterable, Iterator
from pathlib import Path

# A subject, and one fact about it.
Fact = tuple[str, str]
Surface = dict[str, set[str]]

RELEASES = Path(__file__).resolve().parent.parent / "surface"
# Release 0.1.0 has no Python package.
WITHOUT_PYTHON = "e8f7685"


def collect(facts: Iterable[Fact]) -> Surface:
    surface: Surface = {}
    for subject, fact in facts:
        surface.setdefault(subject, set()).add(fact)
    return surface


def breaks(released: Surface, current: Surface) -> Iterator[str]:
    """Lists what a user of `released` would find broken in `current`."""
    for subject, before in released.items():
        if subject not in current:
            yield f"{subject}: removed"
            continue
        now = current[subject]
        yield from (f"{subject}: lost `{fact}`" for fact in sorted(before - now) if not fact.startswith("requires "))
        yield from (f"{subject}: now {fact}" for fact in sorted(now - before) if fact.startswith("requires "))


def check_or_record(file: str, facts: Iterable[Fact]) -> None:
    """Checks the facts against `file` of every release, or records them in the folder `WITAN_SURFACE_RECORD`."""
    current = collect(facts)
    if folder := os.environ.get("WITAN_SURFACE_RECORD"):
        lines = (f"{json.dumps(subject)}: {json.dumps(sorted(current[subject]))}" for subject in sorted(current))
        with (Path(folder) / file).open("x") as recording:
            recording.write("{\n" + ",\n".join(lines) + "\n}\n")
        return
    releases = sorted(path for path in RELEASES.iterdir() if path.is_dir() and path.name != WITHOUT_PYTHON)
    if not releases:
        raise AssertionError(f"no release in compat/surface has {file}")
    for release in releases:
        released = {subject: set(known) for subject, known in json.loads((release / file).read_text()).items()}
        if found := list(breaks(released, current)):
            raise AssertionError(
                f"{len(found)} break(s) of the released surface in compat/surface/{release.name}/{file}:\n  "
                + "\n  ".join(found)
                + '\nKeep what was released and add beside it: see "The released surface" in CONTRIBUTING.md.'
            )
