"""The Redis backend: a Valkey server started on loopback for the run, or any Redis-compatible server given by URL."""
