"""Lists files by mode and hash, and never by content: python -IS file_lister.py INCLUDED... -- IGNORED...

It runs in the trainee's home directory, and imports only the standard library, so that it starts quickly.

Invariant: only a link that INCLUDED names is followed, so a link of the trainee cannot lead it across the machine.
"""

import glob
import hashlib
import os
import stat
import sys
from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase

# The drill's logs, and what shells, pagers, editors and clients write when they are only used for reading.
_ALWAYS_IGNORED = (
    *("logs/", ".*history*", ".*hst", ".*histfile", ".viminf*", ".zcompdump*", ".cache/", ".local/", ".config/"),
    *(".emacs.d/", ".vim/", ".selected_editor", ".sudo_as_admin_successful", ".rnd", "*.swp"),
)
_ENTRIES_MAX = 10_000
_HASHED_BYTES_MAX = 64 * 1024 * 1024  # a larger file is compared by its size and time


def _list_roots(pattern: str) -> Iterator[tuple[str, str]]:
    """Yield the name and the path of each match. The name keeps a leading variable, as in `$BACKUPS/README`."""
    first = pattern.partition("/")[0]
    expanded = os.path.expandvars(first)
    for path in sorted(glob.glob(glob.escape(expanded) + pattern[len(first) :] if first != expanded else pattern)):
        name = first + path[len(expanded) :] if first != expanded else path
        yield "" if name == "." else name.rstrip("/"), path


def _walk(name: str, path: str, ignored: Sequence[str], *, is_root: bool = False) -> Iterator[tuple[str, str, str]]:
    try:
        status = os.stat(path) if is_root else os.lstat(path)
        if stat.S_ISDIR(status.st_mode) and name:
            name += "/"
        if any(fnmatchcase(name, pattern) for pattern in ignored):
            return
        mode = f"mode {stat.S_IMODE(status.st_mode):o}"
        if stat.S_ISLNK(status.st_mode):
            yield name, f"link to {os.readlink(path)}", ""
        elif not os.access(path, os.R_OK):  # the mode shows why
            yield name, mode, ""
        elif stat.S_ISDIR(status.st_mode):
            yield name, mode, ""
            for entry in sorted(os.listdir(path)):
                yield from _walk(name + entry, os.path.join(path, entry), ignored)
        else:
            yield name, mode, _hash_file(path, status)
    except FileNotFoundError:  # a server has just removed it
        return


def _hash_file(path: str, status: os.stat_result) -> str:
    if not stat.S_ISREG(status.st_mode) or not status.st_size:  # a pipe would block, and an empty file is no copy
        return ""
    if status.st_size > _HASHED_BYTES_MAX:
        return f"{status.st_size} {status.st_mtime_ns}"
    with open(path, "rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def _escape(text: str) -> str:
    return "".join(character if character.isprintable() else ascii(character)[1:-1] for character in text)


def main(arguments: list[str]) -> None:
    separator = arguments.index("--")
    ignored = [*_ALWAYS_IGNORED, *arguments[separator + 1 :]]
    listed: set[str] = set()
    for pattern in arguments[:separator]:
        for root, path in _list_roots(pattern):
            for name, *fields in _walk(root, path, ignored, is_root=True):
                if len(listed) == _ENTRIES_MAX:
                    sys.exit(f"there are more than {_ENTRIES_MAX:,} files")
                if name not in listed:
                    sys.stdout.buffer.write("\t".join(map(_escape, (name, *fields))).encode() + b"\n")
                listed.add(name)


if __name__ == "__main__":
    try:
        main(sys.argv[1:])
    except OSError as error:
        sys.exit(f"cannot read {error.filename}: {error.strerror}")
