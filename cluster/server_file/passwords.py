"""Finds and masks passwords in text. `cluster.telemetry.redaction` applies this to all that a run stores or sends.

A password is masked however a logger has escaped it, even repeatedly. An *ordinary* password, such as `leader` or `1`,
also occurs by chance. Masking it there would garble the text, and reveal the password by its context:

    Password    In a server's output        In faultline's own sentences
    s3cr3t!     Everywhere                  Everywhere
    leader      As a whole word             Within quotes, or after a name such as auth
    1           After such a name           After such a name
"""

# allow-file(prose): finds passwords in the commands and output of other programs

import html
import json
import re
from collections.abc import Iterable, Sequence
from functools import cache
from itertools import groupby
from typing import Final

MASK: Final = "***"
PART_CHARS_MIN: Final = 4  # a shorter part of a secret, such as "1" or "no", occurs in any text

_ORDINARY = re.compile(r"[a-z]{1,8}|\d{1,5}|.{1,2}")  # up to the length of "follower", "postgres" and a port
_UBIQUITOUS = re.compile(r"\d{1,3}|.")
_AFTER_NAME = r"""(?i:pass(?:word|wd)?|secret|auth|://\w*:)[\\"'=:, ]{0,8}"""
_WORD_START = r"(?<!\w)(?<!\d\.)|(?<=[\\-][a-z])|(?<=%\w\w)|(?<=\dm)"  # also after \n, -p, %20 or a color code
_WORD_END = r"(?!\w|\.\d)"
_QUOTED = re.compile(rf""""(?>[^"\\\n]|\\.)*+"|(?<!\w)'[^'\n]*'|{_AFTER_NAME}(?<![\w"'])\w+""")
_BACKSLASHES_MAX = 8  # for one character, after three rounds of escaping
# Only a name's end counts, since TOKEN_FILE or SECRET_DIR is a path. So is PWD, unlike MYSQL_PWD.
_SECRET_VARIABLE = re.compile(r"(?i)(?:token|secret|passwd|passphrase|apikey|(?:^|_)(?:pass|auth|key)|_pwd)$")
_HELD_BYTES_MAX = 64 * 1024  # longer than any escaped password

# A value after a name that suggests a secret. In prose, only a space follows "password", so SQL needs its quote.
_NAMED_SECRET = re.compile(
    r"""(?ix)
    (?P<name> (?:password|passwd|secret|requirepass|masterauth|cli_auth|mysql_pwd) \\?["']? [ \t]* [=:] [ \t]*
            | (?<!get\ ) (?<!grep\ ) (?:-password|--pass|requirepass|masterauth|auth-pass\ \S+) (?:["'],\s*|[ \t]+)
            | (?:password|identified\ by) \s+ (?= e?' | \$\w*\$ | \\' )
            | (?:redis|valkey)-cli \b [^;|&\n]{0,200}? \ (?: -a | auth (?:\ [\w.-]+ (?=\ [^\s;|&]))? ) \ +
            | setuser \ [^;|&\n>]{1,200} >
            | (?:\ -u|--user|etcdctl_user|user\ add) [ =] ["']? [\w.-]+ : (?!//) )
    (?! ["']? (?: \{[\w.]+\} | \$\( ) | [|;&]+\s )  # a placeholder, another command's output, or no value
    (?: "{3}[\s\S]*?"{3} | '{3}[\s\S]*?'{3} | (?P<tag>\$\w*\$) .*? (?P=tag) | e' (?:[^'\\\n]|\\.|'')+ '
      | (?: (?P<double>") (?:[^"\\\n]|\\.)+ "? | (?P<single>') (?:'\\''|'"'"'|''|[^'\n])+ '? | \\"[^"\n]*\\"
          | (?:\\.|[^\s"'])+ )
        (?: \\?["']* [^\s"',;)\]}] )* )  # a shell joins adjacent strings"""
)
# In source code, a type or a default's lookup can come between such a name and its string.
_SECRET_LITERAL = re.compile(
    r"""(?ix)
    (?P<name> (?: pass(?:word|wd|phrase)? | pwd | secret | token | (?:api|access|secret|private)[_-]?key
                | auth(?:orization)? ) \b
              (?: ["']\]? \ *[=:,] | [\w :&*\[\]]{0,20} = | : ) \ * (?: \("[^"\n]*",\ * | [bfr] )? )
    (?P<quote> "{3} | '{3} | ["'`] ) (?: \\. | [^\\\n] )*? (?P=quote)
    | -----BEGIN [A-Z ]+ PRIVATE\ KEY----- [^-]+ (?: -----END [A-Z ]+ ----- )?"""
)
# In a shell's variable or an HTTP header, the value has no quotes of its own.
_BARE_TOKEN = re.compile(
    r"""(?x)
    ( (?: TOKEN | PASS | (?:API|ACCESS|SECRET|PRIVATE)_?KEY | -token ) =
      | (?i: -token: | -api-key: | \bbearer | authorization:\ basic ) \ )
    [\w+/] [^\s"'`;]*"""
)
_SQL_EXCERPT = re.compile(r"^(LINE \d+: \.\.\.).*")  # psql can start it in the middle of a password
# A shell command up to a `; ` that certainly ends it. Any syntax that can nest or hide a quote prevents a match.
_SIMPLE_COMMAND = re.compile(
    r"""(?x) (?> [^;'"\\$`(){}\#<\n] | \\. | \$\w++(?!\$) | '[^']*' | " (?> [^"\\$`] | \\. | \$\w )*+ " )++ (?=;\s)"""
)
_URL_PASSWORD = re.compile(r"(://[^\s/:@]*:)(?!\{)([^\s/\"]+)(?=@)")


