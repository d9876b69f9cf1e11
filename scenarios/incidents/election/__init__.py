"""Leader election and distributed lock incidents: two holders at once, a leaked lock, or no stable leader."""
