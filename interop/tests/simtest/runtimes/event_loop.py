"""Answers requests with asyncio."""

import asyncio
import json
import sys

from threads import reply


async def main() -> None:
    loop = asyncio.get_running_loop()
    reader = asyncio.StreamReader()
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), sys.stdin)
    async for line in reader:
        loop.call_later(0.05, reply, json.loads(line))


asyncio.run(main())
