"""Drives a real zygote from a single-threaded process and prints the names of its reports.

Usage: `python -m tests.macos.zygote_driver SCENARIO FOLDER`.
"""

import os
import signal
import sys
from collections import deque
from pathlib import Path

from cluster.net.framing import FrameSplitter
from cluster.processes import zygote
from cluster.processes.zygote import (
    REPORT_CODEC,
    REQUEST_CODEC,
    Continued,
    Exited,
    Kill,
    Refused,
    Spawn,
    Started,
    Stopped,
)


def stop_then_acknowledge(fifo):
    """Stop this process. Once it continues, open the named pipe to signal that, and wait to be killed."""
    os.kill(os.getpid(), signal.SIGSTOP)
    with open(fifo, "wb"):
        signal.pause()


class Driver:
    def __init__(self, folder):
        self.folder = folder
        self._pid, self._channel = zygote.fork_zygote((), str(folder / "log"))
        self._frames = FrameSplitter()
        self._unread = deque()
        self.seen = []

    def send(self, *requests):
        self._channel.sendall(b"".join(map(REQUEST_CODEC.encode, requests)))

    def spawn(self, entry, payload=b""):
        self.send(Spawn("child", entry, payload, str(self.folder / "log")))

    def wait_for(self, kind):
        while True:
            while not self._unread:
                data = self._channel.recv(65_536)
                assert data, (self.folder / "log").read_text()
                self._unread.extend(map(REPORT_CODEC.decode_body, self._frames.feed(data)))
            report = self._unread.popleft()
            self.seen.append(type(report).__name__)
            if isinstance(report, kind):
                return report

    def start_stopped_child(self):
        os.mkfifo(self.folder / "fifo")
        self.spawn("tests.macos.zygote_driver:stop_then_acknowledge", os.fsencode(self.folder / "fifo"))
        pid = self.wait_for(Started).pid
        self.wait_for(Stopped)
        self.seen.clear()
        return pid

    def continue_child(self):
        self.send(Kill("child", signal.SIGCONT))
        (self.folder / "fifo").open("rb").close()

    def barrier(self):
        """Collect every report that is due. A second child of the same name is refused, which causes no SIGCHLD.

        It takes two round trips, because the zygote may read the first request before it handles a pending signal.
        """
        for _ in range(2):
            self.spawn("")
            self.wait_for(Refused)
            self.seen.pop()

    def close(self):
        self._channel.close()
        os.waitpid(self._pid, 0)


def own_continue(driver):
    driver.start_stopped_child()
    driver.continue_child()
    driver.barrier()


def external_continue(driver):
    os.kill(driver.start_stopped_child(), signal.SIGCONT)
    driver.wait_for(Continued)


def continue_running_child(driver):
    own_continue(driver)
    driver.seen.clear()
    driver.send(Kill("child", signal.SIGCONT))
    driver.barrier()
    driver.send(Kill("child", signal.SIGKILL))
    driver.wait_for(Exited)


def run_probes(driver):
    driver.spawn("tests.macos.probes:write_results", os.fsencode(driver.folder))
    assert driver.wait_for(Exited).status == 0, (driver.folder / "log").read_text()


def main(scenario, folder, *options):
    if "--rely-on-sigchld" in options:  # the planted bug
        zygote.SIGCHLD_ON_CONTINUE = True
    driver = Driver(Path(folder))
    globals()[scenario](driver)
    driver.close()
    sys.stdout.write(" ".join(driver.seen))


if __name__ == "__main__":
    main(*sys.argv[1:])
