//! Checks the gateway's limits and its handling of QoS, in a simulation without faults.

use pubsub::contract::{self, Offer, Ownership, Policy, Reliability};
use pubsub::message::{Message, Place, Wants};
use pubsub::service::client::{
    Bytes, ClientId, Event, Filter, Loss, MAX_HISTORY_BYTES, MAX_PAYLOAD_BYTES, MAX_STREAMS, Request, Wait,
};
use pubsub::service::{self, GATEWAY, Notice, PACE, Packet, Server};
use simnet::hub::Fifo;
use simnet::{Delay, DiskOutcome, Fault, NodeId, Plan, Sim, Time};
use std::time::Duration;

const OFFER: Offer = Offer {
    reliability: Reliability::Reliable,
    history: 100,
    deadline_ms: None,
    lease_ms: 1_500,
    ownership: Ownership::Shared,
    strength: 0,
};

/// The node that represents the clients in a cluster with one broker.
const CLIENTS: NodeId = NodeId(3);

struct Service(Sim<Server>);

impl Service {
    fn new() -> Self {
        Service(Sim::new(1, &service::cluster(1)).without_hash())
    }

    /// Sends a request, and runs until it has certainly arrived.
    fn request(&mut self, client: ClientId, request: Request) {
        self.0.inject(CLIENTS, GATEWAY, Packet::Request(client, request));
        self.0.run_for(Duration::from_millis(20));
    }

    fn offer(&mut self, client: ClientId, offer: Offer) {
        self.request(client, Request::Offer { offer, min_subscribers: 0 });
    }

    fn listen(&mut self, client: ClientId, topic: &str, request: contract::Request) {
        self.request(client, Request::Listen { request, filter: Some(Filter::Exact(Bytes::from(topic))) });
    }

    fn publish(&mut self, client: ClientId, topic: &str, payload: Vec<u8>) {
        self.request(client, Request::Publish { topic: Bytes::from(topic), payload: payload.into() });
    }

    /// Runs for two leases, and returns all events that `client` has received.
    fn events(&mut self, client: ClientId) -> Vec<Event> {
        self.0.run_for(2 * PACE.lease);
        assert_eq!(self.0.violation(), None);
        let events = self.0.mailbox(CLIENTS).iter().filter_map(|(_, packet)| match packet {
            Packet::Event(to, event) if *to == client => Some(event.clone()),
            _ => None,
        });
        events.collect()
    }

    /// Returns the first byte of each message that `client` has received, in ascending order.
    fn received(&mut self, client: ClientId) -> Vec<u8> {
        let first_bytes = self.events(client).into_iter().filter_map(|event| match event {
            Event::Message { payload, .. } => Some(payload[0]),
            _ => None,
        });
        let mut first_bytes: Vec<u8> = first_bytes.collect();
        // The simulated network may reorder the events.
        first_bytes.sort_unstable();
        first_bytes
    }
}

fn with_history(history: u32) -> contract::Request {
    contract::Request { history, ..OFFER.as_it_is() }
}

#[test]
fn history_is_bounded_in_bytes() {
    let mut service = Service::new();
    service.offer(0, OFFER);
    for number in 0..6 {
        service.publish(0, "t", vec![number; MAX_PAYLOAD_BYTES]);
    }
    service.listen(1, "t", with_history(100));
    assert_eq!(service.received(1), [3, 4, 5]);
    for server in service.0.nodes().filter_map(|node| service.0.process(node)) {
        assert!(server.stored_bytes() <= MAX_HISTORY_BYTES, "{} bytes", server.stored_bytes());
    }
}

#[test]
fn slow_reliable_subscriber_pauses_the_publisher_until_it_acknowledges() {
    let mut service = Service::new();
    service.listen(1, "t", with_history(0));
    service.offer(0, Offer { history: 2, ..OFFER });
    for number in 0..4 {
        service.publish(0, "t", vec![number]);
    }
    assert_eq!(service.received(1), [0, 1]);
    service.request(0, Request::Status);
    assert_eq!(service.events(0), [Event::Status(None), Event::Status(Some(Wait::SlowSubscriber))]);
    service.request(1, Request::Ack(2));
    assert_eq!(service.received(1), [0, 1, 2, 3]);
}

