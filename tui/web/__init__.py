"""Browser sharing: a web server that sends screens to browsers as rows of styled text.

The *host* is the user who shares a screen. A *link* is a URL with a secret token. A *viewer* is a browser tab's
connection with a valid token, and a tab has at most one. A *channel* renders one screen and broadcasts it to any number
of viewers. Everything runs on the caller's event loop.

Only `server` and `websocket` import aiohttp, which is part of the optional `web` extra.
"""
