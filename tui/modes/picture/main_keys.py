"""The first page of the help in an instant replay."""

from tui.shell.mode import MainKey

MAIN_KEYS = (
    MainKey("play-clip", "Pause or play. At the end, play again."),
    MainKey("clip-back", "Step to the previous or next message or event."),
    MainKey("clip-slower", "Play slower or faster."),
    MainKey("why-clip", "Why? Explain the replayed event."),
    MainKey("next-clip", "Replay the next event."),
    MainKey("clip-start", "Go to the start."),
    MainKey("save-clip", "Save the replay as a web page."),
    MainKey("close-clip", "Leave the replay, and go back."),
    MainKey("quit", "Quit."),
)
