"""Credits accounts with one pipeline of redis-py, and prints the points that they have: bulk.py PORT SENTINEL_PORT COUNT..."""
import sys

from redis import Redis
from redis.backoff import ExponentialBackoff
from redis.retry import Retry
from redis.sentinel import Sentinel

port, sentinel_port, *counts = map(int, sys.argv[1:])


def retrying(times):
    return {"socket_timeout": 5, "retry": Retry(ExponentialBackoff(1, 0.01), times), "retry_on_timeout": True}


# The defaults of version 8 are written out, so that earlier versions behave alike.
clients = {
    "defaults": Redis("127.0.0.1", port, **retrying(10)),
    "recipe": Sentinel([("127.0.0.1", sentinel_port)]).master_for("test", **retrying(5)),
}
reader = Redis("127.0.0.1", port, socket_timeout=None)
for count, (name, client) in ((count, one) for count in counts for one in clients.items()):
    keys = [f"{name}:{count}:{n}" for n in range(count)]
    pipeline = client.pipeline()
    for key in keys:
        pipeline.hincrby(key, "points", 1)
    replies = set(pipeline.execute())
    stored = {int(reader.hget(key, "points")) for key in keys[:: count // 10]}
    print(name, count, replies | stored, flush=True)
