"""Hides the differences between Linux and macOS. No other package checks the platform or uses a Linux-only interface.

For example, `files.sync_data` calls `fdatasync` on Linux and `fsync` elsewhere. `tests/macos` runs the portable
alternatives on Linux.

These modules are imported at startup, even on Windows, where the CLI reports that the system is unsupported. Slow and
POSIX-only imports are therefore lazy.
"""
