"""The *shell*: the part of the dashboard that is the same in every mode.

A *mode* is one feature of the dashboard, such as the lab, the drill or the debugger; see `tui.shell.mode`. The shell
provides the store, key dispatch, the screen layout, the footer, prompts, dialogs and the help.
"""
