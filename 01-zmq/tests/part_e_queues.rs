//! Part E: reconnecting, lingering, and credit-based flow control.

mod harness;
mod raw;
mod readable;
mod stepped_clock;

use harness::{ANY_PORT, TIMEOUT, run_test, waiting, with_rule};
use raw::Raw;
use readable::{expect, show};
use simnet::rule::{expect_ok, expect_that};
use std::cell::Cell;
use std::time::Duration;
use stepped_clock::{expect_duration, use_stepped_clock};
use tokio::net::TcpListener;
use tokio::runtime::Builder;
use zeromq::{DealerSocket, PushSocket, RouterSocket, Socket, SocketRecv, SocketSend};
use zmq::attach::{frames, message};
use zmq::bounded::credit::Credit;
use zmq::bounded::receiver::Receiver;
use zmq::bounded::sender::{NotSent, Sender};
use zmq::endpoint::{self, EndpointError};
use zmq::envelope::Frames;
use zmq::linger::{self, Lingering};
use zmq::reconnect::Push;

const SHORT_TIMEOUT: Duration = Duration::from_millis(100);

fn frames_of(texts: &[&str]) -> Frames {
    texts.iter().map(|word| word.as_bytes().to_vec()).collect()
}

fn numbered(number: usize) -> Frames {
    vec![number.to_string().into_bytes()]
}

async fn bound<S: Socket>(endpoint: &str) -> (S, String) {
    let mut socket = S::new();
    let bound = endpoint::bind(&mut socket, endpoint).await;
    (socket, expect_ok("the server can bind its port", "an endpoint", bound.as_ref()).clone())
}

/// Accepts a connection as a raw PULL. Dropping it closes the connection, and the listener stays open.
async fn pull(listener: &TcpListener) -> Raw {
    let mut peer = Raw::accept(listener).await;
    peer.handshake("PULL").await;
    peer
}

/// After a reconnect, no message is lost or duplicated.
#[test]
fn part_e_push_reconnects_without_loss_or_duplication() {
    run_test(async {
        let (listener, endpoint) = raw::listen().await;
        let (push, mut first) = tokio::join!(Push::connect(&endpoint, TIMEOUT), pull(&listener));
        let mut push = push.unwrap();
        waiting("the test", "`Push::send` to return", push.send(&numbered(0))).await.unwrap();
        expect(
            "the connected receiver gets the message",
            Some(numbered(0)),
            waiting("the test's receiver", "the first message", first.recv()).await,
        );
        drop(first);
        // An unknown number of messages to the closed connection is lost. After the first one that arrives,
        // none may be missing.
        let sending = async {
            let mut sent = 0;
            while push.returns() == 0 {
                sent += 1;
                push.send(&numbered(sent)).await.unwrap();
                tokio::task::yield_now().await;
            }
            for _ in 0..1000 {
                sent += 1;
                push.send(&numbered(sent)).await.unwrap();
            }
            push.send(&frames_of(&["end"])).await.unwrap();
            (sent, push.returns())
        };
        let receiving = async {
            let mut second = waiting("the test's receiver", "the `Push` to reconnect", pull(&listener)).await;
            let mut got = Vec::new();
            loop {
                match waiting("the test's receiver", "a message on the second connection", second.recv())
                    .await
                {
                    Some(frames) if frames != frames_of(&["end"]) => {
                        got.push(str::from_utf8(&frames[0]).unwrap().parse::<usize>().unwrap());
                    }
                    // Return the connection, so that it stays open until the test ends.
                    _ => return (got, second),
                }
            }
        };
        let sending = waiting("the test", "the `Push` to reconnect once and send 1000 messages", sending);
        let rule = "a `Push` reconnects once after a disconnection, and later messages reuse that connection";
        let ((sent, returns), (got, _second)) =
            with_rule(rule, async { tokio::join!(sending, receiving) }).await;
        expect("the number of reconnects is counted", 1, returns);
        let gapless: Vec<_> = (got.first().copied().unwrap_or(sent + 1)..=sent).collect();
        expect("no message is lost or duplicated after the reconnect", gapless, got.clone());
        expect_that(
            "all messages that were sent after the reconnect arrive",
            "at least 1001 messages",
            got.len() > 1000,
            got.len(),
        );
    });
    run_test(check_that_every_reconnect_is_counted());
}

