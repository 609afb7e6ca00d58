"""Finds and runs the `witan` binary."""

import os
import shlex
import shutil
import subprocess
import sysconfig
from collections.abc import Mapping, Sequence

from ..errors import WitanError

Argument = str | os.PathLike[str]


class NetworkError(WitanError):
    """A test network did not start or stop, or a command on it failed."""


def find_binary(given: Argument | None) -> str:
    """Returns an absolute path, because tests change the working directory."""
    name = os.fspath(given or os.environ.get("WITAN_BINARY") or "witan")
    # The wheel `witan-bin` installs into this environment, which is on the PATH only while it is activated.
    if not (found := shutil.which(name) or shutil.which(name, path=sysconfig.get_path("scripts"))):
        advice = "install the wheel witan-bin, put `witan` on the PATH, or set WITAN_BINARY"
        raise NetworkError(f"cannot find the executable {name}: {advice}")
    return os.path.abspath(found)


def isolated_environment() -> dict[str, str]:
    """Omits Witan's variables, which could direct a test's commands to a real network or change its nodes."""
    return {name: value for name, value in os.environ.items() if not name.startswith("WITAN_")}


def run(words: Sequence[Argument], environment: Mapping[str, str], timeout: float, stdin: bytes = b"") -> str:
    """Returns the standard output of a command that succeeds."""
    line = shlex.join(os.fspath(word) for word in words)
    try:
        ran = subprocess.run(words, env=environment, input=stdin, capture_output=True, timeout=timeout, check=False)
    except subprocess.TimeoutExpired:
        raise NetworkError(f"`{line}` did not end within {timeout} s") from None
    except OSError as error:
        raise NetworkError(f"cannot run `{line}`: {error}") from None
    if ran.returncode != 0:
        output = (ran.stdout + ran.stderr).decode(errors="replace").strip()
        raise NetworkError(f"`{line}` exited with status {ran.returncode}: {output}")
    return ran.stdout.decode(errors="surrogateescape")
