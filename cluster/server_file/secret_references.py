"""Masks the secrets in a text that is still needed as an input, such as a repro's script or an answer in a drill.

The line `put token Zq7madeUp` is stored as `put token ***@3fa1`. That *reference* has a checksum, by which a replay
finds the value among its own secrets, and by which different secrets stay different.
"""

import hashlib
import re
from collections.abc import Sequence

from cluster.core.errors import UsageError
from cluster.server_file.passwords import MASK, is_ordinary, mask_passwords, omit_ordinary

_CHECKSUM_BYTES = 2  # enough to tell a few secrets apart, and too few to single out one from all that it could be
_REFERENCE = re.compile(rf"{re.escape(MASK)}@(?P<checksum>[0-9a-f]{{{2 * _CHECKSUM_BYTES}}})")


def compute_checksum(value: str) -> str:
    return hashlib.blake2b(value.encode(errors="replace"), digest_size=_CHECKSUM_BYTES).hexdigest()


def hide_secrets(text: str, secrets: Sequence[str]) -> str:
    secrets = omit_ordinary(secrets)  # an ordinary password can also be a word of the text
    for secret in secrets:
        text = text.replace(secret, f"{MASK}@{compute_checksum(secret)}")
    return mask_passwords(text, secrets)  # an escaped spelling, which no replay can restore


def hide_variables(text: str, variables: Sequence[str]) -> str:
    """Like `hide_secrets`, but also hide an ordinary value where it is a whole word. Existing references stay."""
    patterns = [rf"\b{re.escape(each)}\b" if is_ordinary(each) else re.escape(each) for each in variables]

    def hide(found: re.Match[str]) -> str:
        return found[0] if found["checksum"] else f"{MASK}@{compute_checksum(found[0])}"

    return re.sub("|".join([_REFERENCE.pattern, *patterns]), hide, text)


def is_hidden_form(hidden: str, text: str) -> bool:
    """Return whether `hide_secrets` can have turned `text` into `hidden`. This needs no list of the secrets."""
    pieces = _REFERENCE.split(hidden)
    literals = pieces[::2]
    checksums = pieces[1::2]
    found = re.fullmatch("(.+)".join(map(re.escape, literals)), text)
    return found is not None and list(map(compute_checksum, found.groups())) == checksums


def has_reference(text: str) -> bool:
    return bool(_REFERENCE.search(text))


def restore_secrets(text: str, secrets: Sequence[str]) -> str:
    """Replace the references in a text. Raise `UsageError` if it needs a value that is not among the `secrets`."""

    def restore(reference: re.Match[str]) -> str:
        for secret in secrets:
            if compute_checksum(secret) == reference["checksum"]:
                return secret
        raise UsageError(
            f"`{text}` in the repro needs the secret or variable that it was recorded with; "
            "give the same variables, parameters and arguments again"
        )

    return _REFERENCE.sub(restore, text)
