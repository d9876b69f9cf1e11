"""Describes how an editor applied a remote deletion, in excerpts short enough for the incident's picture. No I/O."""

from typing import Any

from scenarios.incidents.convergence.ot_divergence.operation import Operation, apply

_EXCERPT_CHARS_MAX = 58  # with a label, this fills a row of 80 columns
_TYPED_CHARS_MAX = 30  # leaves room in its row to say how far the text has moved
_CONTEXT_CHARS_MIN = 30  # a few words before the deleted one, even if the text has hardly moved
_GAP = "..."


def describe_deletion(server_text: str, sent: Operation, local_text: str, applied: Operation) -> dict[str, Any] | None:
    """Compare what `sent` deletes from the server's text with what `applied` deletes from the local one.

    The texts must differ only by local words that were typed before the deletion. Return None if nothing is deleted.
    """
    intended = _find_deletion(sent)
    actual = _find_deletion(applied)
    if intended is None or actual is None:
        return None
    shift = len(local_text) - len(server_text)
    typed_at = _find_word_start(local_text, _find_first_difference(server_text, local_text))
    # Every excerpt begins at the same word, no later than the one that an untransformed deletion hits.
    extra_context = max(0, _CONTEXT_CHARS_MIN - shift)
    start = _find_word_start(local_text, max(0, intended.start - extra_context))
    excerpts = {
        "before_intended": server_text[max(0, start - shift) : intended.start],
        "before_removed": local_text[start : actual.start],
        "after_removed": local_text[actual.stop :],
        "result": apply(local_text, applied)[start:],
    }
    # They also leave out the same words, so that they differ only by the deletion.
    middle = _find_middle(local_text[start:], _EXCERPT_CHARS_MAX)
    fields = {name: _leave_out(text, middle) for name, text in excerpts.items()}
    typed = local_text[typed_at : typed_at + shift]
    return {
        **fields,
        "typed": _leave_out(typed, _find_middle(typed, _TYPED_CHARS_MAX)),
        "intended": server_text[intended],
        "removed": local_text[actual],
        "length": intended.stop - intended.start,
        "sent_at": intended.start,
        "applied_at": actual.start,
        "shift": shift,
    }


def _find_deletion(operation: Operation) -> slice | None:
    offset = 0
    for part in operation:
        if isinstance(part, str):
            continue
        if part < 0:
            return slice(offset, offset - part)
        offset += part
    return None


def _find_first_difference(first: str, second: str) -> int:
    length = min(len(first), len(second))
    return next((index for index in range(length) if first[index] != second[index]), length)


def _find_word_start(text: str, position: int) -> int:
    return text.rfind(" ", 0, position) + 1


def _find_middle(text: str, chars_max: int) -> str:
    """Return the words to leave out so that `text` fits. They are whole, because a split word looks like damage."""
    if len(text) <= chars_max:
        return ""
    half = (chars_max - len(_GAP)) // 2
    return text[_find_word_start(text, half) : text.find(" ", len(text) - half)]


def _leave_out(text: str, words: str) -> str:
    return text.replace(words, _GAP, 1) if words else text
