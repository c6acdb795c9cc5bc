"""libzmq peers for lab 01's programs. Usage: roles.py ROLE ARGUMENT..., where ROLE is a function below."""

import json
import os
import socket as os_socket
import sys
import time

import zmq
from zmq.utils.monitor import recv_monitor_message

TIMEOUT_MS = 20_000

context = zmq.Context()
context.setsockopt(zmq.LINGER, TIMEOUT_MS)
context.setsockopt(zmq.RCVTIMEO, TIMEOUT_MS)
context.setsockopt(zmq.SNDTIMEO, TIMEOUT_MS)


def print_line(text):
    print(text, flush=True)


def bound(kind, endpoint="tcp://127.0.0.1:*"):
    socket = context.socket(kind)
    socket.bind(endpoint)
    print_line("at " + socket.getsockopt_string(zmq.LAST_ENDPOINT).strip("\0"))
    return socket


def connected(kind, endpoint):
    socket = context.socket(kind)
    socket.connect(endpoint)
    return socket


def ask(endpoint, *texts):
    """A REQ that sends each text in turn and prints the reply."""
    socket = connected(zmq.REQ, endpoint)
    for text in texts:
        socket.send_string(text)
        print_line(" | ".join(frame.decode() for frame in socket.recv_multipart()))


def send_all(endpoint, count, *texts):
    """A DEALER that sends all texts at once and prints `count` replies."""
    socket = connected(zmq.DEALER, endpoint)
    for text in texts:
        socket.send_string(text)
    for _ in range(int(count)):
        print_line(" | ".join(frame.decode() for frame in socket.recv_multipart()))


def answer(count, reply):
    """A REP that answers `count` requests with `reply`, or echoes them if `reply` is `same`."""
    socket = bound(zmq.REP)
    for _ in range(int(count)):
        frames = socket.recv_multipart()
        socket.send_multipart(frames if reply == "same" else [reply.encode()])
    print_line("answered " + count)


def stale():
    """A REP that replies with an earlier and then a later request number before it replies correctly."""
    socket = bound(zmq.REP)
    for other in (b"0", b"999"):
        number, text = socket.recv_multipart()
        socket.send_multipart([other, b"done: " + text])
    number, text = socket.recv_multipart()
    socket.send_multipart([number, b"done: " + text])
    print_line("answered " + number.decode())


def subscribe(endpoint, prefix, count):
    """A SUB that prints `count` messages that start with `prefix`."""
    socket = connected(zmq.SUB, endpoint)
    socket.setsockopt_string(zmq.SUBSCRIBE, prefix)
    for _ in range(int(count)):
        print_line(socket.recv_string())


def publish(where, *texts):
    """An XPUB that waits for a subscription, publishes the texts, and waits for the unsubscription."""
    socket = bound(zmq.XPUB) if where == "bind" else connected(zmq.XPUB, where)
    begun = socket.recv()
    print_line("begun " + begun[1:].decode())
    assert begun[0] == 1, begun
    for text in texts:
        socket.send_string(text)
    ended = socket.recv()
    assert ended == b"\0" + begun[1:], ended
    print_line("ended " + ended[1:].decode())


def publish_to_all(count, *texts):
    """An XPUB that waits for `count` subscriptions, then repeats the texts until one is canceled."""
    socket = bound(zmq.XPUB)
    for _ in range(int(count)):
        socket.recv()
    poller = zmq.Poller()
    poller.register(socket, zmq.POLLIN)
    index = 0
    while not poller.poll(1):
        socket.send_string(texts[index % len(texts)])
        index += 1
    print_line("ended")


def work(source, sink, name):
    """A pipeline worker that reports each task as done until the batch ends."""
    results = connected(zmq.PUSH, sink)
    tasks = connected(zmq.PULL, source)
    done = 0
    while True:
        words = tasks.recv_string().split(" ")
        if words[0] == "end":
            break
        kind, batch, number, _ms = words
        assert kind == "task", words
        results.send_string(f"done {batch} {number} {name}")
        done += 1
    print_line(f"{done} tasks")


