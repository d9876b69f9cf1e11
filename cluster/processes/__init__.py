"""Process management for labs, incident runs and benchmarks: starting, signalling, ports and run directories."""
