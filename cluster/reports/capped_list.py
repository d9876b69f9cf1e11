"""A list for reports that keeps its first entries and counts all of them."""


class CappedList[Item]:
    """Keeps the first `limit` appended entries in `items`, and counts all of them in `total`."""

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self.items: list[Item] = []
        self.total = 0

    @property
    def omitted(self) -> int:
        return self.total - len(self.items)

    def append(self, item: Item) -> None:
        self.total += 1
        if len(self.items) < self._limit:
            self.items.append(item)
