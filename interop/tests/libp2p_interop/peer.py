"""Runs py-libp2p nodes. Reads one JSON request per line from stdin and prints one response each.

peer.py COUNT [ADDRESS]
    Runs COUNT nodes on loopback. They join the node at ADDRESS, or else the first of them.
"""

import contextlib
import json
import sys

import multiaddr
import trio
from libp2p import new_host
from libp2p.crypto.ed25519 import create_new_key_pair
from libp2p.kad_dht.kad_dht import DHTMode, KadDHT
from libp2p.peer.peerinfo import info_from_p2p_addr
from libp2p.records.validator import BlankValidator
from libp2p.tools.anyio_service import background_trio_service


async def run(stack, seed):
    """Starts a node and, if `seed` is given, joins its network."""
    listen = multiaddr.Multiaddr("/ip4/127.0.0.1/tcp/0")
    host = new_host(key_pair=create_new_key_pair(), muxer_preference="YAMUX")
    await stack.enter_async_context(host.run(listen_addrs=[listen]))
    dht = KadDHT(host, DHTMode.SERVER)
    dht.set_namespace_validator("lab", BlankValidator())
    if seed:
        info = info_from_p2p_addr(multiaddr.Multiaddr(seed))
        await host.connect(info)
        await dht.add_peer(info.peer_id)
    await stack.enter_async_context(background_trio_service(dht))
    return dht


async def main():
    count, seed = int(sys.argv[1]), sys.argv[2] if len(sys.argv) > 2 else None
    async with contextlib.AsyncExitStack() as stack:
        nodes = []
        for _ in range(count):
            node = await run(stack, seed or (nodes and str(nodes[0].host.get_addrs()[0])))
            nodes.append(node)
        print(json.dumps({"ready": [str(node.host.get_addrs()[0]) for node in nodes]}), flush=True)
        while line := await trio.to_thread.run_sync(sys.stdin.readline):
            request = json.loads(line)
            node = nodes[request["node"]]
            if "set" in request:
                answer = await node.put_value(request["set"], request["value"].encode())
            elif "get" in request:
                value = await node.get_value(request["get"])
                answer = value and value.decode()
            else:
                answer = node.get_routing_table_size()
            print(json.dumps(answer), flush=True)


trio.run(main)
