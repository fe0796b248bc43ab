"""Runs one test. Without its guard, a deletion or an extraction can reach any file, so the disks are read-only."""

import contextlib
import ctypes
import os
import signal
import subprocess
import tempfile
import time
import tomllib
import zlib
from dataclasses import dataclass
from pathlib import Path

from build import COPY

CLONE_NEWNS = 0x20000
MAX_MEMORY_BYTES = 8 << 30


@dataclass
class Run:
    has_passed: bool
    seconds: float
    # The numbers of the checks whose condition was true.
    reached: list[int]
    output: str


def enter():
    """Leaves this process only the build directory of the copy and empty temporary directories to write to."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNS) != 0:
        raise SystemExit("cannot create a mount namespace; run this command as root on Linux")
    script = """
        mount --make-rprivate /
        disks=$(findmnt --list --real --noheadings --output TARGET)
        mount --bind target target
        rm -rf target/scratch
        for directory in /run /var/tmp /tmp; do
            mkdir -p -m 1777 target/scratch$directory
            mount --bind target/scratch$directory $directory
        done
        grep -vE '^/(run|var/tmp|tmp)(/|$)' <<<"$disks" | xargs -d '\n' -n 1 mount -o remount,bind,ro
    """
    subprocess.run(["bash", "-ec", script], cwd=COPY, check=True)
    os.environ.pop("TMPDIR", None)
    os.environ.update(tomllib.loads((COPY / ".cargo/config.toml").read_text())["env"], PROPTEST_RNG_SEED="1")


def run_test(name, place, timeout, switched_off=None):
    """Runs a test without the check that is `switched_off`, or records the checks that it reaches. See switch.rs."""
    executable, directory = place
    number = zlib.crc32(name.encode())
    record = Path(f"/tmp/reached-{number}")
    record.write_text("")
    record.chmod(0o666)

    limits = [f"--locks={switched_off}", f"--data={MAX_MEMORY_BYTES}"] if switched_off else [f"--locks=0:{number}"]
    command = ["prlimit", *limits, executable, "--exact", name.split()[1]]
    start = time.monotonic()
    with tempfile.TemporaryFile("w+", errors="replace") as output:
        child = subprocess.Popen(
            command, cwd=directory, stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True
        )
        with contextlib.suppress(subprocess.TimeoutExpired):
            child.wait(timeout)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(child.pid, signal.SIGKILL)
        output.seek(0)
        reached = sorted(set(map(int, record.read_text().split())))
        return Run(child.wait() == 0, time.monotonic() - start, reached, output.read() if child.returncode else "")