def serve(endpoint, count):
    """A server behind a broker. The REP socket handles the routing envelope itself."""
    socket = connected(zmq.REP, endpoint)
    print_line("at " + endpoint)
    for _ in range(int(count)):
        frames = socket.recv_multipart()
        socket.send_multipart([b"P:" + b"".join(frames)])
    print_line("served " + count)


def pipelined(endpoint, count):
    """A DEALER with `count` requests in flight, each with its number in the routing envelope."""
    socket = connected(zmq.DEALER, endpoint)
    for number in range(int(count)):
        socket.send_multipart([str(number).encode(), b"", f"question {number}".encode()])
    waiting = set(range(int(count)))
    for _ in range(int(count)):
        number, empty, text = socket.recv_multipart()
        assert empty == b"" and f"question {number.decode()}" in text.decode(), (number, empty, text)
        waiting.remove(int(number))
    print_line(f"{len(waiting)} unanswered")


def idle(kind, endpoint):
    """A socket that binds and then stays idle until stdin is closed."""
    _kept = bound(getattr(zmq, kind), endpoint)
    sys.stdin.read()


def connect_and_close(kind, endpoint):
    """Opens and closes sockets as stdin directs: `connect` opens one, and `close N` closes the Nth."""
    sockets = []
    for line in sys.stdin:
        word, *number = line.split()
        if word == "close":
            sockets[int(number[0]) - 1].close()
            continue
        socket = context.socket(getattr(zmq, kind))
        # pyzmq would reuse a closed socket's monitor address, which may still be bound, so choose our own.
        socket.monitor(f"inproc://{len(sockets)}", zmq.EVENT_CONNECTED)
        monitor = connected(zmq.PAIR, f"inproc://{len(sockets)}")
        socket.connect(endpoint)
        # libzmq reports only the connection's file descriptor, so get the local address from that.
        with os_socket.socket(fileno=os.dup(recv_monitor_message(monitor)["value"])) as duplicate:
            print_line("from tcp://{}:{}".format(*duplicate.getsockname()))
        sockets.append(socket)


def ping(endpoint):
    """A REQ that sends ZMTP heartbeats between two requests and prints whether the connection survives."""
    socket = context.socket(zmq.REQ)
    socket.setsockopt(zmq.HEARTBEAT_IVL, 50)
    socket.setsockopt(zmq.HEARTBEAT_TIMEOUT, 2000)
    lost = socket.get_monitor_socket(zmq.EVENT_DISCONNECTED)
    socket.connect(endpoint)
    socket.send_string("Hello")
    print_line(socket.recv_string())
    print_line("disconnected" if lost.poll(3000) else "still connected")
    socket.send_string("Hello")
    print_line(socket.recv_string())


def accept_and_ping(kind):
    """A bound socket that sends only ZMTP heartbeats and prints whether the connection survives."""
    socket = context.socket(getattr(zmq, kind))
    socket.setsockopt(zmq.HEARTBEAT_IVL, 50)
    socket.setsockopt(zmq.HEARTBEAT_TIMEOUT, 2000)
    events = socket.get_monitor_socket(zmq.EVENT_HANDSHAKE_SUCCEEDED | zmq.EVENT_DISCONNECTED)
    socket.bind("tcp://127.0.0.1:*")
    print_line("at " + socket.getsockopt_string(zmq.LAST_ENDPOINT).strip("\0"))
    assert events.poll(TIMEOUT_MS), "timed out waiting for a connection"
    assert recv_monitor_message(events)["event"] == zmq.EVENT_HANDSHAKE_SUCCEEDED
    # Ignore further handshakes, because more peers may connect.
    while events.poll(3000):
        if recv_monitor_message(events)["event"] == zmq.EVENT_DISCONNECTED:
            print_line("disconnected")
            return
    print_line("still connected")
    sys.stdin.read()


