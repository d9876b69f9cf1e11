"""Token buckets stored in Redis hashes, so that gateways can share them and they survive a gateway restart.

A Lua script refills a bucket and takes tokens atomically. It computes the refill from either the caller's timestamp or
the Redis clock.
"""

from collections.abc import Callable

from scenarios.incidents.aggregation.token_bucket_burst.bucket import BucketConfig
lazy from scenarios.backends.redis.client import RedisClient  # takes about 250 ms to load

# ARGV: capacity, ms per token, current time in ms ('TIME' selects the Redis clock), tokens to take.
# Returns the bucket's previous token count. The count is a string because Redis truncates Lua numbers to integers.
TAKE_TOKENS_SCRIPT = """
local capacity, token_ms, now = tonumber(ARGV[1]), tonumber(ARGV[2]), tonumber(ARGV[3])
if not now then
    local time = redis.call('TIME')
    now = time[1] * 1000 + time[2] / 1000
end
local tokens = tonumber(redis.call('HGET', KEYS[1], 'tokens') or 0)
local at = tonumber(redis.call('HGET', KEYS[1], 'at') or now)
tokens = math.min(capacity, tokens + math.max(0, now - at) / token_ms)
local left = tokens
if tokens >= tonumber(ARGV[4]) then left = tokens - ARGV[4] end
redis.call('HSET', KEYS[1], 'tokens', string.format('%.17g', left), 'at', string.format('%.17g', math.max(now, at)))
redis.call('PEXPIRE', KEYS[1], math.ceil(capacity * token_ms) + 60000)
return string.format('%.17g', tokens)
"""


class RedisBuckets:
    """One token bucket per user in Redis. Refills use the Redis clock if `uses_server_clock()` is true."""

    def __init__(
        self,
        redis: RedisClient,
        prefix: str,
        get_config: Callable[[], BucketConfig],
        uses_server_clock: Callable[[], bool],
    ) -> None:
        self._redis = redis
        self._prefix = prefix
        self._get_config = get_config
        self._uses_server_clock = uses_server_clock

    async def admit(self, user: str, now_ms: float) -> bool:
        return await self._take_tokens(user, now_ms, 1) >= 1

    async def token_count(self, user: str, now_ms: float) -> float:
        return await self._take_tokens(user, now_ms, 0)

    async def _take_tokens(self, user: str, now_ms: float, tokens: int) -> float:
        """Take `tokens` from the user's bucket if it has enough, and return how many it held before."""
        config = self._get_config()
        now = "TIME" if self._uses_server_clock() else repr(now_ms)
        previous_level = await self._redis.script(
            TAKE_TOKENS_SCRIPT,
            (f"{self._prefix}tb:{user}",),
            repr(config.capacity),
            repr(config.ms_per_token),
            now,
            tokens,
        )
        return float(previous_level)
