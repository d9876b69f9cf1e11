"""A server that holds every kind of state that a copy must keep, and reveals and changes all of it in each response.

hoarder.py serve PORT DATA MANNER
hoarder.py drive PORT
"""

import fcntl
import mmap
import os
import select
import socket
import sys
import time
from contextlib import suppress
from pathlib import Path

WIPE_ON_FORK = 18


class Hoard:
    def __init__(self, data):
        self.data = data
        self.reader, self.writer = os.pipe()
        os.write(self.writer, bytes(range(256)))
        self.event = os.eventfd(3)
        self.edges = select.epoll()
        self.edges.register(self.event, select.EPOLLIN | select.EPOLLET)
        self.edges.poll(0)
        self.shared = mmap.mmap(-1, 1 << 20)
        self.private = [mmap.mmap(-1, 4096, mmap.MAP_PRIVATE) for _ in range(2)]
        for memory, advice in zip(self.private, (mmap.MADV_DONTFORK, WIPE_ON_FORK), strict=True):
            memory[0] = 7
            memory.madvise(advice)
        (data / "log").write_bytes(bytes(range(256)))
        (data / "link").unlink(missing_ok=True)
        (data / "link").hardlink_to(data / "log")
        self.log = os.open(data / "log", os.O_RDWR)
        self.mapped = mmap.mmap(self.log, 256)
        self.removed = os.open(data / "removed", os.O_RDWR | os.O_CREAT)
        os.write(self.removed, b"old")
        (data / "removed").unlink()
        self.own_end, other_end = socket.socketpair()
        if not os.fork():
            self.help(other_end)
        self.locks = [os.open(data / name, os.O_RDWR | os.O_CREAT) for name in ("flock", "lockf")]
        fcntl.flock(self.locks[0], fcntl.LOCK_EX)
        fcntl.lockf(self.locks[1], fcntl.LOCK_EX)

    def help(self, end):
        """Be the second process, which shares the memory and the position in the log, but not the locks."""
        while end.recv(1):
            self.shared[500_000] = (self.shared[500_000] + 1) % 256
            os.read(self.log, 1)
            taken = 0
            for name, lock in (("flock", fcntl.flock), ("lockf", fcntl.lockf)):
                with (self.data / name).open("r+") as file, suppress(OSError):
                    lock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    taken += 1
            end.send(bytes([taken]))
        os._exit(0)

    def reveal(self):
        self.own_end.send(b"?")
        facts = [self.own_end.recv(1), os.read(self.reader, 1), len(self.edges.poll(0)), os.eventfd_read(self.event)]
        os.eventfd_write(self.event, 2)
        os.write(self.writer, b"x")
        os.write(self.removed, b"+")
        self.mapped[0] = (self.mapped[0] + 1) % 256
        facts += [self.shared[500_000], os.lseek(self.log, 0, os.SEEK_CUR), os.pread(self.removed, 9, 0)]
        facts += [(self.data / "link").read_bytes()[0], self.private[0][0], self.private[1][0]]
        for fd in (self.log, self.removed, self.reader):
            status = os.fstat(fd)
            facts += [status.st_ino, status.st_mtime_ns, status.st_nlink, status.st_mode]
        return repr(facts).encode()


def serve(port, data, manner):
    hoard = Hoard(Path(data))
    unread = socket.socketpair()
    if manner == "unread":
        unread[0].send(b"!")
    has_restarted = (hoard.data / "started").exists()
    listener = socket.create_server(("127.0.0.1", int(port)))
    (hoard.data / "started").touch()
    while True:
        with listener.accept()[0] as connection, suppress(OSError):
            if not connection.recv(1000):
                continue
            body = hoard.reveal()
            status = b"200 OK"
            if has_restarted and manner == "fragile":
                status = b"500 Broken"
            elif has_restarted and manner == "untidy":
                Path(__file__).with_name("left").mkdir()
                manner = ""
            connection.sendall(b"HTTP/1.1 %b\r\nContent-Length: %d\r\n\r\n%b" % (status, len(body), body))


def drive(port):
    while True:
        with suppress(OSError), socket.create_connection(("127.0.0.1", int(port)), 2) as connection:
            connection.sendall(b"POST /hoard HTTP/1.1\r\nContent-Length: 0\r\n\r\n")
            connection.recv(1000)
        time.sleep(0.2)  # allow(sleep): this program runs in virtual time


if __name__ == "__main__":
    {"serve": serve, "drive": drive}[sys.argv[1]](*sys.argv[2:])
