"""Merges the rustdoc JSON of a facade crate with that of the crates it re-exports.

cargo-semver-checks does not follow a re-export into another crate. In the merged document those items are local, so it
checks them under the facade's paths.
"""

from typing import Any

Json = dict[str, Any]

# The keys whose integers are item IDs. An ID is unique only within its document.
ID_KEYS = {"id", "parent", "items", "impls", "implementations", "fields", "variants", "tuple", "links"}


def renumber(value: Any, key: str, ids: dict[int, int], offset: int, crates: dict[int, int]) -> Any:
    """Copies `value`, translating item IDs through `ids` or else by `offset`, and crate IDs through `crates`."""
    if isinstance(value, dict):
        return {
            name: renumber(inner, key if key == "links" else name, ids, offset, crates) for name, inner in value.items()
        }
    if isinstance(value, list):
        return [renumber(inner, key, ids, offset, crates) for inner in value]
    if isinstance(value, int) and key in ID_KEYS:
        return ids.get(value, value + offset)
    return crates[value] if key == "crate_id" else value


def merge(facade: Json, parts: list[Json]) -> Json:
    """Returns the facade's document with the items of `parts` as its own."""
    documents = [facade, *parts]
    # Far above any ID within one document.
    offsets = [number << 24 for number in range(len(documents))]
    crate_ids = {document["index"][str(document["root"])]["name"]: 0 for document in documents}
    definitions = {
        (*entry["path"], entry["kind"]): int(item_id) + offset
        for document, offset in zip(documents, offsets, strict=True)
        for item_id, entry in document["paths"].items()
        if entry["crate_id"] == 0
    }
    merged: Json = facade | {"index": {}, "paths": {}, "external_crates": {}}
    for document, offset in zip(documents, offsets, strict=True):
        crates = {0: 0}
        for crate_id, crate in document["external_crates"].items():
            crates[int(crate_id)] = new_id = crate_ids.setdefault(crate["name"], len(crate_ids))
            if new_id != 0:
                merged["external_crates"][str(new_id)] = crate
        # References to the items of another part become references to their definitions.
        ids = {
            int(item_id): definitions[key]
            for item_id, entry in document["paths"].items()
            if entry["crate_id"] != 0 and (key := (*entry["path"], entry["kind"])) in definitions
        }
        for table in ("index", "paths"):
            for item_id, entry in document[table].items():
                if int(item_id) not in ids:
                    merged[table][str(int(item_id) + offset)] = renumber(entry, "", ids, offset, crates)
        if document is not facade:
            merged["index"][str(document["root"] + offset)]["inner"]["module"]["is_crate"] = False
    return merged
