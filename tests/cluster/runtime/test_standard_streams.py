"""Output to a pipe that another process made non-blocking arrives complete, however slowly it is read."""

import io
import os
import threading

from cluster.runtime.standard_streams import LossyFile

LINES = [f"line {number}\n" for number in range(50_000)]  # a pipe holds a tenth of them


def test_slow_reader_of_a_non_blocking_pipe_receives_everything() -> None:
    reading, writing = os.pipe()
    os.set_blocking(writing, False)
    raw = LossyFile(writing)

    def write() -> None:
        text = io.TextIOWrapper(io.BufferedWriter(raw), encoding="utf-8")
        try:
            text.writelines(LINES)
            text.flush()
        finally:
            os.close(writing)

    writer = threading.Thread(target=write)
    writer.start()
    with os.fdopen(reading, encoding="utf-8") as file:
        assert list(file) == LINES
    writer.join()
    assert raw.write_error == ""
