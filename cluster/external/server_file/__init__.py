"""Server files: TOML descriptions of real servers, such as etcd, that `faultline own` runs. See docs/servers.md."""
