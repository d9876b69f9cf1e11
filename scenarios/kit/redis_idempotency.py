"""An idempotency store in Redis. Its writes cannot be atomic with the service's database transaction."""

import msgspec

from scenarios.backends.redis.client import RedisClient
from scenarios.kit.idempotency import StoredResult

_SET_WITH_TTL = "return redis.call('set', KEYS[1], ARGV[1], 'PX', ARGV[2])"
_decode = msgspec.json.Decoder(StoredResult).decode
_encode = msgspec.json.Encoder().encode


class RedisStore:
    """An `idempotency.Store` whose results expire after `ttl_ms`. `prefix` separates runs that share a server."""

    def __init__(self, port: RedisClient, prefix: str, ttl_ms: float) -> None:
        self._client = port
        self._prefix = prefix
        self._ttl_ms = round(ttl_ms)

    @classmethod
    async def open(cls, url: str, prefix: str, ttl_ms: float) -> RedisStore:
        """Wait for the server at `url`."""
        client = RedisClient(url)
        await client.connect()
        return cls(client, prefix, ttl_ms)

    async def find(self, key: str) -> StoredResult | None:
        text = await self._client.get(f"{self._prefix}idem:{key}")
        return None if text is None else _decode(text)

    async def keep(self, key: str, kept: StoredResult) -> None:
        await self._client.script(_SET_WITH_TTL, (f"{self._prefix}idem:{key}",), _encode(kept).decode(), self._ttl_ms)

    async def forget(self, key: str) -> None:
        """Do nothing: Redis expires the key itself."""
