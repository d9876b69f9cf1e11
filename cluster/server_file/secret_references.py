"""Masks the secrets in a text that is still needed as an input, such as a repro's script or an answer in a drill.

The line `put token Zq7madeUp` is stored as `put token ***@3fa1`. That *reference* has a checksum, by which a replay
finds the value among its own secrets, and by which different secrets stay different.
"""

import hashlib
import re
from collections.abc import Sequence

from cluster.core.errors import UsageError
from cluster.server_file.passwords import MASK, mask_passwords, omit_ordinary

_CHECKSUM_BYTES = 2  # enough to tell a few secrets apart, and too few to single out one from all that it could be
_REFERENCE = re.compile(rf"{re.escape(MASK)}@(?P<checksum>[0-9a-f]{{{2 * _CHECKSUM_BYTES}}})")


def compute_checksum(value: str) -> str:
    return hashlib.blake2b(value.encode(errors="replace"), digest_size=_CHECKSUM_BYTES).hexdigest()


def hide_secrets(text: str, secrets: Sequence[str]) -> str:
    secrets = omit_ordinary(secrets)  # an ordinary password can also be a word of the text
    for secret in secrets:
        text = text.replace(secret, f"{MASK}@{compute_checksum(secret)}")
    return mask_passwords(text, secrets)  # an escaped spelling, which no replay can restore


def is_hidden_form(hidden: str, text: str) -> bool:
    """Return whether `hide_secrets` can have turned `text` into `hidden`. This needs no list of the secrets."""
    pieces = _REFERENCE.split(hidden)
    literals = pieces[::2]
    checksums = pieces[1::2]
    found = re.fullmatch("(.+)".join(map(re.escape, literals)), text)
    return found is not None and list(map(compute_checksum, found.groups())) == checksums


def has_hidden_secrets(script: Sequence[str]) -> bool:
    return any(map(_REFERENCE.search, script))


def restore_secrets(script: Sequence[str], secrets: Sequence[str]) -> tuple[str, ...]:
    """Undo `hide_secrets` in a script. Raise `UsageError` if a line needs a value that is not among the `secrets`."""
    by_checksum = {compute_checksum(secret): secret for secret in secrets}

    def restore(reference: re.Match[str]) -> str:
        if reference["checksum"] not in by_checksum:
            raise UsageError(
                f"the repro's script line `{reference.string}` needs the secret that it was recorded with; "
                "give the same variables, parameters and arguments again"
            )
        return by_checksum[reference["checksum"]]

    return tuple(_REFERENCE.sub(restore, line) for line in script)