def beat(mode, endpoint, *word):
    """A heartbeat peer that sends `word` at least every 50 ms and prints `silent` after 40 missed beats."""
    socket = bound(zmq.DEALER, endpoint) if mode == "bind" else connected(zmq.DEALER, endpoint)
    silent = 40
    while True:
        try:
            socket.send_multipart([frame.encode() for frame in word], zmq.NOBLOCK)
        except zmq.Again:
            # No peer is connected.
            pass
        if socket.poll(50):
            frames = socket.recv_multipart()
            assert frames == [b""], frames
            if silent >= 40:
                print_line("alive")
            silent = 0
        else:
            silent += 1
            if silent == 40:
                print_line("silent")


def hang(endpoint, count):
    """A REP that answers `count` numbered requests, then receives one more and hangs."""
    socket = bound(zmq.REP, endpoint)
    for _ in range(int(count)):
        number, text = socket.recv_multipart()
        socket.send_multipart([number, b"done: " + text])
        print_line("answered " + number.decode())
    number, _text = socket.recv_multipart()
    print_line("hangs with " + number.decode())
    sys.stdin.read()


def retry(how, endpoint, count):
    """A REQ that retries after 1 s, with a new socket (`new`) or with ZMQ_REQ_RELAXED (`relaxed`)."""

    def new_socket():
        socket = context.socket(zmq.REQ)
        if how == "relaxed":
            socket.setsockopt(zmq.REQ_RELAXED, 1)
            socket.setsockopt(zmq.REQ_CORRELATE, 1)
        socket.connect(endpoint)
        return socket

    socket = new_socket()
    for number in range(1, int(count) + 1):
        for _ in range(20):
            socket.send_multipart([str(number).encode(), f"question {number}".encode()])
            if socket.poll(1000):
                break
            if how == "new":
                socket.close(0)
                socket = new_socket()
        reply_number, text = socket.recv_multipart()
        assert reply_number == str(number).encode(), (number, reply_number)
        print_line(text.decode())


def join(endpoint, prefix, count):
    """A SUB that subscribes to `prefix`, then to a private welcome topic, and prints `count` messages."""
    own = f"join/{os.getpid()}"
    # Connect first, because subscriptions made before `connect` are sent in alphabetical order.
    socket = connected(zmq.SUB, endpoint)
    socket.subscribe(prefix)
    socket.subscribe(own)
    left = int(count)
    while left:
        text = socket.recv_string()
        if text == own:
            print_line("welcome")
            socket.unsubscribe(own)
        elif not text.startswith("join/"):
            print_line(text)
            left -= 1


def welcome(early, *texts):
    """An XPUB that publishes `early` before it welcomes its subscriber, and `texts` afterward."""
    socket = bound(zmq.XPUB)
    topic = socket.recv()[1:]
    print_line("begun " + topic.decode())
    socket.send_string(early)
    own = socket.recv()
    assert own.startswith(b"\1join/"), own
    for text in [own[1:].decode(), *texts]:
        socket.send_string(text)
    ends = sorted(socket.recv() for _ in range(2))
    assert ends == [b"\0" + own[1:], b"\0" + topic], ends
    print_line("ended")


class Participant:
    """A middleware participant's connection to the discovery service, with one request in flight."""

    def __init__(self, kind, discovery, name, dissemination):
        self.socket = connected(getattr(zmq, kind), "tcp://" + discovery)
        self.name = name
        self.dissemination = dissemination
        self.number = 0

    def register(self, role, topics, listener=None):
        endpoint = None
        if listener:
            url = listener.getsockopt_string(zmq.LAST_ENDPOINT).strip("\0")
            address, port = url.removeprefix("tcp://").split(":")
            endpoint = {"address": address, "port": int(port)}
        registrant = {"role": role, "name": self.name, "endpoint": endpoint, "topics": topics}
        registrant |= {"dissemination": self.dissemination, "session": os.getpid()}
        assert self.ask({"register": registrant}) == "registered"

    def send(self, request):
        self.number += 1
        self.socket.send_string(json.dumps({"number": self.number, "request": request}))

    def receive(self):
        answer = json.loads(self.socket.recv())
        assert answer["number"] == self.number, answer
        return answer["response"]

    def ask(self, request):
        self.send(request)
        return self.receive()


