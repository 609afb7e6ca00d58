"""Runs a process under callgrind, and reads its instruction and call counts by thread."""

import contextlib
import ctypes
import errno
import math
import re
import struct
import subprocess
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from pathlib import Path

NAMED = re.compile(r"(c?fn)=\((\d+)\)(?: (.*))?")
THREAD_IS_GONE = (FileNotFoundError, ProcessLookupError)


@dataclass
class Profile:
    """The counts of one thread, by function."""

    # Without callees.
    instructions: Counter[str] = field(default_factory=Counter)
    # By caller and callee.
    calls: Counter[tuple[str, str]] = field(default_factory=Counter)
    # How often each address was executed.
    executions: defaultdict[str, Counter[int]] = field(default_factory=lambda: defaultdict(Counter))

    def loop_passes(self, function: str) -> int:
        """Counts the passes of a function's main loop, whose two longest parts must have coprime counts per pass."""
        lengths = Counter(self.executions[function].values()).most_common(2)
        return math.gcd(*(count for count, length in lengths if length * 10 > lengths[0][1]))


def demangled(path: Path) -> str:
    return subprocess.run(["c++filt"], input=path.read_text(), stdout=subprocess.PIPE, text=True, check=True).stdout


def parse(text: str) -> Profile:
    profile, names = Profile(), dict[str, str]()
    current = {"fn": "", "cfn": ""}
    lines = iter(text.splitlines())
    for line in lines:
        if line.startswith("0x"):
            address, count = line.split()
            profile.instructions[current["fn"]] += int(count)
            profile.executions[current["fn"]][int(address, 16)] += int(count)
        elif line.startswith("calls="):
            profile.calls[current["fn"], current["cfn"]] += int(line.removeprefix("calls=").split()[0])
            next(lines)  # The callee's inclusive cost.
        elif named := NAMED.fullmatch(line):
            kind, number, name = named.groups()
            current[kind] = names.setdefault(number, name)
    return profile


def hide_auxiliary_vector() -> None:
    """Makes `prctl(PR_GET_AUXV)` fail in this x86-64 process, as it does before Linux 6.4.

    Valgrind 3.19 passes the call through, and the node would then read a vDSO that valgrind has unmapped.
    """
    load, jump_if_equal, answer = 0x20, 0x15, 0x06
    prctl, get_auxv, fail, allow = 157, 0x41555856, 0x00050000, 0x7FFF0000
    steps = [(load, 0, 0, 0), (jump_if_equal, 0, 3, prctl), (load, 0, 0, 16), (jump_if_equal, 0, 1, get_auxv)]
    steps += [(answer, 0, 0, fail | errno.EINVAL), (answer, 0, 0, allow)]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    no_new_privileges, set_seccomp, filter_mode = 38, 22, 2
    libc, program = ctypes.CDLL(None, use_errno=True), struct.pack("HP", len(steps), ctypes.addressof(code))
    if libc.prctl(no_new_privileges, 1, 0, 0, 0) or libc.prctl(set_seccomp, filter_mode, program):
        raise OSError(ctypes.get_errno(), "cannot install a seccomp filter")


class Callgrind:
    """A process that is counted between `start` and `stop`."""

    def __init__(self, command: list[str], folder: Path, environment: dict[str, str]) -> None:
        self.folder = folder
        options = ["--instr-atstart=no", "--separate-threads=yes", "--separate-recs=1", "--fair-sched=yes"]
        # Callgrind would merge the instances of a generic function under their demangled name.
        options += ["--demangle=no"]
        options += ["--dump-instr=yes", "--dump-line=no", "--compress-pos=no", f"--callgrind-out-file={folder}/counts"]
        with (folder / "output.log").open("w") as log:
            command = ["valgrind", "--tool=callgrind", *options, *command]
            self.process = subprocess.Popen(
                command,
                stdout=log,
                stderr=log,
                env=environment,
                preexec_fn=hide_auxiliary_vector,  # noqa: PLW1509 - this program has one thread
            )

    def control(self, *words: str) -> str:
        command = ["vgdb", f"--pid={self.process.pid}", *words]
        return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=True).stdout

    def start(self) -> None:
        self.control("instrumentation", "on")

    def stop(self) -> list[tuple[str, Profile]]:
        """Returns the profile of each thread, with its name. An idle thread may have ended, and its counts remain."""
        self.control("dump")
        threads = re.findall(r"Thread (\d+): .*lwpid (\d+)", self.control("v.info", "scheduler"))
        names = dict[int, str]()
        for number, task in threads:
            with contextlib.suppress(*THREAD_IS_GONE):
                names[int(number)] = self.task(task, "comm").strip()
        files = ((int(path.name.rpartition("-")[2]), path) for path in self.folder.glob("counts.1-*"))
        return [(names.get(number, "ended"), parse(demangled(path))) for number, path in files]

    def task(self, task: str, file: str) -> str:
        return Path(f"/proc/{self.process.pid}/task/{task}/{file}").read_text()

    def written_bytes(self) -> Counter[str]:
        """Returns the bytes that the threads of each name have passed to `write`."""
        written = Counter[str]()
        for task in Path(f"/proc/{self.process.pid}/task").iterdir():
            with contextlib.suppress(*THREAD_IS_GONE):
                counters = dict(line.split(": ") for line in self.task(task.name, "io").splitlines())
                written[self.task(task.name, "comm").strip()] += int(counters["wchar"])
        return written

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()