/// The receiver closes its connection twice. Each time, the test sends until a message arrives on a new one.
async fn check_that_every_reconnect_is_counted() {
    use_stepped_clock();
    let (listener, endpoint) = raw::listen().await;
    let (push, mut receiver) = tokio::join!(Push::connect(&endpoint, TIMEOUT), pull(&listener));
    let mut push = push.unwrap();
    let body = frames_of(&["", "a", "b"]);

    for reconnects in 1..=2 {
        drop(receiver);
        let has_arrived = Cell::new(false);
        let sending = async {
            while !has_arrived.get() {
                let sent = push.send(&body).await;
                expect_ok("a send reconnects after every disconnection", "Ok", sent);
                tokio::task::yield_now().await;
            }
        };
        let receiving = async {
            let mut receiver = pull(&listener).await;
            expect("a message keeps all of its frames", Some(body.clone()), receiver.recv().await);
            has_arrived.set(true);
            receiver
        };
        let receiving = waiting("the test's receiver", "the `Push` to reconnect and send", receiving);
        receiver = tokio::join!(sending, receiving).1;

        expect("each reconnect increments `returns`", reconnects, push.returns());
    }
}

/// A send times out if the receiver does not return.
#[test]
fn part_e_push_times_out_if_the_receiver_does_not_return() {
    run_test(async {
        let (listener, endpoint) = raw::listen().await;
        let (push, receiver) = tokio::join!(Push::connect(&endpoint, TIMEOUT), pull(&listener));
        let mut push = push.unwrap();
        push.patience = SHORT_TIMEOUT;
        drop((listener, receiver));
        let sending = async {
            loop {
                match push.send(&numbered(1)).await {
                    Ok(()) => tokio::task::yield_now().await,
                    Err(error) => break error,
                }
            }
        };
        let failed = waiting("the test", "`Push::send` to fail after its timeout of 100ms", sending).await;
        let holds = matches!(failed, EndpointError::Unreachable(..));
        expect_that("a send times out if the receiver does not return", "Unreachable", holds, failed);

        use_stepped_clock();
        let body = numbered(2);
        let sending = waiting("the test", "a second `Push::send` to fail", push.send(&body));
        let rule = "each send tries to reconnect for `patience`";
        let sent = expect_duration(rule, SHORT_TIMEOUT, sending).await;
        expect_that(rule, "Unreachable", matches!(sent, Err(EndpointError::Unreachable(..))), sent);
        expect("a failed attempt to reconnect does not increment `returns`", 0, push.returns());
    });
}

/// The number of messages to send. At `LARGE` bytes each they make 64 MB, more than all buffers between two
/// sockets can hold.
const MESSAGES: usize = 1000;
const LARGE: usize = 64 * 1024;

/// Returns a PUSH that has queued all of the messages, and its peer, which has read none.
async fn all_sent() -> (PushSocket, Raw) {
    let (listener, endpoint) = raw::listen().await;
    let mut push = PushSocket::new();
    let (connected, peer) = tokio::join!(push.connect(&endpoint), pull(&listener));
    connected.unwrap();
    for _ in 0..MESSAGES {
        push.send(vec![7; LARGE].into()).await.unwrap();
    }
    (push, peer)
}

/// Demonstrates the problem: queued messages are lost when the program exits.
#[test]
fn part_e_queued_messages_are_lost_on_exit_without_linger() {
    let program = Builder::new_current_thread().enable_all().build().unwrap();
    let (push, peer) = program.block_on(all_sent());
    drop(push);
    let peer = peer.0.into_std().unwrap();
    drop(program);
    run_test(async {
        let mut peer = Raw(tokio::net::TcpStream::from_std(peer).unwrap());
        let got = peer.recv_many(MESSAGES).await.len();
        let rule = format!("{MESSAGES} sends succeeded, but queued messages are lost at exit");
        expect_that(rule, "fewer than 1000 messages", got < MESSAGES, got);
    });
}

