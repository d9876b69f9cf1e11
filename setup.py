"""The part of the build that pyproject.toml cannot express: moving the packages with common names to a private folder.

An installation then adds only top-level names that begin with `faultline`. See api/faultline/_fallback.py.
"""

import shutil
from collections.abc import Iterator
from pathlib import Path

from setuptools import Distribution, setup
from setuptools.command.build_py import build_py

PACKAGES = ("cluster", "scenarios", "tui")
FOLDER = "faultline_packages"


class BuildWithPrivateFolder(build_py):
    def run(self) -> None:
        if self.editable_mode:  # setuptools' finder for an editable installation is a last resort already
            super().run()
            return
        root = Path(self.build_lib)
        for name in (*PACKAGES, FOLDER, "faultline"):
            shutil.rmtree(root / name, ignore_errors=True)  # an earlier build may have left modules that are gone
        super().run()
        (root / FOLDER).mkdir()
        for name in PACKAGES:
            (root / name).rename(root / FOLDER / name)
        (root / "faultline" / "_fallback.py").rename(root / FOLDER / "faultline_fallback.py")
        (root / "faultline.pth").write_text(f"{FOLDER}\nimport faultline_fallback; faultline_fallback.install()\n")


class DistributionWithPrivateFolder(Distribution):
    def iter_distribution_names(self) -> Iterator[str]:
        """Yield the names for the metadata file top_level.txt."""
        yield from ("faultline", "faultline_start", FOLDER)


setup(distclass=DistributionWithPrivateFolder, cmdclass={"build_py": BuildWithPrivateFolder})
