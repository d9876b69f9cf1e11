"""The panes for user-supplied nodes.

They show only what is observed by the router, which relays the nodes' messages. Node output is untrusted text.
"""
