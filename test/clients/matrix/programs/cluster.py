"""The cluster client of redis-py."""
import itertools
import sys
import time
from contextlib import suppress

from redis import __version__
from redis.cluster import ClusterNode, RedisCluster

_, prefix, *addresses = sys.argv[1:]
nodes = [ClusterNode(one.split(":")[0], int(one.split(":")[1])) for one in addresses]
redis = RedisCluster(startup_nodes=nodes, socket_timeout=5)
print("version", __version__, flush=True)
for n in itertools.count():
    try:
        redis.incr(f"{prefix}{n}")
        print("ok", n, flush=True)
    except Exception as error:
        print("failed", n, error, flush=True)
    if n % 20 == 0:
        with suppress(Exception):
            print("scanned", len(set(redis.scan_iter("stock:*", 1000))), len(redis.get_primaries()), flush=True)
    time.sleep(0.025)
