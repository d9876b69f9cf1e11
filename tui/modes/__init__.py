"""The dashboard's features, one package each. `registry` lists the built-in ones.

A *mode* is a dashboard feature, such as the debugger, with its own state, keys, footer, help and screens.
`tests/tui/test_custom_mode.py` has a minimal example. To add a mode:

1. Create `tui/modes/NAME/`, and define a `ModeState` record in `state.py`. Every field needs a default.
2. Write each pane as a pure function `rows(view, ui, width, height) -> list[Row]`, and arrange the panes in a
   `ModeScreen` subclass and `styles.tcss`. To show data other than the cluster view, define a `ModeView`, set the
   screen's `VIEW` to it, and call `store.set_mode_view(view)`. The title, summary and narration bars stay blank unless
   you set `TITLE_BAR_ID`, `SUMMARY_BAR_ID` and `NARRATION_BAR_ID` to keys of `Mode.panes`.
3. In `keys.py`, declare each key as an `Action` with `scope="NAME"`, and list it in the footer groups. The help and the
   command palette are generated from these declarations. To add a tab, declare an action named after its screen, with
   `scope="tabs"` and `group=TAB_GROUP`.
4. Subclass `Controller` and handle the actions in its `run_action` method. Every action passes through
   `Keyboard.run_action`, whether the action comes from a key, a click or the palette.
5. Subclass `Mode` in `mode.py`. Refer to screens and panes by import path, and to the controller with
   `lazy import`. This avoids loading those modules at startup. List the dozen keys with which the help
   opens in `main_keys.py`, and explain any new on-screen symbols in `legend.py`.
6. Add the mode to `load_modes` in `tui/modes/registry.py` and to the `mode-order` contract in `.importlinter`. For each
   screen, add a scene named `SCREEN-…` to `tests/tui/golden/scenes.py`. Regenerate the golden screens and the tables in
   `docs/`. To pass options from a CLI command to the mode, put a configured instance of the mode in
   `DashboardOptions(modes=[...])`.

To add a pane or a key to an existing mode, follow steps 2 to 5 in that mode's folder and regenerate the golden screens.
To bind a key to a cluster command in the lab, put the command text in the action's `command` field; no handler is
needed. If you add a pane to the `lab` mode, also list it in `PANES` in `tests/tui/modes/lab/panes/test_every_pane.py`.
"""
