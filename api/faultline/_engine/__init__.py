"""The implementation of the Python API. It runs in the *engine*, a process that `faultline._connection` starts.

Only this package may import `cluster` and `scenarios`, because the user's process may have other modules of those
names. Results are built from the public classes, and `server` sends them to the user's process.
"""
