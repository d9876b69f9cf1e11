"""Locates the pages of the manual that messages and `--help` refer to."""

from pathlib import Path

_ROOT = Path(__file__).parents[2]


def locate_page(path: str) -> str:
    """Return a page's `path` in the repository or, without a checkout, the absolute path of the installed copy."""
    return str(_ROOT / path) if _ROOT.name == "faultline_packages" else path
