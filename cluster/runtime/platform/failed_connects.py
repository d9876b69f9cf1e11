"""Reads the kernel's count of failed TCP connection attempts. A closed port has no counter of its own."""

from pathlib import Path


def count_failed_connects(pid: int | str = "self") -> int | None:
    """Return the total for all programs in the network of `pid`, or None if it is unavailable, as outside Linux."""
    try:
        lines = Path(f"/proc/{pid}/net/snmp").read_text(encoding="ascii").splitlines()
        names, values = (line.split()[1:] for line in lines if line.startswith("Tcp:"))
        counters = dict(zip(names, map(int, values), strict=True))
        return counters["AttemptFails"] if counters["ActiveOpens"] else None  # a sandbox may report only zeros
    except OSError, ValueError, KeyError:
        return None
