"""The menu: its command and its entries. `tui.shell.menu` draws it, and `tui.cli.handover` starts an entry."""
