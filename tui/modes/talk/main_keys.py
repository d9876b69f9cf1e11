"""The first page of the help in a talk."""

from tui.shell.mode import MainKey

_SCRIPT = (
    MainKey("next-step", "Go to the next step. A clicker, → and enter work too."),
    MainKey("previous-step", "Show the previous step again."),
    MainKey("play-clip", "Pause or play the picture."),
    MainKey("clip-back", "Step to the previous or next message or event."),
    MainKey("why-clip", "Why? Explain the event in the picture."),
)
_EXITS = (MainKey("agenda", "List the talk's parts."), MainKey("quit-demo", "Quit. Press it twice."))
SIMULATED_KEYS = (
    *_SCRIPT,
    MainKey("agenda-down", "Select a node.", "↑ ↓"),
    MainKey("crash-node", "Crash the selected node."),
    MainKey("next-flight", "Select a message in flight."),
    MainKey("drop-flight", "Drop the selected message."),
    MainKey("talk-command", "Type a write, a read or a fault, such as put x 1."),
    MainKey("return-to-script", "Undo your changes, and return to the script."),
    *_EXITS,
)
LIVE_KEYS = (
    *_SCRIPT,
    MainKey("next-incident", "Go to the next or previous part.", "N P"),
    MainKey("restart-incident", "Run this part again on a new cluster."),
    MainKey("leave-script", "Show the cluster's dashboard. There, 0 returns."),
    MainKey("recorded", "Switch between the live cluster and the last rehearsal."),
    *_EXITS,
)