/// 64 MB of queued messages all arrive if the socket lingers.
#[test]
fn part_e_linger_delivers_all_queued_messages() {
    run_test(async {
        let (push, mut peer) = all_sent().await;
        let (closed, got) = tokio::join!(linger::close(push, TIMEOUT), peer.recv_many(MESSAGES));
        expect("lingering succeeds once everything is written", Ok(()), closed);
        expect("every queued message arrives", MESSAGES, got.len());
        let truncated = got.iter().map(Vec::len).find(|bytes| *bytes != LARGE);
        expect("no message has a wrong length", None, truncated);
        expect("the connection closes afterwards", None, peer.recv().await);
    });
}

/// Lingering times out if the peer does not read, and returns immediately if the queue is empty.
#[test]
fn part_e_linger_times_out_if_the_peer_does_not_read() {
    run_test(async {
        let (push, _peer) = all_sent().await;
        let rule = "lingering times out if the peer does not read";
        expect(rule, Err(Lingering(SHORT_TIMEOUT)), linger::close(push, SHORT_TIMEOUT).await);
        let (dealer, _) = bound::<DealerSocket>(ANY_PORT).await;
        expect(
            "lingering with an empty queue returns immediately",
            Ok(()),
            linger::close(dealer, TIMEOUT).await,
        );
    });
}

/// A sender spends no more credit than it was granted, and a consumed message is no longer in flight.
#[test]
fn part_e_sender_spends_no_more_credit_than_it_was_granted() {
    let mut credit = Credit::default();
    let state =
        |credit: &Credit| format!("credit left: {}, in flight: {}", credit.left(), credit.on_the_way());
    expect("nothing is in flight before the first grant", "credit left: 0, in flight: 0", &state(&credit));
    expect_that(
        "nothing may be sent before the first grant",
        "`spend` returns false",
        !credit.spend(),
        credit,
    );
    credit.grant(2);
    expect("the first grant is the window", "credit left: 2, in flight: 0", &state(&credit));
    expect(
        "a grant of 2 allows exactly 2 of 3 calls of `spend`",
        [true, true, false],
        std::array::from_fn(|_| credit.spend()),
    );
    expect("spent credit counts as in flight", "credit left: 0, in flight: 2", &state(&credit));
    credit.grant(1);
    expect("a consumed message is no longer in flight", "credit left: 1, in flight: 1", &state(&credit));
    credit.grant(5);
    let rule = "nothing is in flight if the credit exceeds the window";
    expect(rule, "credit left: 6, in flight: 0", &state(&credit));
    expect(
        "all 6 credits can be spent in 7 calls of `spend`",
        [true, true, true, true, true, true, false],
        std::array::from_fn(|_| credit.spend()),
    );
    expect("at most the window is in flight", "credit left: 0, in flight: 2", &state(&credit));
}

/// Demonstrates the problem: a DEALER accepts messages long before its peer has read any.
#[test]
fn part_e_sends_succeed_even_if_the_peer_reads_nothing() {
    run_test(async {
        let (listener, endpoint) = raw::listen().await;
        let mut dealer = DealerSocket::new();
        let accepting = async {
            let mut peer = Raw::accept(&listener).await;
            peer.handshake("ROUTER").await;
            peer
        };
        let (connected, _peer) = tokio::join!(dealer.connect(&endpoint), accepting);
        connected.unwrap();
        for _ in 0..50_000 {
            let sent =
                waiting("the test", "a DEALER to queue a message", dealer.send(vec![0; 1024].into())).await;
            expect_ok("every send succeeds while 50 MB pile up in memory", "Ok", sent);
        }
    });
}

