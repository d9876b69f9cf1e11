"""The *shell*: the part of the dashboard that is the same in every mode.

A *mode* is one feature of the dashboard, such as the lab, the drill or the debugger; see `tui.shell.mode`. A
*controller* handles the keys and the background work of one mode. An *action* is a named key binding, and a *scope* is
a named set of actions that are active together. The *store* holds the data on screen.

The shell provides the store, key dispatch, the screen layout, the footer, prompts, dialogs and the help.
"""
