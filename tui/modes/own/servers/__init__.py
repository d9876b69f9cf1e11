"""The dashboard for a lab of real servers, such as etcd, that a server file defines.

It adapts the screens for user-supplied nodes (`tui.modes.own`), and has no message timeline.
"""
