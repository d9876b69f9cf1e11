"""The router's part for servers: their proxies, probes and workload clients."""
