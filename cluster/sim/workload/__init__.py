"""The simulated clients, which load the cluster and record their history."""
