"""Words the differences between listings for the debrief.

Invariant: no text contains an item's hidden part, or the value of an item whose name suggests a secret.
"""

import re
from collections.abc import Iterable, Iterator, Sequence

from cluster.server_file.passwords import mask_source_code
from cluster.text.escaping import escape_line
from cluster.text.phrases import format_count, join_words, shorten
from scenarios.drill.servers.comparison.differences import Difference
from scenarios.drill.servers.comparison.listing import Item, Listing

_CHARS_MAX = 1_000  # of a name or a value; a user's rules or a grant must fit whole, since any word can be the harm
_COPIES_NAMED_MAX = 3
# Only a name's last word counts: `masterauth` holds a secret, but `table tokens, rows` does not.
_SECRET_NAME = re.compile(
    r"(?i)(?:(?:pass(?:word|wd|phrase)|secret|token|credential|conninfo)\S*|pass|pwd|auth|(?:api|[-_])key)$"
)


class Wording:
    """`files` has the runs of the listing of files, in which an item's hidden part is the hash of its content."""

    def __init__(self, passwords: Sequence[str], files: Sequence[Listing] = ()) -> None:
        self._passwords = passwords
        self._final_files = files[-1].items if files else {}
        self._names_by_hash: dict[str, list[str]] = {}  # the files that had a content first
        for listing in files:
            new_hashes = {item.hidden for item in listing.items.values()} - self._names_by_hash.keys() - {""}
            for name, item in listing.items.items():
                if item.hidden in new_hashes:
                    self._names_by_hash.setdefault(item.hidden, []).append(name)

    def clean(self, text: str) -> str:
        """Mask a text, and only then shorten it, because half of a password would not be recognized."""
        text = escape_line(mask_source_code(text, self._passwords))
        return shorten(text, _CHARS_MAX)

    def describe_item(self, difference: Difference) -> str:
        """Return a text such as `table cards, rows: now 0 (was 2000)`."""
        if _SECRET_NAME.search(difference.name):
            return f"{self.clean(difference.name)}: {_name_change(difference)} (value not shown)"
        return f"{self.clean(difference.name)}: {self._compare_values(difference)}"

    def describe_file(self, difference: Difference) -> str:
        """Return a text such as `data/db1/server.key: changed, identical to tls/ca.key`."""
        files = [part for part in difference.parts if part.listing == difference.listing and part.name[-1] != "/"]
        old, new = difference.old, difference.new
        facts = [_name_change(difference)]
        if files:
            facts.append(f"with {format_count(len(files), 'file')}")
            if originals := [name for file in files for name in self._find_originals(file)[:1]]:
                facts.append(f"including copies of {self._join_names(originals)}")
        elif originals := self._find_originals(difference):
            facts.append(f"identical to {self._join_names(originals)}")
        if old is None and new is not None and not files:
            facts.append(self.clean(new.value))
        elif old is not None and new is not None and old.value != new.value:
            if old.hidden == new.hidden:
                facts.clear()  # "changed" refers to the content
            facts.append(self._compare_values(difference))
        return f"{self.clean(difference.name)}: {', '.join(facts)}"

    def describe_statements(self, differences: Sequence[Difference]) -> Iterator[tuple[Difference, str]]:
        """Describe the lines of `settings.list`, each of which is a whole statement, such as `db has hz 20`."""
        replaced = {_drop_last_word(each.name) for each in differences if each.old is None}
        for each in differences:
            if each.new is not None:
                yield each, self.clean(each.name)
            elif _drop_last_word(each.name) not in replaced:
                yield each, f"no longer true: {self.clean(each.name)}"

    def _compare_values(self, difference: Difference) -> str:
        old, new = (self.clean(item.value) if item else "" for item in (difference.old, difference.new))
        if difference.old is None:
            return f"added ({new})" if new else "added"
        if difference.new is None:
            return f"removed (was {old})" if old else "removed"
        return "changed" if old == new else f"now {new or 'empty'} (was {old or 'empty'})"

    def _find_originals(self, file: Difference) -> list[str]:
        if file.new is None or _get_hash(file.old) == file.new.hidden or file.is_reverted:
            return []
        originals = []
        for name in self._names_by_hash.get(file.new.hidden, ()):
            is_unchanged = _get_hash(self._final_files.get(name)) == file.new.hidden
            if name != file.name:
                originals.append(name if is_unchanged else f"the earlier {name}")
        return originals

    def _join_names(self, names: Iterable[str]) -> str:
        shown = [self.clean(name) for name in dict.fromkeys(names)]
        if len(shown) > _COPIES_NAMED_MAX + 1:
            shown[_COPIES_NAMED_MAX:] = [f"{len(shown) - _COPIES_NAMED_MAX} more"]
        return join_words(shown)


def _name_change(difference: Difference) -> str:
    if difference.old is None:
        return "added"
    return "removed" if difference.new is None else "changed"


def _get_hash(item: Item | None) -> str:
    return "" if item is None else item.hidden


def _drop_last_word(statement: str) -> str:
    return re.sub(r"[^\s=]+\s*$", "", statement)
