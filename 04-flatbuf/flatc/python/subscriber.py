#!/usr/bin/env python3
"""Prints the next three readings of `sensor publish`, with the code that `flatc --python` has generated."""

import argparse
import importlib
import struct
import sys
from pathlib import Path
from typing import Any, NoReturn

# Each field's accessor. Generated code has only those of its own schema, without the deprecated ones.
ACCESSORS = {
    "seq_no": "SeqNo",
    "sensor": "Sensor",
    "firmware": "Firmware",
    "room": "Room",
    "celsius": "Celsius",
    "humidity": "Humidity",
}
MESSAGES = 3

# The exit statuses, which are those of `sensor subscribe`.
REJECTED = 1
ERROR = 2


def fail(message: str) -> NoReturn:
    print(f"error: {message}", file=sys.stderr)
    sys.exit(ERROR)


def require(package: str) -> Any:
    """Imports a third-party package, or explains how to install it."""
    try:
        return importlib.import_module(package)
    except ImportError as error:
        fail(f"{error}; next: in a virtual environment, run `pip install flatbuffers pyzmq`")


def load_reading_class(directory: Path) -> Any:
    """Imports the class that flatc has generated for the table `Sensors.Reading`."""
    if not (directory / "Sensors" / "Reading.py").is_file():
        fail(f"{directory} has no Sensors/Reading.py; next: run `flatc --python -o {directory} SCHEMA`")
    require("flatbuffers")
    sys.path.insert(0, str(directory))
    return importlib.import_module("Sensors.Reading").Reading


def describe(reading_class: Any, buffer: bytes) -> str:
    """Formats a reading. Python has no verifier, so a bad buffer gives wrong values or an exception."""
    if not reading_class.ReadingBufferHasIdentifier(buffer, 0):
        raise ValueError("the buffer has the wrong file identifier")
    reading = reading_class.GetRootAs(buffer, 0)

    fields = []
    for name, accessor in ACCESSORS.items():
        if not hasattr(reading, accessor):
            continue
        value = getattr(reading, accessor)()
        if value is None:
            value = "absent"
        elif isinstance(value, bytes):
            value = value.decode()
        fields.append(f"{name}={value}")
    return " ".join(fields)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("generated", type=Path, help="the output directory of `flatc --python`")
    parser.add_argument("--port", type=int, default=5557, help="the publisher's port (default: 5557)")
    parser.add_argument("--timeout", type=int, default=10, help="seconds to wait per reading (default: 10)")
    arguments = parser.parse_args()
    for flag, value in [("--port", arguments.port), ("--timeout", arguments.timeout)]:
        if not 1 <= value <= 65535:
            parser.error(f"invalid {flag} {value}: expected 1 to 65535")
    return arguments


def main() -> int:
    arguments = parse_arguments()
    reading_class = load_reading_class(arguments.generated)
    zmq = require("zmq")

    socket = zmq.Context.instance().socket(zmq.SUB)
    socket.setsockopt(zmq.LINGER, 0)
    socket.subscribe(b"")
    socket.connect(f"tcp://127.0.0.1:{arguments.port}")

    status = 0
    for _ in range(MESSAGES):
        if not socket.poll(arguments.timeout * 1000):
            fail(
                f"no message from port {arguments.port} within {arguments.timeout}s; "
                "next: check that `sensor publish` runs on that port"
            )
        try:
            print(describe(reading_class, socket.recv()))
        except (struct.error, TypeError, ValueError) as error:
            print(f"rejected: {error}")
            status = REJECTED
    return status


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
