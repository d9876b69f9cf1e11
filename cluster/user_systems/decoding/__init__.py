"""Names the requests on a TCP connection to PostgreSQL, Redis or an HTTP/1 server. It does no I/O.

Create one `connection.ConnectionDecoder` for each connection, and feed it both directions from their first byte:

    decoder = ConnectionDecoder(keeps_values=True, passwords=())
    events = decoder.feed_client(data)  # before the server can respond to `data`
    events = decoder.feed_server(data)  # empty `data` means that the server has closed the connection

Each `model.Request` has up to three `model.RequestEvent`s, in this order:

    sent        The client has sent the whole request, or an HTTP server has responded to its head.
    responding  The response has begun, and HTTP has its status. Earlier data says nothing about the outcome.
    answered    The response has ended, and the event has its result.

A write to a database also gets a `model.Settlement`, with its fate. Call `take_settlements` after each `feed_server`,
and `predict_end` when the connection ends.

Terms:
- *Request*: a Redis command, an HTTP request, or a PostgreSQL query, function call or execution of a prepared
  statement. A PostgreSQL login or the preparation of a statement is a request only if it fails. Its three events then
  come with the error.
- *Shape*: a request's text without its values, such as `SET lock:?`, `POST /orders/?/pay` or
  `UPDATE jobs SET done = ? WHERE id = ?`. A plain word in a key or path, as in `user:alice`, is part of the shape.
- *Operation*: what a request asks of a path or a script that serves several purposes, such as a JSON-RPC method. It
  ends the shape, as in `POST /rpc (charge)`.
- *Shape 14*: the shape that repros of format 14 have. It replaces the percent-encoded characters of a path or a key
  like an ID, as in `POST /daily%? (charge)`.
- *Coarse shape*: the shape that repros of format 13 and their cells' names have. It also lacks the operation.
- *Opaque*: not decoded any further, such as TLS or malformed data. Unanswered requests then get no more events.

Invariants:
- The events do not depend on how the data is split.
- No input raises an exception, and memory is bounded.
- Every text, shape and result is one short line without control characters, in which secrets are masked.
- If values are kept, one that is left out leaves a mark, such as `…`.
- A fate is "unknown" unless the traffic proves another one.
"""
