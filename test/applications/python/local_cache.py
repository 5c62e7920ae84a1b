# Keeps reading a key through the client-side cache of redis-py, and prints its value whenever that changes.
import os
import time

import redis
from redis.cache import CacheConfig

db = redis.from_url(os.environ["REDIS_URL"], protocol=3, cache_config=CacheConfig(), decode_responses=True, socket_timeout=60)
shown = None
while True:
    price = db.get("price")
    is_cached = db.get_cache().size > 0
    if is_cached and price != shown:
        print("cached", price, flush=True)
        shown = price
    time.sleep(0.01)
