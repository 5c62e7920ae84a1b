"""Uses conditions and ranges through the generated client."""

import io
import os

from insi import AuthenticatedClient
from insi.api.blob import blob_get, blob_set
from insi.api.value import value_delete, value_getdel, value_set
from insi.models import ExistingKey, NewValue
from insi.types import File

client = AuthenticatedClient(os.environ["INSI_URL"], os.environ["INSI_API_KEY"])
stored = value_set.sync_detailed(client=client, body=NewValue(key="k", value="v"))
revision = int(stored.headers["X-Insi-Revision"])
print(value_delete.sync(client=client, body=ExistingKey(key="k", value="other")).error_type)
print(value_delete.sync(client=client, body=ExistingKey(key="k", revision=revision + 1)).error_type)
print(value_delete.sync(client=client, body=ExistingKey(key="k", revision=revision)))
print(value_getdel.sync(client=client, body=ExistingKey(key="k")).error_type)
blob_set.sync(client=client, key="f", body=File(io.BytesIO(b"content")), if_none_match="*")
print(blob_get.sync(client=client, key="f", range_="bytes=1-2").payload.read())
