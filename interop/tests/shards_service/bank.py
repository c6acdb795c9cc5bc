"""Clients of lab 14's store that transfer money with redis-py's WATCH, MULTI and EXEC.

Usage: bank.py HOST PORT. The script answers each line of standard input, which is "progress", "stop" or
"verify" as JSON, with one line of JSON.
"""

import json
import random
import sys
import threading

import redis

ACCOUNTS = [f"account:{number}" for number in range(20)]
OPENING_BALANCE = 1000
CLIENTS = 6
# The number of further transfers that "progress" waits for.
PROGRESS = 40

stopping = threading.Event()
changed = threading.Condition()
# The receipt key of every attempted transfer, by outcome. A transfer writes its receipt with the balances.
receipts: dict[str, list[str]] = {"acknowledged": [], "failed": [], "unknown": []}
totals: list[int] = []
errors: list[str] = []


def connect() -> redis.Redis:
    """Returns a client that waits longer than the store does before it reports a timeout."""
    return redis.Redis(sys.argv[1], int(sys.argv[2]), protocol=2, decode_responses=True, socket_timeout=300)


def transfer(client: redis.Redis, receipt: str, generator: random.Random) -> str:
    """Attempts one transfer, and returns its outcome."""
    source, target = generator.sample(ACCOUNTS, 2)
    amount = generator.randint(1, 50)
    try:
        with client.pipeline() as pipeline:
            pipeline.watch(source, target)
            balances = int(pipeline.get(source)), int(pipeline.get(target))
            pipeline.multi()
            pipeline.set(source, balances[0] - amount).set(target, balances[1] + amount)
            pipeline.set(receipt, f"{source} {target} {amount}").execute()
        return "acknowledged"
    except (redis.WatchError, redis.exceptions.TryAgainError):
        return "failed"
    except redis.ResponseError as error:
        if "UNKNOWN" not in str(error):
            raise
        return "unknown"


def provoke_conflict() -> None:
    """Writes a key that another connection watches, so that every run has a failed transaction."""
    receipt, outcome = "receipt:conflict", "acknowledged"
    with connect().pipeline() as pipeline:
        pipeline.watch("contested")
        connect().set("contested", 1)
        pipeline.multi()
        try:
            pipeline.set(receipt, f"{ACCOUNTS[0]} {ACCOUNTS[1]} 0").execute()
        except redis.WatchError:
            outcome = "failed"
    receipts[outcome].append(receipt)


def run_client(number: int) -> None:
    """Makes transfers until the clients are stopped."""
    client, generator, attempt = connect(), random.Random(number), 0
    while not stopping.is_set():
        attempt += 1
        receipt = f"receipt:{number}:{attempt}"
        outcome = transfer(client, receipt, generator)
        with changed:
            receipts[outcome].append(receipt)
            changed.notify_all()


def run_auditor() -> None:
    """Reads all balances in one transaction, again and again."""
    client = connect()
    while not stopping.is_set():
        try:
            totals.append(sum(map(int, client.mget(ACCOUNTS))))
        except redis.exceptions.TryAgainError:
            continue


def verify() -> dict[str, object]:
    """Compares the stored receipts and balances with what the clients have observed."""
    client, expected = connect(), dict.fromkeys(ACCOUNTS, OPENING_BALANCE)
    stored: dict[str, int] = {}
    for outcome, keys in receipts.items():
        values = [value for start in range(0, len(keys), 500) for value in client.mget(keys[start:][:500])]
        found = [value.split() for value in values if value is not None]
        stored[outcome] = len(found)
        for source, target, amount in found:
            expected[source] -= int(amount)
            expected[target] += int(amount)
    return {
        "attempted": {outcome: len(keys) for outcome, keys in receipts.items()},
        "stored": stored,
        "balances": [int(balance) for balance in client.mget(ACCOUNTS)],
        "balances_by_receipts": list(expected.values()),
        "audits": len(totals),
        "totals": sorted(set(totals)),
        "errors": errors,
    }


def main() -> None:
    """Opens the accounts, starts the clients and answers requests."""
    threading.excepthook = lambda failure: errors.append(repr(failure.exc_value))
    connect().mset(dict.fromkeys(ACCOUNTS, OPENING_BALANCE))
    provoke_conflict()
    threads = [threading.Thread(target=run_client, args=(number,), daemon=True) for number in range(CLIENTS)]
    threads.append(threading.Thread(target=run_auditor, daemon=True))
    for thread in threads:
        thread.start()
    print(json.dumps({"ready": ACCOUNTS}), flush=True)
    for request in map(json.loads, sys.stdin):
        if request == "progress":
            with changed:
                goal = len(receipts["acknowledged"]) + PROGRESS
                while (len(receipts["acknowledged"]) < goal or not totals) and not errors:
                    changed.wait(1)
        elif request == "stop":
            stopping.set()
            for thread in threads:
                thread.join()
        print(json.dumps(verify() if request == "verify" else {"errors": errors}), flush=True)


if __name__ == "__main__":
    main()
