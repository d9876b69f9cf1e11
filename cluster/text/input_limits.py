"""Size, nesting and number limits of input files. The table in docs/reference/reference.md is generated from them."""

from typing import Final

KIB: Final = 1024
MIB: Final = 1024 * KIB

# Files.
SETTINGS_BYTES_MAX: Final = 64 * KIB
# Small JSON files that faultline writes itself: saved UI choices, effects.json, group.json, version.json.
STATE_BYTES_MAX: Final = 4 * MIB
SPEC_BYTES_MAX: Final = MIB  # an incident spec
SERVER_FILE_BYTES_MAX: Final = 256 * KIB
SCRIPT_BYTES_MAX: Final = MIB
DRILL_LINE_CHARS_MAX: Final = 4_096  # one command of a drill, typed or in a script
DRILL_BYTES_MAX: Final = 16 * MIB  # a saved drill
RUN_FILE_BYTES_MAX: Final = 64 * MIB  # one file in the directory of an incident run
RUN_FILE_LINES_MAX: Final = 1_500_000
NODE_FILE_BYTES_MAX: Final = 513 * MIB  # the largest snapshot and its header
RECORDING_BYTES_MAX: Final = 2048 * MIB  # above the size at which a lab stops recording
HISTORY_BYTES_MAX: Final = 512 * MIB
HISTORY_LINES_MAX: Final = 20_000_000
HISTORY_RECORD_CHARS_MAX: Final = 4 * MIB
HISTORY_PREAMBLE_RECORDS_MAX: Final = 100_000  # non-operation records at the start of a history

# A history that repeats a single operation compresses about 300:1, and one repeated character about 1000:1.
GZIP_RATIO_MAX: Final = 500  # decompressed size divided by compressed size
GZIP_RATIO_EXEMPT_BYTES: Final = 16 * MIB  # the ratio is not checked up to this decompressed size
PIPE_WRITER_TIMEOUT_S: Final = 3  # how long to wait for a named pipe to get a writer

# The contents of a file.
NESTING_MAX: Final = 64
NUMBER_DIGITS_MAX: Final = 40
HISTORY_VALUE_DIGITS_MAX: Final = 4_300  # Python's default limit for converting text to an integer
SPEC_NUMBER_MAX: Final = 2**64 - 1  # the magnitude of a number in an incident spec
TOML_ITEMS_MAX: Final = 100_000
TOML_KEY_CHARS_MAX: Final = 512  # including the names of the enclosing tables
JSON_ITEMS_MAX: Final = 8_000_000

# Server files, which define a cluster of real servers such as etcd.
SERVERS_MAX: Final = 32
SERVER_PORTS_MAX: Final = 8  # per server
SERVER_EXPANDED_CHARS_MAX: Final = 1_000_000  # all strings of all servers, after placeholders are replaced


def format_size(size_bytes: int) -> str:
    """Format a limit in the largest unit that divides it: "64 KiB"."""
    for unit, name in ((1024 * MIB, "GiB"), (MIB, "MiB"), (KIB, "KiB")):
        if size_bytes and size_bytes % unit == 0:
            return f"{size_bytes // unit} {name}"
    return f"{size_bytes} bytes"
