"""The key-value client library, and the workload processes that generate load and record a history."""
