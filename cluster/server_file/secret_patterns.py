"""Recognizes the secrets that a server file does not declare, by their names or their forms."""

# allow-file(prose): matches the formats of secrets

import re

from cluster.server_file.passwords import MASK, mask_credentials

_SECRET_NAME = re.compile(
    r"(?i)pass(?:word|wd|phrase|code)|secret|token|credential|authorization|cookie|signature|jwt|csrf|crypt\b"
    r"|(?:api|access|private|session)[_-]?key|session[_-]?(?:id|data)|(?:require|master|primary)(?:pass|auth)"
    r"|(?<![a-z])(?:pass|pwd|auth|sig|otp|cvv|cvc)(?![\w-])"
)
# A number under such a name orders, identifies or counts something, however long it is.
_PLAIN_NUMBER_NAME = re.compile(r"(?i)fenc|(?<![a-z])(?:lock|lease|page)|tokens$|token[_-]?(?:count|id|limit)")
_TOKEN_DIGITS_MIN = 6  # as in a one-time code; a fencing token under a bare `token` rarely gets that far in a test
# A part of a key that follows a name, as in `session:VALUE`. It looks generated: it is a UUID, has a long word with a
# digit, or has capitals in a row, unlike camelCase. A shorter part is usually the ID of a user.
_KEY_PART = re.compile(
    r"""(?x) (?<![\w-]) (?P<name> [\w-]++ ) :++
    (?= [\w-]{0,64}? (?: (?=[^\W_]{12}) [^\W_]{0,64}? \d | [a-z][A-Z]{2} ) | [0-9a-f]{8} (?:-[0-9a-f]{4}){3} - )
    (?P<value> [\w-]{12,}+ ) (?!@)"""
)
_SESSION_NAME = re.compile(r"(?i)(?<![a-z])(?:sess|sessions?|sid)$")
# A field of JSON, even inside another string, or of a form or a URL. Its value may have been cut off.
_FIELD = re.compile(r"""(?x) (?<![\w%.\[\]-]) (?P<name> [\w%.\[\]-]++ ) (?: \\*+["']\ ?:\ ? | = )""")
_FIELD_VALUE = re.compile(
    r"""(?x) b?"(?>[^"\\]|\\.)*+"? | b?'(?>[^'\\]|\\.)*+'? | \\+".*?(?:\\"(?=\ ?[,}])|$) | [\[{].*
    | (?:\*{3}|\d+)(?=[,;)"']+(?:\s|$)) | (?<==)[^\s&]* | [^\s,}]*"""
)
# `eyJ` starts JSON in base64, such as a JWT, whose fields cannot be checked.
_BARE_SECRET = re.compile(r"\beyJ[\w.+/=-]{8,}|(?<=\b[Bb]earer\s)[\w.~+/=-]+|SCRAM-SHA-256\$\S+")
_PRIVATE_KEY = re.compile(r"(-----BEGIN [A-Z ]{0,20}PRIVATE KEY-----)(?:(?!-----END ).)+")
# Plain, or grouped as on a card, and not a part of a word, a decimal fraction or a UUID. In a form, `+` is a space.
_CARD_CANDIDATE = re.compile(
    r"""(?x) (?<!\w) (?<!\w[.-]) [2-6][0-9]{3}
    (?: [0-9]{10,12} | (?P<gap>[ +-]|%20) (?: [0-9]{4} (?P=gap) [0-9]{4} (?P=gap) [0-9]{4}
                                            | [0-9]{6} (?P=gap) [0-9]{4,5} ) )
    (?! \w | \.\d | -\w )"""
)
# One in ten numbers passes the Luhn check, so the rare lengths are left out: a barcode has 13 digits, and a snowflake
# ID has 17 to 19. Unix times start with 1, as no issuer does.
_ISSUED_NUMBER = re.compile(
    r"""(?x) (?=.{16}$) (?: 4  # Visa
                          | 5[1-5] | 222[1-9] | 22[3-9] | 2[3-6] | 27[01] | 2720  # Mastercard
                          | 6011 | 64[4-9] | 65 | 62 | 352[89] | 35[3-8] )  # Discover, UnionPay and JCB
           | (?=.{15}$) 3[47]  # American Express
           | (?=.{14}$) (?: 30[0-5] | 3[68] )  # Diners Club"""
)


def is_secret_name(text: str) -> bool:
    return bool(_SECRET_NAME.search(text))


def is_secret(name: str, value: str) -> bool:
    """Return whether a value under this name is a secret. A number can be a fencing token or a count."""
    if value.isdecimal() and (len(value) < _TOKEN_DIGITS_MIN or _PLAIN_NUMBER_NAME.search(name.strip())):
        name = name.lower().replace("token", "")
    return is_secret_name(name)


def mask_secrets(text: str) -> str:
    """Mask the fields whose names suggest a secret, and whatever else looks like one."""
    text = _CARD_CANDIDATE.sub(_mask_card, text)
    if text.isalnum():  # most values, for which the patterns would take most of the decoder's time
        return text
    text = _PRIVATE_KEY.sub(rf"\1{MASK}", text)
    if ":" in text:
        text = _KEY_PART.sub(_mask_key_part, text)
    parts, end = [], 0
    for field in _FIELD.finditer(text):
        if field.start() >= end and is_secret_name(field["name"]):
            value = _FIELD_VALUE.match(text, field.end())
            if value and is_secret(field["name"], value[0]):
                parts += [text[end : field.end()], MASK]
                end = value.end()
    masked = _BARE_SECRET.sub(MASK, "".join(parts) + text[end:])
    # In one piece, `mask_credentials` would take the rest of a form for the rest of a masked password.
    return MASK.join(map(mask_credentials, masked.split(MASK)))


def _mask_key_part(part: re.Match[str]) -> str:
    if _SESSION_NAME.search(part["name"]) or is_secret(part["name"], part["value"]):
        return part[0].removesuffix(part["value"]) + MASK
    return part[0]


def _mask_card(candidate: re.Match[str]) -> str:
    digits = candidate[0].replace(candidate["gap"] or "", "")
    if _ISSUED_NUMBER.match(digits) and _passes_luhn_check(digits):
        return MASK
    return candidate[0]


def _passes_luhn_check(digits: str) -> bool:
    total = sum(map(int, digits[::-2]))
    for digit in digits[-2::-2]:
        total += sum(divmod(2 * int(digit), 10))
    return total % 10 == 0