/// Without credit, a sender waits or gets an error, and nothing is dropped.
///
/// The test acts as the receiver, so it decides exactly how much credit is granted.
#[test]
fn part_e_sender_without_credit_waits_or_gets_an_error() {
    run_test(async {
        let (mut receiver, endpoint) = bound::<RouterSocket>(ANY_PORT).await;
        let mut sender = Sender::connect(&endpoint, TIMEOUT).await.unwrap();
        sender.patience = SHORT_TIMEOUT;
        let hello = waiting("the test's receiver", "the sender's request for credit", receiver.recv()).await;
        let hello = frames(hello.unwrap());
        expect("a new sender requests credit with an empty body", frames_of(&[""]), hello[1..].to_vec());
        let identity = hello[0].clone();
        let none = NotSent::NoCredit { on_the_way: 0 };
        expect(
            "`try_send` fails without credit",
            Err(none.clone()),
            waiting("the test", "`try_send` to fail", sender.try_send(&frames_of(&["a"]))).await,
        );
        expect(
            "`send` times out without credit",
            Err(none),
            waiting("the test", "`send` to fail after its timeout of 100ms", sender.send(&frames_of(&["a"])))
                .await,
        );
        sender.patience = TIMEOUT;
        let grant = |count: &str| message(vec![identity.clone(), Vec::new(), count.as_bytes().to_vec()]);
        receiver.send(grant("3")).await.unwrap();
        for number in 0..3 {
            let sent = waiting(
                "the sender",
                "the credit of 3 that the test granted",
                sender.send(&numbered(number)),
            )
            .await;
            expect("`send` waits until the credit arrives, and then succeeds", Ok(()), sent);
        }
        let spent = NotSent::NoCredit { on_the_way: 3 };
        sender.patience = SHORT_TIMEOUT;
        expect(
            "`send` times out after the credit is spent",
            Err(spent),
            waiting("the test", "`send` to fail after its timeout of 100ms", sender.send(&numbered(3))).await,
        );
        sender.patience = TIMEOUT;
        receiver.send(message(vec![identity.clone(), b"nonsense".to_vec()])).await.unwrap();
        receiver.send(grant("nonsense")).await.unwrap();
        receiver.send(grant("1")).await.unwrap();
        expect(
            "`send` waits for the next grant, and ignores malformed ones",
            Ok(()),
            waiting("the sender", "the credit of 1 that the test granted", sender.send(&numbered(3))).await,
        );
        for number in 0..4 {
            let awaited = format!("the sender's message {} of 4", number + 1);
            let got = frames(waiting("the test's receiver", &awaited, receiver.recv()).await.unwrap());
            expect("every accepted message arrives, in order", numbered(number), got[2..].to_vec());
        }
        receiver.close().await;
        let sending = async {
            loop {
                match sender.try_send(&numbered(4)).await {
                    Err(NotSent::NoCredit { .. }) => tokio::task::yield_now().await,
                    other => break other,
                }
            }
        };
        let gone = waiting("the test", "`try_send` to return `Gone`", sending).await;
        let rule = "a disconnected receiver is distinguished from a slow one";
        expect(rule, Err(NotSent::Gone { on_the_way: 3 }), gone);
    });
    run_test(check_that_empty_grants_do_not_extend_the_wait());
    run_test(check_that_a_disconnection_ends_the_wait());
}

/// The receiver disconnects without granting any credit.
async fn check_that_a_disconnection_ends_the_wait() {
    let (mut receiver, endpoint) = bound::<RouterSocket>(ANY_PORT).await;
    let mut sender = Sender::connect(&endpoint, TIMEOUT).await.unwrap();
    waiting("the test's receiver", "the sender's request for credit", receiver.recv()).await.unwrap();

    let body = numbered(0);
    let sending = waiting("the test", "`send` to return `Gone`", sender.send(&body));
    let rule = "`send` returns `Gone` if the receiver disconnects while it waits for credit";
    let (sent, _) = with_rule(rule, async { tokio::join!(sending, receiver.close()) }).await;

    expect(rule, Err(NotSent::Gone { on_the_way: 0 }), sent);

    sender.patience = SHORT_TIMEOUT;
    let sent = waiting("the test", "a second `send` to return `Gone`", sender.send(&body)).await;
    expect("every later `send` returns `Gone` too", Err(NotSent::Gone { on_the_way: 0 }), sent);
}

