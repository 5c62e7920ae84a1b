# Writes through a Sentinel client, and prints the node that has answered. Its arguments are the API key and the ports.
import sys
import time

import redis

key, *ports = sys.argv[1:]
nodes = [("127.0.0.1", int(port)) for port in ports]
db = redis.Sentinel(nodes, sentinel_kwargs={"password": key}, password=key).master_for("insi")
while True:
    try:
        db.incr("python")
        print(f"insi_node:{db.info('server')['insi_node']}", flush=True)
    except (redis.ConnectionError, redis.TimeoutError) as error:
        print(error, flush=True)
    time.sleep(0.1)
