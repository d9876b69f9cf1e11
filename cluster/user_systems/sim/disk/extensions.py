"""Decides whether a native extension may sync a file, which no shim would see.

The answer errs toward yes. That only makes a `power` fault spare the node's files, and a sweep vacuous, whereas a
missed sync would blame a correct node for losing data.
"""

import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Final

_EXTENSION_SUFFIXES: Final = (".so", ".node")
# A linker can store one name as the end of another. With `dlopen`, the extension can call any library.
_SYMBOL: Final = re.compile(rb"(?:fsync|fdatasync|syncfs|dlopen)\0")
_LIBRARY_SUFFIX: Final = re.compile(rb"\w\.(?:so|dylib)[.\d]*(?=\0)")
# These sync nothing unless the extension itself calls a sync function.
_RUNTIME_LIBRARY: Final = re.compile(
    rb"ld[-\d]|lib(?:c|m|dl|rt|util|pthread|atomic|gcc_s|stdc\+\+|c\+\+|c\+\+abi|System|iconv|node|python[\w.]*)\."
)


@cache
def can_sync(path: str) -> bool:
    """Return whether an imported file is an extension that refers to a sync function, or to a library that may."""
    if not path.endswith(_EXTENSION_SUFFIXES):
        return False
    try:
        content = Path(path).read_bytes()
    except OSError:
        return False
    if _SYMBOL.search(content):
        return True
    own_name = Path(path).name.encode(errors="replace")
    return any(not (_RUNTIME_LIBRARY.match(name) or name.endswith(own_name)) for name in _list_libraries(content))


def _list_libraries(content: bytes) -> Iterator[bytes]:
    """Yield the file names of the libraries that the strings of an ELF or Mach-O file mention."""
    for suffix in _LIBRARY_SUFFIX.finditer(content):
        start = content.rfind(b"\0", 0, suffix.start()) + 1
        yield content[start : suffix.end()].rpartition(b"/")[2]
