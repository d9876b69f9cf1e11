"""Developer tools behind `faultline bench`, `screenshots` and `compile`."""
