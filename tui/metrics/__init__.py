"""The Prometheus endpoint of `--metrics PORT`.

`lab` and `drill` turn the state of a lab or a drill into samples, `series` keeps the counters monotonic, and `server`
serves the result. Only `server` needs prometheus-client.
"""
