"""The fault-injecting TCP proxy, which incident runs and labs of real servers place between their processes."""