def list_spellings(passwords: Iterable[str]) -> tuple[str, ...]:
    """Return the passwords and their lines, which a log separates. The longest is first, as it may contain another."""
    spellings = set(filter(None, passwords))
    spellings |= {line for each in spellings for line in each.splitlines() if len(line) >= PART_CHARS_MIN}
    return tuple(sorted(spellings, key=lambda spelling: (-len(spelling), spelling)))


def list_url_passwords(text: str) -> list[str]:
    return [found[2] for found in _URL_PASSWORD.finditer(text)]


def is_secret_variable(name: str, value: str) -> bool:
    return bool(_SECRET_VARIABLE.search(name)) and len(value) >= PART_CHARS_MIN


def is_masked_value(word: str) -> bool:
    """Return whether an argument was copied from a masked command. Code or a cron entry can have asterisks too."""
    return word == MASK or word.endswith((f"={MASK}", f" {MASK}")) or f":{MASK}@" in word


def is_ordinary(password: str) -> bool:
    return bool(_ORDINARY.fullmatch(password))


def omit_ordinary(passwords: Iterable[str]) -> tuple[str, ...]:
    """Return the passwords that can be masked in any text, even in one whose words have a meaning."""
    return tuple(password for password in passwords if not is_ordinary(password))


def _match_escaped(char: str, count: int) -> str:
    """Return a pattern for `count` of this character, as JSON, Python, Go, HTML, SQL, a shell or a URL has them."""
    if char.isascii() and char.isalnum():
        return char * count
    if char == "\\":
        return rf"(?:\\|%5[Cc]){{{count},{count * _BACKSLASHES_MAX}}}"
    code, data = ord(char), char.encode(errors="surrogateescape")
    forms = [json.dumps(char)[1:-1], ascii(char)[1:-1], f"\\u{code:04x}", f"\\u{{{code:x}}}"]
    forms += [html.escape(char), f"&#{code};"]
    forms += ["".join(map(form.format, data)) for form in ("%{:02x}", "\\x{:02x}", "\\{:03o}")]
    forms += {"'": ["'\\''", "'\\\"'\\\"'", "\\'\\'"], '"': ['\\"\\"'], " ": ["+"]}.get(char, [])
    forms = sorted({*forms, f"\\{char}"} - {char}, key=lambda form: (-len(form), form))
    # Each round of escaping adds backslashes, so any number of them matches, including none.
    pattern = "|".join(map(re.escape, forms)).replace(r"\\", rf"\\{{0,{_BACKSLASHES_MAX}}}+")
    return f"(?i:{pattern}){{{count}}}"


