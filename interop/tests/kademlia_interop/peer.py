"""Runs nodes of the Python package kademlia. Reads one JSON request per line and prints one response each.

peer.py FIRST_PORT COUNT [HOST PORT]
    Runs COUNT nodes on consecutive ports. They join the node at HOST PORT, or else the first of them.
"""

import ast
import asyncio
import json
import sys

from kademlia.network import Server


async def main():
    first, count = int(sys.argv[1]), int(sys.argv[2])
    seed = (sys.argv[3], int(sys.argv[4])) if len(sys.argv) > 4 else None
    nodes = []
    for port in range(first, first + count):
        node = Server()
        await node.listen(port, interface="127.0.0.1")
        if seed or nodes:
            await node.bootstrap([seed or ("127.0.0.1", first)])
        nodes.append(node)
    print(json.dumps({"ready": [node.node.id.hex() for node in nodes]}), flush=True)
    loop = asyncio.get_running_loop()
    while line := await loop.run_in_executor(None, sys.stdin.readline):
        request = json.loads(line)
        node = nodes[request["node"]]
        if "set" in request:
            answer = await node.set(request["set"], ast.literal_eval(request["value"]))
        elif "get" in request:
            answer = repr(await node.get(request["get"]))
        else:
            answer = len(node.bootstrappable_neighbors())
        print(json.dumps(answer), flush=True)


asyncio.run(main())
