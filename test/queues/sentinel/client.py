# Counts through a Sentinel client, and reads from replicas. See sentinel.test.ts.
import sys
import time

import redis

key, *ports = sys.argv[1:]
nodes = [("localhost", int(port)) for port in ports]
sentinel = redis.Sentinel(nodes, sentinel_kwargs={"password": key}, password=key)
master, replica = sentinel.master_for("insi-cluster"), sentinel.slave_for("insi-cluster")
while True:
    try:
        print(f"redis-py wrote {master.incr('redis-py')} read {int(replica.get('redis-py') or 0)};", flush=True)
    except (redis.ConnectionError, redis.TimeoutError) as error:
        print("redis-py:", error, flush=True)
    time.sleep(0.2)
