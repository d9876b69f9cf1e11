"""`ShapeNumbers`: keeps different shapes different, although their secrets have the same mask.

If two queues have secret names, a push to either has the shape `RPUSH ***`. They would then count as one kind of
request, and share one row of `faultline app`. So the second queue's shape becomes `RPUSH *** #2`. The numbers follow
the order of first use, so they reveal nothing, and stay the same if a replay is given other secrets.
"""

from collections import Counter
from typing import Final

from msgspec.structs import replace

from cluster.user_systems.decoding.model import Request

_SHAPES_MAX: Final = 10_000  # a plain word in a key or a path makes a new shape


class ShapeNumbers:
    def __init__(self) -> None:
        self._numbers: dict[str, int] = {}  # by unmasked shape
        self._counts = Counter[str]()  # by masked shape

    def add_number(self, request: Request) -> Request:
        unmasked = request.unmasked_shape
        if not unmasked:
            return request
        if unmasked not in self._numbers and len(self._numbers) < _SHAPES_MAX:
            self._counts[request.shape] += 1
            self._numbers[unmasked] = self._counts[request.shape]
        number = self._numbers.get(unmasked, 1)
        if number == 1:
            return request
        # The points of older repros count all requests with the same mask.
        shape_14 = request.shape_14 or request.shape
        coarse_shape = request.coarse_shape or request.shape
        return replace(request, shape=f"{request.shape} #{number}", shape_14=shape_14, coarse_shape=coarse_shape)
