//! Tests of a follower's writes against a scripted leader, for the replies that a real cluster rarely gives. Provided code.

use super::*;
use crate::front::replicated::calls::Calls;
use crate::front::replicated::encoded::Encoded;
use crate::message::Refusal;
use crate::store::{Command, Op, Response, Store};
use std::assert_matches;
use tokio::task::JoinHandle;

type Service = Encoded<Store>;

/// One write, and the leader's end of its requests.
struct Script {
    write: JoinHandle<Result<Response, CallError>>,
    sent: mpsc::Receiver<Routed<Service>>,
    waiting: Arc<Waiting<Service>>,
    _health: watch::Sender<Health>,
}

impl Script {
    /// Starts the write, and opens session 1 for it.
    async fn start() -> Self {
        let view = ClusterView { term: 1, leader: Some(NodeId(1)), is_excluded: false };
        let (_health, health) = watch::channel(Health::Running(view));
        let (requests, _gateway) = Requests::open(NodeId(0), NodeId(2), Pace::default(), health);
        let (to_member, sent) = mpsc::channel(1);
        let waiting = requests.waiting.clone();
        let calls = Arc::new(Calls::new(Requests { to_member, ..requests }));
        let write = tokio::spawn(calls.execute(Command::new(Op::MakeTable)));

        let mut script = Script { write, sent, waiting, _health };
        assert_eq!(script.answer(Reply::Opened { session: 1 }).await, Ask::Open);
        script
    }

    async fn next_request(&mut self) -> (u64, Ask<Service>) {
        match self.sent.recv().await.unwrap().message {
            Message::Request { tag, ask } => (tag, ask),
            other => panic!("expected a request, got {other:?}"),
        }
    }

    /// Answers the next request, and returns it.
    async fn answer(&mut self, reply: Reply<Service>) -> Ask<Service> {
        let (tag, ask) = self.next_request().await;
        lock(&self.waiting).remove(&tag).unwrap().send(reply).unwrap();
        ask
    }

    async fn error(self) -> CallError {
        timeout(MAX_WAIT, self.write).await.expect("the write has ended").unwrap().unwrap_err()
    }
}

#[tokio::test(start_paused = true)]
async fn refusal_of_the_only_copy_is_definite() {
    let mut script = Script::start().await;

    script.answer(Reply::Refused(Refusal::Overloaded)).await;

    assert!(!script.error().await.may_have_executed());
}

#[tokio::test(start_paused = true)]
async fn refusal_or_expiry_after_a_resend_is_unknown() {
    for reply in [Reply::Refused(Refusal::Overloaded), Reply::Expired] {
        let mut script = Script::start().await;

        let (_, first_copy) = script.next_request().await;
        let second_copy = script.answer(reply).await;

        assert_eq!(first_copy, second_copy);
        assert!(script.error().await.may_have_executed());
    }
}

#[tokio::test(start_paused = true)]
async fn expiry_of_the_only_copy_opens_another_session() {
    let mut script = Script::start().await;

    script.answer(Reply::Expired).await;
    assert_eq!(script.answer(Reply::Opened { session: 2 }).await, Ask::Open);

    let (_, ask) = script.next_request().await;
    assert_matches!(&ask, Ask::Do { serial, .. } if serial.session == 2);
}