#[test]
fn slow_best_effort_subscriber_is_told_how_many_messages_it_missed() {
    let mut service = Service::new();
    service.listen(1, "t", contract::Request { reliability: Reliability::BestEffort, ..with_history(0) });
    service.offer(0, OFFER);
    for number in 0..11 {
        service.publish(0, "t", vec![number; MAX_PAYLOAD_BYTES]);
        service.0.run_for(PACE.lease);
    }
    assert_eq!(service.received(1), [0, 1, 2, 3, 4, 5, 6, 7]);
    service.request(1, Request::Ack(8));
    assert_eq!(service.events(1).last(), Some(&Event::Gap { topic: Bytes::from("t"), count: 3 }));
}

#[test]
fn best_effort_subscriber_that_joins_without_the_directory_does_not_stall_the_topic() {
    let start = Duration::from_secs(5);
    let outage = Duration::from_secs(20);
    let plan = Plan::new().during(start, outage, Fault::Crash { node: "d1".into(), disk: DiskOutcome::Keep });
    let mut service = Service(Service::new().0.with_plan(&plan));
    service.listen(1, "t", with_history(0));
    service.offer(0, OFFER);
    service.publish(0, "t", vec![1]);
    service.0.run_for(start);
    service.listen(2, "t", contract::Request { reliability: Reliability::BestEffort, ..with_history(0) });
    service.publish(0, "t", vec![2]);
    assert_eq!(service.received(1), [1, 2]);
    service.request(1, Request::Ack(2));
    let events = service.events(0);
    assert!(matches!(events[..], [_, _, Event::Settled { receivers: 1, loss: None, .. }]), "{events:?}");
    service.0.run_for(outage);
    assert_eq!(service.events(2).last(), Some(&Event::Gap { topic: Bytes::from("t"), count: 1 }));
    service.publish(0, "t", vec![3]);
    assert_eq!(service.received(2), [3]);
}

#[test]
fn both_clients_are_told_about_incompatible_qos() {
    let mut service = Service::new();
    service.listen(1, "t", with_history(101));
    service.offer(0, OFFER);
    service.publish(0, "t", vec![1]);
    let event = Event::Incompatible { topic: Bytes::from("t"), policy: Policy::History };
    assert!(service.events(0).contains(&event) && service.events(1).contains(&event));
    assert_eq!(service.received(1), [0_u8; 0]);
}

#[test]
fn weaker_exclusive_publisher_takes_over_when_the_owner_disconnects() {
    let mut service = Service::new();
    let offer = Offer { ownership: Ownership::Exclusive, history: 1, ..OFFER };
    service.listen(2, "t", contract::Request { history: 0, ..offer.as_it_is() });
    service.offer(0, Offer { strength: 9, ..offer });
    service.offer(1, offer);
    service.publish(0, "t", vec![1]);
    assert_eq!(service.received(2), [1]);
    service.request(2, Request::Ack(1));
    service.publish(1, "t", vec![2]);
    let last = service.events(1).pop();
    assert!(matches!(last, Some(Event::Settled { loss: Some(Loss::Shadowed), .. })), "{last:?}");
    service.request(0, Request::Close);
    assert_eq!(service.received(2), [1]);
    service.publish(1, "t", vec![3]);
    assert_eq!(service.received(2), [1, 3]);
}

#[test]
fn oldest_idle_stream_is_evicted_and_its_id_serves_another_topic() {
    let mut service = Service::new();
    service.offer(0, OFFER);
    service.listen(1, "0", with_history(0));
    service.listen(2, "new", with_history(0));
    service.publish(0, "0", vec![1]);
    assert_eq!(service.received(1), [1]);
    service.request(1, Request::Ack(1));
    for topic in 1..MAX_STREAMS {
        service.publish(0, &topic.to_string(), vec![0]);
    }
    service.publish(0, "new", vec![2]);
    service.publish(0, "0", vec![3]);
    service.0.run_for(2 * PACE.lease);
    assert_eq!((service.received(1), service.received(2)), (vec![1, 3], vec![2]));
    assert!(service.0.outputs().iter().any(|timed| timed.output == Notice::Evicted(Bytes::from("0"))));
}

