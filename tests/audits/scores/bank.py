"""The audited application, which is its own driver: python bank.py POSTGRES_URL REDIS_URL

It inserts, updates and deletes beside the trainee, fills a cache, and lets a backlog grow.
"""

import contextlib
import itertools
import sys
import time

import psycopg
import redis


def work(db, kv, number):
    db.execute("INSERT INTO orders (item) VALUES ('tea')")
    db.execute("INSERT INTO parcels VALUES (1); INSERT INTO labels (parcel) VALUES (1)")
    db.execute("UPDATE accounts SET balance = balance + 1 WHERE id = %s", [number % 10 + 1])
    with db.transaction():
        db.execute("INSERT INTO sessions VALUES (%s)", [f"new-{number}"])
        db.execute("DELETE FROM sessions WHERE token = (SELECT min(token) FROM sessions)")
    kv.hincrby("stock", number % 5, -1)
    kv.incr("visits")
    kv.set(f"receipt:{number}", number)
    kv.set(f"token:{number}", number, ex=2)
    if kv.get(f"cache:price:{number % 5}") is None:
        kv.set(f"cache:price:{number % 5}", time.time())
    kv.rpush("jobs", f"job-{number}")
    if number % 2:
        kv.lpop("jobs")


def main(postgres_url, redis_url):
    numbers = itertools.count()
    while True:
        time.sleep(0.1)  # allow(sleep): the application's pace
        with contextlib.suppress(psycopg.Error, redis.RedisError), psycopg.connect(postgres_url, autocommit=True) as db:
            kv = redis.from_url(redis_url)
            while True:
                work(db, kv, next(numbers))
                time.sleep(0.1)  # allow(sleep): the application's pace


if __name__ == "__main__":
    main(*sys.argv[1:])