/// The receiver keeps granting 0 credits for twice the timeout.
async fn check_that_empty_grants_do_not_extend_the_wait() {
    let (mut receiver, endpoint) = bound::<RouterSocket>(ANY_PORT).await;
    let mut sender = Sender::connect(&endpoint, TIMEOUT).await.unwrap();
    let hello = waiting("the test's receiver", "the sender's request for credit", receiver.recv()).await;
    let grant = [frames(hello.unwrap()), frames_of(&["0"])].concat();
    let timeout = Duration::from_millis(100);
    sender.patience = timeout;
    use_stepped_clock();

    let granting = async {
        let mut ticks = tokio::time::interval(timeout / 50);
        for _ in 0..100 {
            ticks.tick().await;
            receiver.send(message(grant.clone())).await.unwrap();
        }
        std::future::pending().await
    };
    let body = numbered(0);
    let sending = async {
        tokio::select! {
            sent = sender.send(&body) => sent,
            never = granting => never,
        }
    };
    let sending = expect_duration("grants of 0 neither end nor extend the wait", timeout, sending);
    let sent =
        waiting("the test", "`send` to reach its one deadline, which grants of 0 do not extend", sending)
            .await;
    expect("grants of 0 give no credit", Err(NotSent::NoCredit { on_the_way: 0 }), sent);
}

/// For windows of 1 to 1000, all messages arrive in order, and the number in flight never exceeds the window.
#[test]
fn part_e_flow_control_delivers_in_order_for_any_window_size() {
    // A wrong grant would make the transfers below wait forever, so the grants are checked first.
    run_test(check_that_each_sender_gets_its_own_credit());
    run_test(check_that_credit_is_returned_before_the_wait());
    run_test(check_that_each_message_earns_one_credit());

    run_test(async {
        for window in [1, 2, 7, 1000] {
            let mut receiver = Receiver::bind(ANY_PORT, window).await.unwrap();
            let mut sender = Sender::connect(&receiver.endpoint, TIMEOUT).await.unwrap();
            let mut sending = tokio::spawn(async move {
                for number in 0..500 {
                    let awaited = format!("credit for message {} of 500 (window {window})", number + 1);
                    let sent = waiting("the sender", &awaited, sender.send(&numbered(number))).await;
                    expect("`send` waits while the receiver consumes messages", Ok(()), sent);
                    let rule =
                        format!("the number of messages in flight never exceeds the window of {window}");
                    expect_that(
                        rule,
                        "at most the window",
                        sender.on_the_way() <= window,
                        sender.on_the_way(),
                    );
                }
                waiting("the sender", "the receiver to return all credit", sender.finish()).await
            });
            let mut got = Vec::new();
            let finished = loop {
                tokio::select! {
                    finished = &mut sending => break finished,
                    received = waiting("the receiver", "a message", receiver.recv()) => got.push(received.unwrap()),
                }
            };
            let finished = finished.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()));
            expect("the receiver eventually returns the credit for every message", Ok(()), finished);
            let rule = format!("`finish` returns only after every message is consumed (window {window})");
            expect(rule, "500 messages received", &format!("{} messages received", got.len()));
            expect("every message arrives once, in order", (0..500).map(numbered).collect::<Vec<_>>(), got);
        }
    });
}

