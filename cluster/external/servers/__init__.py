"""The router of a lab that runs a server file: its proxies, probes, workload clients and server logs."""
