"""The audit of `why`: reruns without a fault show whether it was a cause, and the raw trace checks each clause."""
