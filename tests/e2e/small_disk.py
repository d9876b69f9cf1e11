"""The small file system that the `small_disk` fixture mounts."""

import contextlib
import subprocess
from pathlib import Path


class SmallDisk:
    """A mounted tmpfs that tests can fill and resize."""

    def __init__(self, path: Path) -> None:
        self.path = path

    def resize(self, kib: int) -> None:
        subprocess.run(["mount", "-o", f"remount,size={kib}k", str(self.path)], check=True)

    def fill(self) -> None:
        """Use up all free space."""
        with (self.path / "rest").open("wb", buffering=0) as rest, contextlib.suppress(OSError):
            while rest.write(bytes(4_096)):
                pass
