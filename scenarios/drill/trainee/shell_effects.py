"""Decides from its text whether a shell command only reads, changes something, or may do either.

Both definite answers are cautious. A command that is hidden as a read must not be a repair, and one that is called a
failed repair must not be a diagnostic. Everything else, such as `./fix.sh`, is `UNKNOWN`.

For example, `for s in db1 db2; do redis-cli -h $s config get maxmemory; done` is split into the programs `for …`,
`redis-cli …` and `done`. Each only reads, so the command does.
"""

# allow-file(prose): parses typed shell commands

import re
import shlex
from collections.abc import Iterable, Iterator
from enum import IntEnum
from functools import lru_cache
from itertools import dropwhile, pairwise
from typing import NamedTuple


class Effect(IntEnum):
    """A command has the highest effect of its parts."""

    READ = 0
    UNKNOWN = 1
    CHANGE = 2


class Part(NamedTuple):
    """One program of a command. `program` is "" for a redirection, and for text that cannot be parsed."""

    effect: Effect
    program: str = ""
    arguments: tuple[str, ...] = ()


_PROMPT_MARK = " ▸ "  # between a client's command line and what was typed at its prompt
_SEPARATORS = {";", "&&", "||", "|", "&", "(", ")"}
_KEYWORDS = {"do", "done", "if", "then", "else", "elif", "fi", "while", "until", "!", "{", "}", "time", "watch"}
_ASSIGNMENT = re.compile(r"[A-Za-z_]\w*=.*", re.DOTALL)
_SUBSTITUTION = re.compile(r"\$\(((?:'[^']*'|[^()'])*)\)")  # the innermost one
_DISCARDED_OUTPUT = re.compile(r"2>&1|[12&]?> ?/dev/null")
_READERS = {
    *("cat", "less", "more", "head", "tail", "grep", "ls", "cd", "pwd", "wc", "uniq", "cut", "diff", "stat", "du"),
    *("df", "ps", "date", "echo", "sleep", "clear", "man", "help", "status", "logs", "primary", "port", "connect"),
    *("paste", "tr", "which", "whoami", "true", "for", "printf", "jq", "column", "cmp", "file", "pgrep", "top"),
    *("test", "[", "seq", "revision", "pg_isready", "routes", "exit", "ss", "netstat", "lsof", "ping", "free"),
    # The console's commands, which change no server.
    *("ack", "severity", "update", "answer", "pin", "unpin", "diagnose", "detail", "note", "hint", "resolve"),
}
_CHANGERS = {
    *("start", "stop", "restart", "crash", "wipe", "setconf", "kill", "pkill", "killall"),
    *("rm", "rmdir", "mv", "cp", "ln", "mkdir", "touch", "truncate", "chmod", "chown"),
    *("pg_restore", "pg_resetwal", "reindexdb", "vacuumdb"),
}
# The arguments with which a program only reads, and those with which it changes something.
_ARGUMENTS = {
    "app": (
        r"(status|settings|config|releases|diff|get|help|--help)( .*)?|",
        r"(set|reset|rollback|deploy|\w*start|stop)\b.*",
    ),
    "curl": (r"((-[fiILsSv]+|-m [\d.]+|--max-time [\d.]+|[^-\s]\S*)( |$))*", r"(?!)"),  # only a GET or a HEAD
    "env": (r"", r"(?!)"),
    "firewall": (r"(list)?", r"delete .*"),
    "volume": (r"(list)?", r"(grow|replace) .*"),
    "on": (r"\S+ connect( .*)?", r"(?!)"),
    "openssl": (r"verify .*|x509 (?!.*-out ).*", r".* -out .*"),
    "sort": (r"(?!(.* )?(-[a-z]*o|--o)).*", r".*"),
    "find": (r"(?!.* -(delete|exec|ok|fprint|fls)).*", r".* -delete\b.*"),
    # sed writes a file with `w`, and runs a command with `e`.
    "sed": (r"(?!(.* )?(-[a-z]*[if]|--in|--file))(?!.*\b[gp0-9]*[we]( |$)).*", r"(.* )?(-[a-z]*i|--in).*"),
    "awk": (r"(?!.*(system|getline|print.*[>|]|-[fi] )).*", r"(?!)"),
    "redis-check-aof": (r"(?!.*--(fix|truncate)).*", r".*"),
    "patronictl": (
        r"(list|show-config|history|topology|--help)( .*)?",
        r"(edit-config|failover|switchover|pause|resume|reinit|reload|restart|remove)\b.*",
    ),
    "etcdctl": (
        r"(-h \S+ )?(endpoint \w+|member list|alarm list|get|--help)( .*)?",
        r"(-h \S+ )?(put|del|compact\w*|defrag|move-leader|alarm disarm|member (add|remove|promote|update))\b.*",
    ),
    "redis-cli": (
        r"(-[hpn] \S+ )*((info|ping|role|get|ttl|type|exists|strlen|llen|lrange|keys|scan|--scan|--bigkeys|--memkeys"
        r"|dbsize|config get|slowlog get|client list|memory (usage|stats|doctor)|acl (list|log|getuser)"
        r"|sentinel (masters?|replicas|ckquorum|get-master-addr-by-name))( .*)?)?",
        r"(-[hpn] \S+ )*(set\w*|del|unlink|expire|flush\w+|replicaof|slaveof|failover|shutdown|bgsave|save|bgrewriteaof"
        r"|config (set|rewrite)|(script|client) kill|client (un)?pause|acl (set|del)user"
        r"|sentinel (set|remove|monitor|failover|reset))\b.*",
    ),
}
_ALIASES = {"valkey-cli": "redis-cli", "valkey-check-aof": "redis-check-aof"}
_SQL_READ = re.compile(
    r"\s*(\\(d\w*|sf|sv|x|l|q)\b.*|(select|show|table|explain( analyze)? select)\b.*)?", re.IGNORECASE | re.DOTALL
)
# A SELECT can change things through a function, as pg_promote() and setval() do. These functions do not.
_SQL_HARMLESS_CALL = re.compile(
    r"\b(count|min|max|sum|array_agg|now|left|age|in|where|and|or|from|using|current_setting|pg_is_in_recovery"
    r"|pg_blocking_pids|pg_size_pretty|pg_wal_lsn_diff|pg_current_wal_lsn|pg_is_wal_replay_paused|pg_get_\w+def)\s*\(",
    re.IGNORECASE,
)
_SQL_CHANGE = re.compile(
    r"(^|;)\s*(alter|create|drop|insert|update|delete|truncate|grant|revoke|analyze|vacuum|reindex|cluster|refresh"
    r"|checkpoint|(commit|rollback) prepared)\b"
    r"|\b(setval|pg_(promote|reload_conf|switch_wal|(terminate|cancel)_backend|wal_replay_(pause|resume)"
    r"|\w+_replication_slot))\s*\(",
    re.IGNORECASE,
)


