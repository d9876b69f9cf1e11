"""Loads a server drill from its server file and its causes file. Start with `model` and `definition`."""
