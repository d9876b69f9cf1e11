"""Browser sharing: a web server that sends screens to browsers as rows of styled text.

The *host* is the user who shares a screen. A *link* is a URL with a secret token. A *viewer* is one browser tab that
has connected with a valid token. A *channel* renders one screen and broadcasts it to any number of viewers. Everything
runs on the caller's event loop.

Only `server` and `websocket` import aiohttp, which is part of the optional `web` extra.
"""