#[test]
fn delivery_resumes_within_3_seconds_after_a_long_outage() {
    let start = Duration::from_secs(10);
    let outage = Duration::from_secs(300);
    let crash = |node: &str| Fault::Crash { node: node.into(), disk: DiskOutcome::Keep };
    let plan = Plan::new().during(start, outage, crash("b1")).during(start, outage, crash("d1"));
    let mut service = Service(Service::new().0.with_plan(&plan));
    service.listen(1, "t", with_history(0));
    service.offer(0, OFFER);
    service.publish(0, "t", vec![1]);
    service.0.run_for(start);
    service.publish(0, "t", vec![2]);
    service.0.run_for(Time::ZERO + start + outage - service.0.now());
    // This call runs for two leases, which is 3 seconds.
    assert_eq!(service.received(1), [1, 2]);
}

/// Starts a service with this many streams, each of which has a history of 3 MiB.
fn with_large_histories(streams: u32) -> Service {
    let mut service = Service::new();
    service.offer(0, OFFER);
    for stream in 0..streams {
        for _ in 0..3 {
            service.publish(0, &stream.to_string(), vec![0; MAX_PAYLOAD_BYTES]);
        }
    }
    service.0.run_for(PACE.lease);
    service
}

/// Subscribes to each of the gateway's first `streams` streams, as a broker at the position `next` would. Returns the
/// streams that have replied with payloads.
fn ask_for_histories(service: &mut Service, streams: u32, next: u64) -> Vec<u32> {
    const FIRST_STREAM: u32 = 1_000;
    let earlier = service.0.mailbox(CLIENTS).len();
    for stream in 0..streams {
        let to = NodeId(FIRST_STREAM + stream);
        // Each stream has its own session, and they are numbered from 1.
        let places = [(to, Place { session: u64::from(stream) + 1, next })].into();
        let message = Message::Subscribe { wants: Wants::All, places };
        let packet = Packet::Routed { from: CLIENTS, to, message, payloads: Default::default() };
        service.0.inject(CLIENTS, GATEWAY, packet);
        service.0.run_for(Duration::from_millis(40));
    }

    let replies = &service.0.mailbox(CLIENTS)[earlier..];
    assert_eq!(replies.len(), streams as usize, "the number of replies");
    let mut with_payloads = Vec::new();
    for (_, reply) in replies {
        let Packet::Routed { from, message: Message::History { history, .. }, payloads, .. } = reply else {
            panic!("expected a history, got {reply:?}");
        };
        assert_eq!(history.next, next + payloads.len() as u64, "a reply must not skip samples");
        if !payloads.is_empty() {
            with_payloads.push(from.0 - FIRST_STREAM);
        }
    }
    with_payloads
}

#[test]
fn large_history_is_sent_again_only_after_a_growing_pause() {
    let mut service = with_large_histories(1);
    let mut copies = Vec::new();
    for half_seconds in 0..12 {
        if !ask_for_histories(&mut service, 1, 1).is_empty() {
            copies.push(half_seconds);
        }
        service.0.run_for(Duration::from_millis(500));
    }
    assert_eq!(copies, [0, 2, 6, 10]);
}

#[test]
fn large_histories_for_one_server_take_turns() {
    let mut service = with_large_histories(5);
    assert_eq!(ask_for_histories(&mut service, 5, 1), [0, 1]);
    // The first two were lost, and their copies wait behind the others.
    service.0.run_for(Duration::from_secs(1));
    assert_eq!(ask_for_histories(&mut service, 5, 1), [2, 3]);

    let mut later = Vec::new();
    for _ in 0..3 {
        service.0.run_for(Duration::from_secs(1));
        later.extend(ask_for_histories(&mut service, 5, 1));
    }
    assert!([4, 0, 1].iter().all(|stream| later.contains(stream)), "only {later:?} were sent");
}

