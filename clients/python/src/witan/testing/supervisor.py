"""The process `witan testnet up --temporary`, which removes its network once its standard input closes."""

import json
import os
import selectors
import shutil
import subprocess
import tempfile
import time
from collections.abc import Sequence
from contextlib import suppress
from typing import IO, Any, cast

from .command import Argument, NetworkError, isolated_environment, run

_TERMINATE_AFTER_S = 5
_STOP_TIMEOUT_S = 60


class Supervisor:
    """Starts a network. `description` is its testnet.json, with its directory as `dir`."""

    def __init__(self, binary: str, options: Sequence[Argument], timeout: float) -> None:
        self._binary, self._owner = binary, os.getpid()
        with tempfile.TemporaryFile() as errors:
            try:
                # In a session of its own, it survives a kill of the test's process group and can clean up.
                self._process = subprocess.Popen(
                    [binary, "testnet", "up", "--temporary", "--json", *options],
                    stdin=subprocess.PIPE,
                    stdout=subprocess.PIPE,
                    stderr=errors,
                    env=isolated_environment(),
                    start_new_session=True,
                )
            except OSError as error:
                raise NetworkError(f"cannot run {binary}: {error}") from None
            try:
                self.description = self._describe(self._first_line(timeout), errors)
            except BaseException:
                self._end_process()
                raise

    def stop(self) -> None:
        """Returns once the nodes and their files are gone. In a forked child it does nothing."""
        if os.getpid() != self._owner:
            return
        self._end_process()
        directory, name = self.description["dir"], self.description["name"]
        # A supervisor that was killed has left its nodes running.
        if os.path.exists(directory):
            down = [self._binary, "testnet", "down", "--dir", directory, "--name", name]
            run(down, isolated_environment(), _STOP_TIMEOUT_S)
            shutil.rmtree(directory)

    def _first_line(self, timeout: float) -> bytes:
        output, deadline = cast(IO[bytes], self._process.stdout), time.monotonic() + timeout
        line = b""
        with selectors.DefaultSelector() as selector:
            selector.register(output, selectors.EVENT_READ)
            while b"\n" not in line:
                if (left := deadline - time.monotonic()) <= 0 or not selector.select(left):
                    raise NetworkError(f"the network did not start within {timeout} s")
                if not (chunk := os.read(output.fileno(), 65536)):
                    break
                line += chunk
        return line

    def _describe(self, line: bytes, errors: IO[bytes]) -> dict[str, Any]:
        with suppress(ValueError):
            match json.loads(line):
                case {"error": error}:
                    raise NetworkError(f"the network did not start: {error}")
                case {"dir": str()} as description:
                    return dict(description)
        # Its last words are complete only after it has exited.
        self._end_process()
        errors.seek(0)
        output = (line + errors.read()).decode(errors="replace").strip()
        raise NetworkError(f"{self._binary} exited with status {self._process.returncode} and no network: {output}")

    def _end_process(self) -> None:
        process = self._process
        cast(IO[bytes], process.stdin).close()
        # A forked child of the test keeps the pipe open. SIGTERM asks for the same cleanup.
        for timeout, escalate in ((_TERMINATE_AFTER_S, process.terminate), (_STOP_TIMEOUT_S, process.kill)):
            try:
                process.wait(timeout)
            except subprocess.TimeoutExpired:
                escalate()
        with suppress(subprocess.TimeoutExpired):
            process.wait(_TERMINATE_AFTER_S)
        cast(IO[bytes], process.stdout).close()
