"""What each Redis command does. The tables follow the flags that `COMMAND` reports.

A command without those flags is a write if its effect outlasts its connection, as that of `PUBLISH` does.
"""

# allow-file(prose): matches Redis's commands

import re
from functools import lru_cache

from cluster.telemetry.event_types.requests import RequestAccess

_CONTROL = ("DISCARD", "EXEC", "MULTI", "RESET", "UNWATCH", "WATCH")
_WRITE = re.compile(
    r"""(?x) APPEND|BITFIELD|BITOP|COPY|DEL|UNLINK|FLUSH(?:ALL|DB)|SWAPDB|MIGRATE|MOVE|RENAME(?:NX)?|RESTORE(?:-ASKING)?
    | SET(?:BIT|EX|NX|RANGE)?|PSETEX|MSET(?:NX|EX)?|GETSET|H?GET(?:DEL|EX)|DECR(?:BY)?|INCR|H?INCRBY(?:FLOAT)?
    | H?P?EXPIRE(?:AT)?|H?PERSIST|SORT|DEL(?:EX|IFEQ)|HDEL|HMSET|HSET(?:NX|EX)?
    | [LR]PUSHX?|B?(?:[LR]POP|[LZ]MPOP|LMOVE|RPOPLPUSH|ZPOPMAX|ZPOPMIN)|L(?:INSERT|REM|SET|TRIM)
    | S(?:ADD|MOVE|POP|REM)|[SZ](?:DIFF|INTER|UNION)STORE|Z(?:ADD|INCRBY|RANGESTORE|REM|REMRANGEBY\w+)
    | X(?:ACK|ACKDEL|ADD|AUTOCLAIM|CLAIM|DEL|DELEX|GROUP|READGROUP|SETID|TRIM)
    | GEO(?:ADD|RADIUS|RADIUSBYMEMBER|SEARCHSTORE)|PF(?:ADD|DEBUG|MERGE)"""
)
_KEYLESS_WRITE = re.compile(
    r"""(?x) S?PUBLISH | CLIENT\ (?:KILL|PAUSE|UNPAUSE|UNBLOCK) | CONFIG\ (?:SET|REWRITE|RESETSTAT)
    | SCRIPT\ (?:FLUSH|KILL|LOAD) | MEMORY\ PURGE | SLOWLOG\ RESET
    | CLUSTER\ (?:(?:ADD|DEL|FLUSH|SET|BUMP|SAVE|MIGRAT|CANCEL)\S*|FAILOVER|FORGET|MEET|REPLICATE|RESET)
    | SENTINEL\ (?:CONFIG|FAILOVER|FLUSHCONFIG|MONITOR|REMOVE|RESET|SET|SIMULATE-FAILURE)"""
)
# The last two lines have the commands without either flag.
_READ = re.compile(
    r"""(?x) \w+_RO|BIT(?:COUNT|POS)|DBSIZE|DUMP|EXISTS|KEYS|LCS|LOLWUT|RANDOMKEY|[HSZ]?SCAN|TOUCH|TYPE
    | H?P?(?:TTL|EXPIRETIME)|GET(?:BIT|RANGE)?|MGET|STRLEN|SUBSTR|GEO(?:DIST|HASH|POS|SEARCH)|PFCOUNT
    | H(?:EXISTS|GET|GETALL|KEYS|LEN|MGET|RANDFIELD|STRLEN|VALS)|L(?:INDEX|LEN|POS|RANGE)
    | [SZ](?:CARD|DIFF|INTER|INTERCARD|RANDMEMBER|UNION)|SM?ISMEMBER|SMEMBERS|X(?:LEN|PENDING|RANGE|READ|REVRANGE)
    | Z(?:COUNT|LEXCOUNT|M?SCORE)|Z(?:REV)?(?:RANK|RANGE|RANGEBYLEX|RANGEBYSCORE)
    | ASKING|AUTH|CLIENT|CLUSTER|COMMAND|CONFIG|ECHO|HELLO|INFO|LASTSAVE|MEMORY|OBJECT|PING|QUIT|READONLY|READWRITE
    | ROLE|SCRIPT|SELECT|SENTINEL|SLOWLOG|TIME|WAIT(?:AOF)?|XINFO|PUBSUB|[PS]?(?:UN)?SUBSCRIBE"""
)


@lru_cache(maxsize=256)
def find_access(shape: str) -> RequestAccess:
    """Return the access of a command. An unknown one, such as a module's, may write like a script."""
    name = shape.partition(" ")[0]
    if name in _CONTROL:
        return "control"
    if _WRITE.fullmatch(name) or is_keyless_write(shape):
        return "write"
    return "read" if _READ.fullmatch(name) else "call"


def is_keyless_write(shape: str) -> bool:
    """Return whether a command has an effect, although it stores no key."""
    words = shape.split()
    return any(_KEYLESS_WRITE.fullmatch(" ".join(words[:count])) for count in (1, 2))
