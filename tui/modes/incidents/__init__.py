"""The incidents mode: the incident catalog, and the broken and fixed runs of one incident."""
