"""Describes what an argparse parser accepts. Help text and the names of destinations are not part of the surface."""

import argparse
from collections.abc import Iterator

from .facts import Fact


def of_parser(command: str, parser: argparse.ArgumentParser) -> Iterator[Fact]:
    yield command, "command"
    # argparse has no public way to list a parser's arguments.
    positionals = [action for action in parser._actions if not action.option_strings]
    for action in parser._actions:
        spellings = action.option_strings or [f"<{positionals.index(action) + 1}>"]
        if action.required:
            yield command, f"requires {spellings[0]}"
        if isinstance(action, argparse._SubParsersAction):
            for name, subparser in action.choices.items():
                yield from of_parser(f"{command} {name}", subparser)
        else:
            yield from ((f"{command} {spelling}", fact) for spelling in spellings for fact in _of_argument(action))


def _of_argument(action: argparse.Action) -> Iterator[str]:
    if action.nargs == 0:
        yield "flag"
        return
    yield f"default {action.default!r}"
    if action.choices is None:
        yield f"accepts any {getattr(action.type, '__name__', 'str')}"
    else:
        yield from (f"accepts {choice}" for choice in action.choices)
