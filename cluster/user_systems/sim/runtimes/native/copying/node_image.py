"""`NodeImage`: a template of each process of an idle node, and all that their copies need besides."""

import fcntl
import mmap
import os
import re
import resource
import struct
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NamedTuple

from cluster.user_systems.sim.disk.file_table import FileTable
from cluster.user_systems.sim.runtimes.children import CopiedProcess, Guard
from cluster.user_systems.sim.runtimes.native.copying.mappings import (
    Advice,
    MemoryRecorder,
    SharedRegion,
    list_fork_advice,
    list_regions,
)
from cluster.user_systems.sim.runtimes.native.copying.open_files import (
    DELETED_MARK,
    FileOpener,
    FileRecorder,
    OpenFile,
    list_watches,
    read_field,
)
from cluster.user_systems.sim.runtimes.native.copying.remote import (
    CONTROL_FD,
    PASSED_FD,
    Call,
    CopyFailed,
    RemoteProcess,
    connect_to_node,
)
from cluster.user_systems.sim.runtimes.pipes import PipedProcess

# As in runtime/state.h
_DESCRIPTORS_MAX: Final = 4088
_STREAM_FDS: Final = (4089, 4091, 4092)  # the node's ends of the simulator's three pipes
_FDS_END: Final = 4096

_MAP_FIXED: Final = 0x10
_EPOLL_CTL_ADD: Final = 1
_EPOLL_EVENT: Final = struct.Struct("<IQ")
_DRAINED_EVENTS_MAX: Final = 256  # they must fit into a request's data
_LOCK: Final = re.compile(r"^lock:\s*\d+: (\w+) +\w+ +(\w+) \S+ \S+ (\d+) (\w+)", re.MULTILINE)
_RANGE_LOCK: Final = struct.Struct("hhqqi4x")


class _Descriptor(NamedTuple):
    fd: int
    file: OpenFile
    inode: int
    info: str  # unlike the file's, it has this descriptor's flags and this process's locks


@dataclass(frozen=True, kw_only=True)
class _ProcessImage:
    original_pid: int
    template: RemoteProcess
    cwd: str
    descriptors: Sequence[_Descriptor]
    shared: Sequence[SharedRegion]
    advice: Sequence[Advice]


class NodeImage:
    """Records the node behind `pipes`, whose files are below `root`. The templates end when it is closed."""

    def __init__(self, pipes: PipedProcess, root: Path) -> None:
        self._pipes = pipes
        self._first_pid = pipes.child.pid
        self._table = FileTable.of_servers(root)
        with ExitStack() as stack:
            originals = connect_to_node(os.getpgid(self._first_pid), pipes.write)
            for original in originals:
                stack.callback(original.close)
            files = stack.enter_context(closing(FileRecorder(self._table)))
            descriptors = {each: list(_list_descriptors(each, files)) for each in originals}
            files.connect_pairs()
            memory = MemoryRecorder(files, root)
            self._processes = [_record_process(each, descriptors[each], memory) for each in originals]
            memory.compact()
        self._files = files.files
        self._watchers = {file: self._find_watcher(file) for file in self._files if file.kind == "epoll"}

    def _find_watcher(self, epoll: OpenFile) -> _ProcessImage:
        """Return a process that still has every file of an epoll set under the number by which it was added."""
        for process in self._processes:
            inodes = {each.fd: each.inode for each in process.descriptors}
            has_set = any(each.file is epoll for each in process.descriptors)
            if has_set and all(inodes.get(fd) == inode for fd, _, _, inode in list_watches(epoll.info)):
                return process
        raise CopyFailed("a program's epoll set watches a descriptor that it has closed")

    def restore(self) -> None:
        """Start a copy, and connect `pipes` to it. The files below the root must be as they were."""
        guard = Guard()
        with closing(FileOpener(self._files, self._table)) as opener, ExitStack() as stack:
            copies = [stack.enter_context(closing(process.template.fork())) for process in self._processes]
            for process, copy in zip(self._processes, copies, strict=True):
                copy.call(Call.SETPGID, 0, guard.pid)
                os.sched_setaffinity(copy.pid, os.sched_getaffinity(0))
                self._restore_process(process, copy, opener)
            opener.restore_modes()
            for process, copy in zip(self._processes, copies, strict=True):
                copy.call(Call.RESUME, os.getpid())
                if process.original_pid == self._first_pid:
                    files = {each.fd: each.file for each in process.descriptors}
                    stdin, stdout, stderr = (opener.take_other_end(files[fd]) for fd in _STREAM_FDS)
                    self._pipes.switch_to(CopiedProcess(guard, copy.pid), stdin, stdout, stderr)

    def _restore_process(self, process: _ProcessImage, copy: RemoteProcess, opener: FileOpener) -> None:
        copy.call(Call.CHDIR, os.fsencode(process.cwd) + b"\0")
        _limit_descriptors(copy, _FDS_END)
        for each in process.descriptors:
            closes_on_exec = read_field(each.info, "flags", base=8) & os.O_CLOEXEC
            copy.call(Call.DUP3, PASSED_FD, each.fd, closes_on_exec, passing=opener.fds[each.file])
        _limit_descriptors(copy, _DESCRIPTORS_MAX)
        for shared in process.shared:
            _map(copy, shared, opener)
        for advice in process.advice:
            copy.call(Call.MADVISE, *advice)
        copy.call(Call.CLOSE, PASSED_FD)
        # The locks come last, because closing any descriptor of a file releases the process's locks on it.
        for each in process.descriptors:
            _restore_locks(copy, each)
        for file, fd in {each.file: each.fd for each in process.descriptors}.items():
            if self._watchers.get(file) is process:
                _restore_watches(copy, fd, file)

    def list_fds(self) -> Iterator[int]:
        """Yield the descriptors that the image holds in this process."""
        for process in self._processes:
            yield process.template.fileno()
            yield from (each.unnamed.saved_fd for each in process.shared if each.unnamed)
        yield from (file.unnamed.saved_fd for file in self._files if file.unnamed)


