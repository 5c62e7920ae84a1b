"""The to-do list of examples/todo on the command line. First generate a client in this directory (see docs/reference/PYTHON.md).

python3 examples/python/todo.py add 'Buy milk'
python3 examples/python/todo.py list
python3 examples/python/todo.py done 1766400000000-3f2a1b
python3 examples/python/todo.py follow     # prints all to-dos, and then every change
"""

import json
import os
import secrets
import sys
import time

import httpx
from insi import AuthenticatedClient
from insi.api.value import value_cas, value_entries, value_get, value_set
from insi.models import Error, NewValue, ValueChange

URL = os.environ.get("INSI_URL", "http://localhost:8080")
client = AuthenticatedClient(URL, os.environ.get("INSI_API_KEY", ""), timeout=httpx.Timeout(60))


def call(operation, **fields):
    result = operation.sync(client=client, **fields)
    if isinstance(result, Error):
        sys.exit(result.message)
    return result


def list_todos():
    """Prints all to-dos, and returns the revision from which to follow changes."""
    page = first = call(value_entries, prefix="todo:")
    while True:
        for entry in page.entries:
            show(entry.key, entry.value)
        if page.next_ is None:
            return first.as_of
        page = call(value_entries, prefix="todo:", after=page.next_)


def parse(value):
    try:
        return {"done": False} | json.loads(value)
    except (TypeError, ValueError):  # somebody has stored only the title
        return {"title": value, "done": False}


def finish(key):
    """Fails if someone else changes the to-do at the same time."""
    found = call(value_get, key=key, meta=True)
    todo = parse(found.data) | {"done": True}
    call(value_cas, body=ValueChange(key=key, revision=found.revision, new_value=json.dumps(todo)))


def follow(revision):
    """Prints every change after the revision, until the node closes the stream."""
    query = {"prefix": "todo:", "since": revision}
    headers = {"Accept": "text/event-stream"}
    with client.get_httpx_client().stream("GET", "/db/api/v1/watch", params=query, headers=headers) as stream:
        if stream.is_error:
            sys.exit(json.loads(stream.read())["message"])
        for line in stream.iter_lines():
            if line.startswith("data:"):
                for change in json.loads(line.removeprefix("data:")).get("changes", []):
                    show(change["key"], change["value"])
    sys.exit("The node has closed the stream.")


def show(key, value):
    name = key.removeprefix("todo:")
    if value is None:
        print(f"{name} was deleted", flush=True)
    else:
        todo = parse(value)
        print(f"{name} [{'x' if todo['done'] else ' '}] {todo['title']}", flush=True)


try:
    match sys.argv[1:]:
        case ["add", title]:
            key = f"todo:{time.time_ns() // 10**6}-{secrets.token_hex(3)}"
            call(value_set, body=NewValue(key=key, value=json.dumps({"title": title, "done": False})))
        case ["done", name]:
            finish(f"todo:{name}")
        case ["list"]:
            list_todos()
        case ["follow"]:
            follow(list_todos())
        case _:
            sys.exit(__doc__)
except httpx.TransportError as error:
    sys.exit(f"Cannot connect to {URL}: {error}")
except KeyboardInterrupt:
    pass
