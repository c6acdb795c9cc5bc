"""A redis-py client that sends a pipeline of INCRs, with its default retries.

Usage: pipeline.py HOST PORT. Each line of standard input is a JSON list of the keys to increment. The script
answers it with a JSON list that has each INCR's number, or the name of its error.
"""

import json
import sys

import redis


def main() -> None:
    """Runs one pipeline for each request."""
    # Only the timeout is not the default: after it, redis-py repeats a pipeline whatever the server does.
    client = redis.Redis(sys.argv[1], int(sys.argv[2]), socket_timeout=300)
    print(json.dumps({"ready": []}), flush=True)
    for keys in map(json.loads, sys.stdin):
        pipeline = client.pipeline(transaction=False)
        for key in keys:
            pipeline.incr(key)
        replies = pipeline.execute(raise_on_error=False)
        print(json.dumps(replies, default=lambda error: type(error).__name__), flush=True)


if __name__ == "__main__":
    main()
