"""Presents the run of an application to the debugger as its requests.

An *entry* is one moment of that presentation: a request, a response, a log line, a fault, a change of a process or a
failed check.
"""