def is_read_only(command: str) -> bool:
    return classify(command) == Effect.READ


@lru_cache(maxsize=1024)  # the console lists the changes for each frame
def classify(command: str) -> Effect:
    return max(part.effect for part in split_command(command))


def split_command(command: str) -> Iterator[Part]:
    """Yield at least one part. The substitutions come first, as they do when the command runs."""
    line, _, typed = command.partition(_PROMPT_MARK)
    while found := _SUBSTITUTION.search(line):
        yield from split_command(found[1])
        line = f"{line[: found.start()]}_{line[found.end() :]}"
    is_shortened = command.endswith("…")
    if is_shortened or "$(" in line or "`" in line:
        yield Part(Effect.UNKNOWN)
    yield from _split_line(line, typed)


def _split_line(line: str, typed: str) -> Iterator[Part]:
    line = _DISCARDED_OUTPUT.sub("", line).replace("\n", " ; ")
    lexer = shlex.shlex(line, posix=True, punctuation_chars=True)
    lexer.whitespace_split = True
    lexer.commenters = ""
    try:
        tokens = list(lexer)
    except ValueError:  # an unclosed quote
        yield Part(Effect.UNKNOWN)
        return
    programs: list[tuple[str, list[str]]] = [("", [])]  # the words of each, and the separator before them
    for token, following in pairwise([*tokens, ""]):
        if token in _SEPARATORS:
            programs.append((token, []))
        elif token in (">", ">>"):  # a file outside the servers' directories may only keep a diagnostic's output
            yield Part(Effect.CHANGE if "data/" in following else Effect.UNKNOWN, arguments=(following,))
        elif token and not token.strip("<>&();|"):
            yield Part(Effect.UNKNOWN)
        else:
            programs[-1][1].append(token)
    for separator, words in programs:
        yield _read_program(words, typed, is_fed=separator == "|")


def _read_program(words: Iterable[str], typed: str, *, is_fed: bool) -> Part:
    program, *arguments = list(dropwhile(_precedes_program, words)) or ["true"]
    program = _ALIASES.get(program, program)
    if program == "xargs":
        command = dropwhile(lambda word: word.startswith("-") or word.isdecimal(), arguments)
        return _read_program(command, "", is_fed=True)  # its input may complete the client's command
    return Part(_classify_program(program, arguments, typed, is_fed=is_fed), program, tuple(arguments))


def _classify_program(program: str, arguments: list[str], typed: str, *, is_fed: bool) -> Effect:
    if program in _READERS:
        return Effect.READ
    if program in _CHANGERS:
        return Effect.READ if arguments in (["-h"], ["--help"]) else Effect.CHANGE
    if program == "psql":
        effect = _classify_psql(arguments, typed)
    elif program in _ARGUMENTS:
        inputs = (" ".join([*arguments, part.strip()]).strip() for part in re.split(f";|{_PROMPT_MARK}", typed))
        effect = max(_classify_arguments(program, each) for each in inputs)
    else:
        return Effect.UNKNOWN
    if is_fed and program in ("psql", "redis-cli"):  # it executes its input
        return max(effect, Effect.UNKNOWN)
    return effect


def _precedes_program(word: str) -> bool:
    return word in _KEYWORDS or bool(_ASSIGNMENT.fullmatch(word))


def _classify_arguments(program: str, arguments: str) -> Effect:
    reading, changing = _ARGUMENTS[program]
    if re.fullmatch(reading, arguments, re.IGNORECASE | re.DOTALL):
        return Effect.READ
    if re.fullmatch(changing, arguments, re.IGNORECASE | re.DOTALL):
        return Effect.CHANGE
    return Effect.UNKNOWN


def _classify_psql(arguments: list[str], typed: str) -> Effect:
    statements = [word for option, word in pairwise(arguments) if re.fullmatch(r"-[A-Za-z]*c|--command", option)]
    effect = max(map(_classify_sql, (*statements, *typed.split(_PROMPT_MARK))))
    if any(re.fullmatch(r"-[A-Za-z]*f.*|--file.*|--command=.*|-c.+", word) for word in arguments):
        return max(effect, Effect.UNKNOWN)
    return effect


def _classify_sql(text: str) -> Effect:
    if _SQL_CHANGE.search(re.sub(r"'[^']*'", "''", text)):  # a search of the running queries may quote any statement
        return Effect.CHANGE
    has_other_call = re.search(r"\w\s*\(|\\gexec", _SQL_HARMLESS_CALL.sub("", text))
    if has_other_call or not all(_SQL_READ.fullmatch(statement) for statement in text.split(";")):
        return Effect.UNKNOWN
    return Effect.READ