@cache
def _compile(password: str) -> tuple[str, re.Pattern[str]]:
    """Return a text that every match contains, which is much faster to find, and a pattern whose group is kept."""
    parts = [_match_escaped(char, len(list(run))) for char, run in groupby(password)]
    anchor = max(re.findall("[A-Za-z0-9]*", password[:PART_CHARS_MIN]), key=len)
    if is_ordinary(password):
        start = _AFTER_NAME if _UBIQUITOUS.fullmatch(password) else _WORD_START
        return anchor, re.compile(f"({start}){''.join(parts)}{_WORD_END}")
    # A check shortens the values that it quotes, possibly in the middle of a password.
    parts[PART_CHARS_MIN:] = [rf"(?:{part}|\\?(?=…))" for part in parts[PART_CHARS_MIN:]]
    return anchor, re.compile(f"(){''.join(parts)}")


def list_anchors(passwords: Iterable[str]) -> set[bytes]:
    """Return texts of which any data that needs masking has at least one."""
    return {anchor.encode() for anchor, _ in map(_compile, passwords)}


def mask_passwords(text: str, passwords: Sequence[str]) -> str:
    """Mask the passwords in a server's output or command."""
    for anchor, pattern in map(_compile, passwords):
        if anchor in text:
            text = pattern.sub(rf"\1{MASK}", text)
    return text


def mask_sentence(text: str, passwords: Sequence[str]) -> str:
    """Mask the passwords in a text of faultline's own, which may quote a server."""
    words = [each for each in passwords if is_ordinary(each) and not _UBIQUITOUS.fullmatch(each)]
    text = mask_passwords(text, [each for each in passwords if each not in words])
    return _QUOTED.sub(lambda quoted: mask_passwords(quoted[0], words), text) if words else text


def mask_credentials(text: str, passwords: Sequence[str] = ()) -> str:
    """Mask the passwords, and also whatever looks like one, such as a default that the run did not use."""
    quote = r"\g<double>\g<single>"
    text = _NAMED_SECRET.sub(rf"\g<name>{quote}{MASK}{quote}", mask_passwords(text, passwords))
    return _URL_PASSWORD.sub(rf"\1{MASK}", text)


def mask_shell_command(text: str, passwords: Sequence[str]) -> str:
    """Like `mask_credentials`, but also mask tokens, and keep a `;` that follows a secret and ends a command."""
    text = _BARE_TOKEN.sub(rf"\1{MASK}", text)
    if any(";" in password for password in passwords):  # it may have been typed without quotes
        return mask_credentials(text, passwords)
    commands = []
    while command := _SIMPLE_COMMAND.match(text):
        commands.append(command[0])
        text = text[command.end() + len(";") :]
    return ";".join(mask_credentials(each, passwords) for each in (*commands, text))


def mask_source_code(text: str, passwords: Sequence[str]) -> str:
    """Mask the credentials in a program, including its tokens and private keys."""
    text = _BARE_TOKEN.sub(rf"\1{MASK}", text)
    return mask_credentials(_SECRET_LITERAL.sub(rf"\g<name>\g<quote>{MASK}\g<quote>", text), passwords)


def mask_echoes(command: str, lines: Sequence[str]) -> list[str]:
    """Mask a command's credentials where its output repeats them without their names."""
    values = (found[0].removeprefix(found["name"]).strip("\"'\\;") for found in _NAMED_SECRET.finditer(command))
    typed = list_spellings(values)
    return [mask_passwords(_SQL_EXCERPT.sub(rf"\1{MASK}", line), typed) if typed else line for line in lines]


class MaskedStream:
    """Masks the passwords in a byte stream, even if one is split between two reads."""

    def __init__(self, passwords: Sequence[str]) -> None:
        self._passwords = passwords
        self._held = b""

    def feed(self, data: bytes) -> bytes:
        """Return the masked data, except for the end of an unfinished line. Empty `data` ends the stream."""
        if not self._passwords:
            return data
        text = self._held + data
        end = text.rfind(b"\n") + 1 if data else len(text)
        if len(text) - end > 2 * _HELD_BYTES_MAX:
            text = self._mask(text)  # first, because the cut may split a password
            self._held = text[-_HELD_BYTES_MAX:]
            return text[:-_HELD_BYTES_MAX]
        self._held = text[end:]
        return self._mask(text[:end])

    def _mask(self, data: bytes) -> bytes:
        return mask_passwords(data.decode(errors="surrogateescape"), self._passwords).encode(errors="surrogateescape")
