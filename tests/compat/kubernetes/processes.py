"""Child processes and waiting. All files are in the current directory."""

import http.client
import os
import re
import subprocess
import time
from pathlib import Path

# Seconds until a wait fails. The machine may be busy with other tests.
PATIENCE = 180
# What a request to a server can raise while that server starts or has no leader.
FAILURES = (AssertionError, OSError, http.client.HTTPException)
# Variables of the user could change settings, or name a proxy or another cluster.
ENVIRONMENT = {"PATH": os.environ["PATH"]}


def run(*command):
    """Returns the output of a command that must succeed."""
    done = subprocess.run(command, env=ENVIRONMENT, capture_output=True, text=True, timeout=PATIENCE)
    assert done.returncode == 0, f"{' '.join(map(str, command))} failed:\n{done.stdout}{done.stderr}"
    return done.stdout


def wait_until(what, condition):
    """Returns the first true result of the condition. A failed request counts as false."""
    deadline = time.monotonic() + PATIENCE
    while True:
        Process.require_no_crash()
        reason = ""
        try:
            if result := condition():
                return result
        except FAILURES as error:
            reason = f": {error}"
        assert time.monotonic() < deadline, f"waited {PATIENCE} s until {what}{reason}"
        time.sleep(0.5)


class Process:
    """A program in the background, which can be started again after a kill."""

    started = set()

    def __init__(self, name, *command, environment=None):
        self.name, self.command, self.log = name, command, Path(f"{name}.log")
        self.environment = ENVIRONMENT | (environment or {})
        self.child = None

    def start(self):
        if self not in Process.started:
            with self.log.open("ab") as log:
                self.child = subprocess.Popen(self.command, env=self.environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
            Process.started.add(self)

    def kill(self):
        if self in Process.started:
            Process.started.remove(self)
            self.child.kill()
            self.child.wait()

    def output(self):
        return self.log.read_text(errors="replace")

    def memory(self):
        """Returns the resident bytes without mapped files, which the system can drop at any time."""
        _, resident, mapped, *_ = map(int, Path(f"/proc/{self.child.pid}/statm").read_text().split())
        return (resident - mapped) * os.sysconf("SC_PAGE_SIZE")

    def peak_memory(self):
        """Returns the most resident bytes since the last start, with mapped files."""
        return int(re.search(r"VmHWM:\s*(\d+) kB", Path(f"/proc/{self.child.pid}/status").read_text())[1]) * 1024

    def cpu_seconds(self):
        """Returns the time of all threads since the last start, in the program and in the kernel."""
        user, system = Path(f"/proc/{self.child.pid}/stat").read_text().rpartition(")")[2].split()[11:13]
        return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")

    @classmethod
    def require_no_crash(cls):
        for process in list(cls.started):
            if process.child.poll() and process in cls.started:
                raise RuntimeError(f"{process.name} has ended with {process.child.returncode}:\n{process.output()[-1500:]}")

    @classmethod
    def kill_all(cls):
        for process in list(cls.started):
            process.kill()
