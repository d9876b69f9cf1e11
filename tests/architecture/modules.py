"""Every module with its first sentence: `python -m tests.architecture.modules [WORD…]`; with words, those that speak of all of them."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterable, Iterator

from tests.architecture.source import CHECKOUT, PRODUCT, paths

_OPENING = re.compile(r'"""(.*?)(?:\n\n|""")', re.DOTALL)  # every file has one; a syntax tree of all would take seconds


def lines(modules: Iterable[tuple[str, str]], words: Iterable[str] = ()) -> Iterator[str]:
    """Of modules by path and text. Letter case does not matter."""
    wanted = [word.lower() for word in words]
    for path, text in modules:
        opening = _OPENING.match(text)
        line = f"{path}: {' '.join(opening[1].split()) if opening else ''}"
        if all(word in line.lower() for word in wanted):
            yield line


if __name__ == "__main__":
    product = (path for path in paths() if path.startswith(PRODUCT) and path.endswith(".py"))
    sys.stdout.writelines(
        f"{line}\n"
        for line in lines(((path, (CHECKOUT / path).read_text(encoding="utf-8")) for path in product), sys.argv[1:])
    )
