"""Backend servers for incidents (etcd, MQTT, Redis, the ring store), started per run or given by URL, and clients."""