#[test]
fn delivery_resumes_on_many_topics_after_the_broker_has_discarded_their_histories() {
    const TOPICS: u32 = 8;
    let mut service = with_large_histories(TOPICS);
    for topic in 0..TOPICS {
        service.listen((topic + 1).into(), &topic.to_string(), with_history(0));
    }
    service.0.run_for(2 * PACE.lease);

    // The subscriptions expire, so the broker discards its logs, and then asks for all of them at once.
    let pause = service.0.begin(Fault::Pause { node: "gateway".into() });
    service.0.run_for(Duration::from_secs(12));
    service.0.end(pause);
    for topic in 0..TOPICS {
        service.publish(0, &topic.to_string(), vec![1]);
    }
    service.0.run_for(PACE.lease);
    for topic in 0..TOPICS {
        assert_eq!(service.received((topic + 1).into()), [1], "the messages of topic {topic}");
    }
}

/// Returns the bytes that the servers have sent to each other.
fn traffic(service: &Service) -> u64 {
    let pairs = service.0.tally().by_pair().into_iter();
    pairs.filter(|((from, to, _), _)| *from != CLIENTS && *to != CLIENTS).map(|(_, count)| count.bytes).sum()
}

#[test]
fn short_pause_of_any_server_repeats_no_delivered_message() {
    const BYTES: usize = 500_000;
    for node in ["gateway", "d1", "b1"] {
        let mut service = Service(Service::new().0.counting_bytes());
        service.listen(1, "t", with_history(0));
        service.offer(0, OFFER);
        service.publish(0, "t", vec![1; BYTES]);
        assert_eq!(service.received(1), [1]);
        service.request(1, Request::Ack(1));

        let before = traffic(&service);
        let pause = service.0.begin(Fault::Pause { node: node.into() });
        service.0.run_for(Duration::from_secs(8));
        service.0.end(pause);
        service.publish(0, "t", vec![2]);
        assert_eq!(service.received(1), [1, 2]);
        let sent = traffic(&service) - before;
        assert!(sent < BYTES as u64, "a pause of {node} has caused {sent} bytes of traffic");
    }
}

#[test]
fn messages_cross_a_full_link_once() {
    const BYTES: usize = 20_000;
    const MESSAGES: u8 = 50;
    const TOPICS: u64 = 4;
    let hub = Fifo::new(Delay::Uniform { min_us: 500, max_us: 500 });
    let mut service = Service(Service::new().0.with_hub(hub).counting_bytes());
    let servers = Vec::from(["gateway", "b1"].map(Into::into));
    service.0.begin(Fault::Bandwidth {
        from: servers.clone(),
        to: servers,
        bytes_per_second: 10 * BYTES as u64,
    });
    for topic in 0..TOPICS {
        service.listen(TOPICS + topic, &topic.to_string(), with_history(0));
        service.offer(topic, OFFER);
        for number in 0..MESSAGES {
            let publish = Request::Publish {
                topic: topic.to_string().into_bytes().into(),
                payload: vec![number; BYTES].into(),
            };
            service.0.inject(CLIENTS, GATEWAY, Packet::Request(topic, publish));
        }
    }

    // The link needs 20 s for all messages.
    let mut handled = 0;
    for _ in 0..500 {
        service.0.run_for(Duration::from_millis(50));
        let events = service.0.mailbox(CLIENTS)[handled..].to_vec();
        handled += events.len();
        for (_, packet) in events {
            if let Packet::Event(client, Event::Message { .. }) = packet {
                service.0.inject(CLIENTS, GATEWAY, Packet::Request(client, Request::Ack(1)));
            }
        }
    }
    for topic in 0..TOPICS {
        assert_eq!(service.received(TOPICS + topic), Vec::from_iter(0..MESSAGES));
    }
    let needed = 2 * TOPICS * u64::from(MESSAGES) * BYTES as u64;
    let sent = traffic(&service);
    assert!(sent < needed * 11 / 10, "the servers have sent {sent} bytes, where {needed} are needed");
}