def publication(topic, publisher, content):
    return [topic.encode(), json.dumps({"publisher": publisher, "content": content}).encode()]


def read(frames):
    """Parses a publication into (topic, publisher), the content's variant name, and its fields or None."""
    topic, body = frames
    body = json.loads(body)
    content = body["content"]
    what, fields = (content, None) if isinstance(content, str) else next(iter(content.items()))
    return (topic.decode(), body["publisher"]), what, fields


def bound_verbose():
    """Binds an XPUB that also receives duplicate subscriptions.

    Setting the option after binding is safe, because no peer knows the endpoint before it is registered.
    """
    socket = bound(zmq.XPUB)
    socket.setsockopt(zmq.XPUB_VERBOSE, 1)
    return socket


def topics_of(providers):
    return {(topic, provider["publisher"]) for provider in providers for topic in provider["topics"]}


def subscribe_at(socket, providers):
    """Connects to the providers and subscribes to their topics. Providers may share an endpoint."""
    for address, port in {
        (provider["endpoint"]["address"], provider["endpoint"]["port"]) for provider in providers
    }:
        socket.connect(f"tcp://{address}:{port}")
    for topic in {topic for topic, _ in topics_of(providers)}:
        socket.subscribe(topic)


def publisher(discovery, name, dissemination, topics, order, total):
    """Publishes samples numbered as in `order`, then an end marker with `total` unless that is `none`."""
    topics = topics.split(",")
    socket = bound_verbose()
    member = Participant("REQ", discovery, name, dissemination)
    member.register("publisher", topics, socket)
    member.send("is_ready")
    poller = zmq.Poller()
    poller.register(member.socket, zmq.POLLIN)
    poller.register(socket, zmq.POLLIN)
    while member.socket not in (ready := dict(poller.poll(TIMEOUT_MS))):
        assert ready, "timed out waiting for a message"
        subscription = socket.recv()
        topic = subscription[1:].decode()
        if subscription[0] == 1 and topic in topics:
            socket.send_multipart(publication(topic, name, "welcome"))
    assert member.receive() == "ready"
    for number in map(int, order.split(",")):
        for topic in topics:
            value = f"{topic} no. {number}"
            sample = {"number": number, "value": value, "sent_us": time.time_ns() // 1000}
            socket.send_multipart(publication(topic, name, {"sample": sample}))
            print_line(f"{topic} {number} of {name}: {value}")
    if total == "none":
        sys.stdin.read()
    for topic in topics:
        socket.send_multipart(publication(topic, name, {"end": {"samples": int(total)}}))
    assert member.ask("done") == "completed"


def subscriber(discovery, name, dissemination, topics):
    """Subscribes to `topics`, and prints the publishers' endpoints and every sample."""
    topics = topics.split(",")
    member = Participant("DEALER", discovery, name, dissemination)
    member.register("subscriber", topics)
    assert member.ask("is_ready") == "ready"
    providers = member.ask({"lookup_by_topic": topics})["found"]
    for provider in providers:
        print_line("{publisher} at {endpoint[address]}:{endpoint[port]}".format(**provider))
    socket = context.socket(zmq.SUB)
    subscribe_at(socket, providers)
    received = {}
    while set(received) != topics_of(providers):
        key, what, _ = read(socket.recv_multipart())
        assert what == "welcome", (key, what)
        received[key] = 0
    assert member.ask("subscribed") == "noted"
    unfinished = set(received)
    while unfinished:
        key, what, fields = read(socket.recv_multipart())
        if what == "sample":
            assert fields["number"] == received[key], (key, fields, received)
            age = time.time_ns() // 1000 - fields["sent_us"]
            assert 0 <= age < 60_000_000, age
            received[key] += 1
            print_line("{} {number} of {}: {value}".format(*key, **fields))
        elif what == "end":
            assert fields["samples"] == received[key], (key, fields, received)
            unfinished.remove(key)
    assert member.ask("done") == "completed"


def broker(discovery, name):
    """A broker that subscribes to all publishers and forwards their messages."""
    upstream, downstream = context.socket(zmq.SUB), bound_verbose()
    member = Participant("DEALER", discovery, name, "Broker")
    member.register("broker", [], downstream)
    welcomed, ended = set(), set()
    poller = zmq.Poller()
    for socket in (upstream, downstream, member.socket):
        poller.register(socket, zmq.POLLIN)

    def forward_until(is_done):
        while not is_done():
            ready = dict(poller.poll(TIMEOUT_MS))
            assert ready, "timed out waiting for a message"
            if downstream in ready:
                subscription = downstream.recv()
                for topic, publisher_name in welcomed:
                    if subscription == b"\1" + topic.encode():
                        downstream.send_multipart(publication(topic, publisher_name, "welcome"))
            if upstream in ready:
                frames = upstream.recv_multipart()
                key, what, _ = read(frames)
                {"welcome": welcomed, "end": ended}.get(what, set()).add(key)
                downstream.send_multipart(frames)

    def ask(request):
        member.send(request)
        forward_until(lambda: member.socket.poll(0))
        return member.receive()

    assert ask("is_ready") == "ready"
    providers = ask("lookup_all")["found"]
    subscribe_at(upstream, providers)
    forward_until(lambda: welcomed == topics_of(providers))
    assert ask("subscribed") == "noted"
    forward_until(lambda: ended == topics_of(providers))
    assert ask("done") == "completed"


def discovery(publishers, subscribers, dissemination, *noise):
    """The discovery service, which holds all participants at a start barrier and an end barrier.

    With `noise`, it sends a malformed and a stale reply before each real one.
    """
    participant_count = int(publishers) + int(subscribers) + int(dissemination == "Broker")
    socket = bound(zmq.ROUTER)
    members, subscribed, done, waiting = {}, set(), set(), []

    def find(identity, topics):
        brokers = [member for member in members.values() if member["role"] == "broker"]
        for member in members.values():
            found = [topic for topic in member["topics"] if topics is None or topic in topics]
            if member["role"] == "publisher" and found:
                source = brokers[0] if brokers and members[identity]["role"] == "subscriber" else member
                yield {"publisher": member["name"], "endpoint": source["endpoint"], "topics": found}

    def answer(envelope, number, response):
        if noise:
            socket.send_multipart([*envelope, b"nonsense"])
            socket.send_multipart(
                [*envelope, json.dumps({"number": number - 1, "response": "completed"}).encode()]
            )
        socket.send_multipart([*envelope, json.dumps({"number": number, "response": response}).encode()])

    def barrier_is_open(identity, request_kind):
        if request_kind == "done":
            return len(done) == participant_count
        is_publisher = members[identity]["role"] == "publisher"
        silent = [
            other for other in members if members[other]["role"] != "publisher" and other not in subscribed
        ]
        return len(members) == participant_count and not (is_publisher and silent)

    while len(done) < participant_count or waiting:
        *envelope, text = socket.recv_multipart()
        asked = json.loads(text)
        number, request, identity = asked["number"], asked["request"], envelope[0]
        what, topics = (request, None) if isinstance(request, str) else next(iter(request.items()))
        if what == "register":
            members[identity] = topics
            print_line("{role} {name}: {0}".format(", ".join(topics["topics"]), **topics))
            answer(envelope, number, "registered")
        elif what in ("lookup_all", "lookup_by_topic"):
            answer(envelope, number, {"found": list(find(identity, topics))})
        elif what == "subscribed":
            subscribed.add(identity)
            answer(envelope, number, "noted")
        else:
            assert what in ("is_ready", "done"), what
            if what == "done":
                done.add(identity)
            waiting.append((envelope, number, what))
        for wait in [wait for wait in waiting if barrier_is_open(wait[0][0], wait[2])]:
            waiting.remove(wait)
            answer(wait[0], wait[1], {"is_ready": "ready", "done": "completed"}[wait[2]])


globals()[sys.argv[1]](*sys.argv[2:])
