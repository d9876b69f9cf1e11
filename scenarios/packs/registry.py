"""Records which packs this process may load: those named on the command line, and those in configured directories.

Loading a pack runs its Python code, so the user must allow it.

Invariants:
- Only the command line and the user's configuration add to the registry. Saved files, such as run records, drill
  results and checkpoints, refer to an incident by name and never by path. Opening one therefore cannot add a pack.
- The current directory is never searched.
"""

import os
from collections.abc import Callable, Sequence
from pathlib import Path

SearchPath = Callable[[], Sequence[Path]]


class Registry:
    """The packs that the user has allowed.

    Attributes:
        search_path: Returns the configured directories. It is a function, so that the configuration is read only
            by commands that look for packs.
        named: The incidents whose paths were given on the command line. Maps each slug to the incident's directory.
    """

    def __init__(self) -> None:
        self.search_path: SearchPath = tuple
        self.named: dict[str, Path] = {}

    def reset(self, search_path: SearchPath = tuple) -> None:
        """Forget the named packs, and use a new search path."""
        self.search_path = search_path
        self.named = {}


def missing_directory_errors(directories: Sequence[Path]) -> list[str]:
    """Return an error for each configured pack directory that does not exist."""
    return [f"{path}: the configured pack directory does not exist" for path in directories if not os.path.isdir(path)]


REGISTRY = Registry()
