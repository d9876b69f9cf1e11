"""The fault-injecting proxy, which incident runs and labs of real servers place between their processes.

The *caller* is the process that connected to the proxy.
"""
