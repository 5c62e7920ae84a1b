# The tasks of a Celery worker. As a program, it is their producer: `python3 -m celery_jobs features|load|steady`.
import itertools
import os
import sys
import time

from celery import Celery, chord

app = Celery("celery_jobs", broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])
# See docs/reference/DEAD-MACHINES.md.
app.conf.result_backend_always_retry = True


@app.task
def double(number):
    return 2 * number


@app.task
def total(numbers):
    return sum(numbers)


@app.task(bind=True, max_retries=2, default_retry_delay=0.1)
def fail(self, times):
    if self.request.retries < times:
        raise self.retry(exc=ValueError("broken"))
    return self.request.retries


@app.task
def show(number):
    print(f"ran {number};")


def steady():
    """Keeps adding tasks, whatever goes wrong."""
    for number in itertools.count():
        try:
            show.delay(number)
            print(f"added {number};", flush=True)
        except Exception as error:
            print("refused", repr(error), flush=True)
        time.sleep(0.05)


def features():
    print("result:", double.delay(1).get())
    print("delayed:", double.apply_async([2], countdown=0.5).get())
    print("chord:", chord(double.s(number) for number in range(4))(total.s()).get())
    print("retries:", fail.delay(2).get())
    print("failure:", repr(fail.delay(3).get(propagate=False)))


def load():
    """Prints a line whenever all ten tasks of a batch are done, so a lost task stops it."""
    for first in itertools.count(0, 10):
        results = {number: double.delay(number) for number in range(first, first + 10)}
        for number, result in results.items():
            assert result.get() == 2 * number
        print("done", flush=True)


if __name__ == "__main__":
    {"features": features, "load": load, "steady": steady}[sys.argv[1]]()