def _list_descriptors(process: RemoteProcess, files: FileRecorder) -> Iterator[_Descriptor]:
    for fd in sorted(map(int, os.listdir(f"/proc/{process.pid}/fd"))):
        if fd != CONTROL_FD:
            info = Path(f"/proc/{process.pid}/fdinfo/{fd}").read_text(encoding="ascii")
            borrowed = process.borrow(fd)
            inode = os.fstat(borrowed).st_ino
            yield _Descriptor(fd, files.record(borrowed, info), inode, info)


def _record_process(original: RemoteProcess, descriptors: list[_Descriptor], memory: MemoryRecorder) -> _ProcessImage:
    cwd = os.readlink(f"/proc/{original.pid}/cwd")
    if cwd.endswith(DELETED_MARK):
        raise CopyFailed("a program's working directory has been removed")
    regions = list_regions(original.pid)
    shared = list(memory.record(original, regions))
    advice = list_fork_advice(regions)
    with ExitStack() as stack:
        for each in advice:
            original.call(Call.MADVISE, each.start, each.size, each.number + 1)
            stack.callback(original.call, Call.MADVISE, *each)
        template = original.fork()
    # The template must neither die with the original, nor keep its pipes, locks and files alive.
    template.call(Call.SETPGID, 0, 0)
    template.call(Call.CHDIR, b"/\0")
    template.call(Call.CLOSE_RANGE, 0, CONTROL_FD - 1)
    template.call(Call.CLOSE_RANGE, CONTROL_FD + 1, _FDS_END)
    for region, _ in shared:
        template.call(Call.MUNMAP, region.start, region.size)
    return _ProcessImage(
        original_pid=original.pid, template=template, cwd=cwd, descriptors=descriptors, shared=shared, advice=advice
    )


def _limit_descriptors(process: RemoteProcess, count: int) -> None:
    process.call(Call.SETRLIMIT, resource.RLIMIT_NOFILE, struct.pack("qq", count, _FDS_END))


def _map(process: RemoteProcess, shared: SharedRegion, opener: FileOpener) -> None:
    region = shared.region
    path = region.path if shared.unnamed is None else f"/proc/self/fd/{opener.find_unnamed(shared.unnamed)}"
    with open(path, "r+b" if "mw" in region.flags else "rb", buffering=0) as file:  # it may become writable later
        arguments = region.start, region.size, region.protection, mmap.MAP_SHARED | _MAP_FIXED, PASSED_FD, region.offset
        process.call(Call.MMAP, *arguments, passing=file.fileno())


def _restore_locks(process: RemoteProcess, descriptor: _Descriptor) -> None:
    for kind, access, first, last in _LOCK.findall(descriptor.info):
        is_exclusive = access == "WRITE"
        if kind == "FLOCK":
            process.call(Call.FLOCK, descriptor.fd, (fcntl.LOCK_EX if is_exclusive else fcntl.LOCK_SH) | fcntl.LOCK_NB)
            continue
        length = 0 if last == "EOF" else int(last) - int(first) + 1
        lock = _RANGE_LOCK.pack(fcntl.F_WRLCK if is_exclusive else fcntl.F_RDLCK, os.SEEK_SET, int(first), length, 0)
        process.call(Call.FCNTL, descriptor.fd, fcntl.F_OFD_SETLK if kind == "OFDLCK" else fcntl.F_SETLK, lock)


def _restore_watches(process: RemoteProcess, epoll_fd: int, epoll: OpenFile) -> None:
    for fd, events, data, _ in list_watches(epoll.info):
        process.call(Call.EPOLL_CTL, epoll_fd, _EPOLL_CTL_ADD, fd, _EPOLL_EVENT.pack(events, data))
    if not epoll.has_events:  # adding a ready file makes an edge, which the original has already seen
        process.call(Call.EPOLL_WAIT, epoll_fd, b"", _DRAINED_EVENTS_MAX, 0)
