"""Incident 1: during a partition, each side elects a scheduler leader, and jobs run twice.

Time is divided into numbered one-second *slots*. The *job log* lists the completed jobs, and is stored with the lock.
"""
