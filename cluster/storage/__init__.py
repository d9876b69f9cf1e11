"""On-disk node state: the write-ahead log, its segment files, and snapshot files."""
