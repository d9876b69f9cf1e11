"""Process management for labs, incident runs and benchmarks: starting, signalling, ports and run directories.

The *zygote* is the helper process that forks a cluster's processes and reports their state changes.
"""
