# Saves a model of Redis OM for each new value of the key "user", and prints that value when one field of the model has expired.
import os
import time
from typing import Optional

from redis_om import Field, HashModel, get_redis_connection

db = get_redis_connection(url=os.environ["REDIS_URL"], socket_timeout=60)


class Login(HashModel, index=True):
    user: str
    token: Optional[str] = Field(default=None, expire=2)

    class Meta:
        database = db


shown = None
while True:
    user = db.get("user")
    if user != shown:
        login = Login(user=user, token="secret").save()
        while Login.get(login.pk).token is not None:
            time.sleep(0.05)
        print("expired", Login.get(login.pk).user, flush=True)
        shown = user
    time.sleep(0.01)