/// Two bare DEALERs act as senders, so that the test sees each grant.
async fn check_that_each_sender_gets_its_own_credit() {
    use_stepped_clock();
    let mut receiver = Receiver::bind(ANY_PORT, 3).await.unwrap();
    let mut senders = Vec::new();
    for name in ["first", "second"] {
        let mut sender = DealerSocket::new();
        endpoint::connect(&mut sender, &receiver.endpoint, TIMEOUT).await.unwrap();
        for texts in [&[""][..], &["no envelope"], &["", name]] {
            sender.send(message(frames_of(texts))).await.unwrap();
        }

        let body = waiting("the receiver", "a message", receiver.recv()).await;
        let rule = "`recv` returns neither a request for credit nor a message without an envelope";
        expect(rule, frames_of(&[name]), body.unwrap());
        let rule = "a new sender is granted the whole window";
        let grant = with_rule(rule, waiting("the test's sender", "its first grant", sender.recv())).await;
        expect(rule, frames_of(&["", "3"]), frames(grant.unwrap()));

        let early = tokio::time::timeout(SHORT_TIMEOUT, sender.recv()).await;
        let rule = "a message's credit is returned by the next call of `recv`, and not when it arrives";
        expect(rule, None, early.ok().map(|grant| frames(grant.unwrap())));
        senders.push(sender);
    }

    let rule = "a consumed message returns 1 credit to its own sender";
    let receiving = waiting("the test's first sender", "the credit for its message", senders[0].recv());
    expect(rule, frames_of(&["", "1"]), frames(with_rule(rule, receiving).await.unwrap()));
}

/// A sender has spent its only credit, so no further message arrives until the receiver returns that credit.
async fn check_that_credit_is_returned_before_the_wait() {
    let mut receiver = Receiver::bind(ANY_PORT, 1).await.unwrap();
    let mut sender = DealerSocket::new();
    endpoint::connect(&mut sender, &receiver.endpoint, TIMEOUT).await.unwrap();
    for texts in [&[""][..], &["", "first"]] {
        sender.send(message(frames_of(texts))).await.unwrap();
    }
    waiting("the receiver", "a message", receiver.recv()).await.unwrap();
    waiting("the test's sender", "its first grant", sender.recv()).await.unwrap();

    let sending = async {
        waiting("the test's sender", "the credit for its message", sender.recv()).await.unwrap();
        sender.send(message(frames_of(&["", "second"]))).await.unwrap();
    };
    let rule = "`recv` returns the previous message's credit before it waits for the next message";
    let (body, ()) = with_rule(rule, async { tokio::join!(receiver.recv(), sending) }).await;

    expect("`recv` returns the body of the next message", frames_of(&["second"]), body.unwrap());
}

/// The bodies have empty frames. After each message, a call of `recv` returns its credit and is then dropped.
async fn check_that_each_message_earns_one_credit() {
    let mut receiver = Receiver::bind(ANY_PORT, 4).await.unwrap();
    let mut sender = DealerSocket::new();
    endpoint::connect(&mut sender, &receiver.endpoint, TIMEOUT).await.unwrap();
    let request_for_credit = frames_of(&[""]);
    sender.send(message(request_for_credit)).await.unwrap();
    expect(
        "a new sender is granted the whole window",
        frames_of(&["", "4"]),
        next_grant(&mut receiver, &mut sender).await,
    );

    use_stepped_clock();
    for body in [frames_of(&[""]), frames_of(&["", "a", ""])] {
        sender.send(message([frames_of(&[""]), body.clone()].concat())).await.unwrap();
        let rule = "each message earns 1 credit, even if its frames are empty or a call of `recv` is dropped";
        let receiving = async {
            tokio::select! {
                received = receiver.recv() => Ok(received.unwrap()),
                grant = sender.recv() => Err(format!("an extra grant: {}", show(&frames(grant.unwrap())))),
            }
        };
        expect(rule, Ok(body), waiting("the receiver", "a message", receiving).await);
        let extra = tokio::time::timeout(SHORT_TIMEOUT / 2, sender.recv()).await;
        expect(format!("{rule} (extra grant)"), None, extra.ok().map(|grant| frames(grant.unwrap())));

        expect(rule, frames_of(&["", "1"]), next_grant(&mut receiver, &mut sender).await);
    }
}

/// Calls `recv` on `receiver` until `sender` gets a grant, and then drops that call.
async fn next_grant(receiver: &mut Receiver, sender: &mut DealerSocket) -> Frames {
    tokio::select! {
        received = receiver.recv() => panic!(
            "rule broken: `recv` returns only messages, each once\n  expected: it keeps waiting\n  got: {}",
            show(&received)
        ),
        grant = waiting("the test's sender", "a grant", sender.recv()) => frames(grant.unwrap()),
    }
}
