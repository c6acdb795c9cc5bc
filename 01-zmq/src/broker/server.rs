//! A server behind the broker: many requests at once, each answered when it is done. A shell.

use crate::endpoint::EndpointError;
use crate::envelope::{Envelope, Frames, NoEnvelope};
use crate::reconnect::{Arrival, Dealer};
use simnet::delay::Delay;
use simnet::random::{Purpose, Random};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// How many requests a server works on at once. It does not read more, so they stay in its connection.
const AT_ONCE: usize = 256;

/// The settings of a server.
#[derive(Debug, Clone)]
pub struct Settings {
    /// Its name, which appears in its answers.
    pub name: String,
    /// The broker's address for servers.
    pub broker: String,
    /// How long a request takes.
    pub work: Delay,
    /// The seed of these times.
    pub seed: u64,
    /// How long it waits for the broker at its start.
    pub patience: Duration,
}

/// An event at a server.
#[derive(Debug)]
pub enum Event {
    /// An answer was sent.
    Answered(String),
    /// A request was dropped.
    Refused(NoEnvelope),
    /// The broker has gone, and the answers to its requests are lost.
    Lost,
    /// The broker has come back.
    Back,
}

/// A server, connected.
pub struct Server {
    dealer: Dealer,
    settings: Settings,
}

impl Server {
    /// Connects to the broker.
    ///
    /// # Errors
    /// When the broker does not answer.
    pub async fn connect(settings: Settings) -> Result<Self, EndpointError> {
        let dealer = Dealer::connect(&settings.broker, settings.patience).await?;
        Ok(Server { dealer, settings })
    }

    /// Serves until it is dropped.
    pub async fn serve(self, mut observe: impl FnMut(Event)) {
        let Server { mut dealer, settings } = self;
        let mut random = Random::new(settings.seed, Purpose::Workload);
        let mut tasks = JoinSet::<Frames>::new();
        loop {
            tokio::select! {
                arrival = dealer.recv(), if tasks.len() < AT_ONCE => match arrival {
                    Arrival::Message(request) => match answer(&settings.name, request) {
                        Ok(reply) => {
                            let work = Duration::from_micros(settings.work.draw_us(&mut random));
                            tasks.spawn(async move {
                                sleep(work).await;
                                reply
                            });
                        }
                        Err(refused) => observe(Event::Refused(refused)),
                    },
                    Arrival::Lost => observe(Event::Lost),
                    Arrival::Back => observe(Event::Back),
                },
                Some(Ok(reply)) = tasks.join_next() => {
                    let text = reply.last().map(|text| String::from_utf8_lossy(text).into_owned());
                    if dealer.send(reply).await.is_ok() {
                        observe(Event::Answered(text.unwrap_or_default()));
                    }
                },
            }
        }
    }
}

/// The reply to a request: the same return addresses, another body.
fn answer(name: &str, request: Frames) -> Result<Frames, NoEnvelope> {
    let mut envelope = Envelope::open(request)?;
    let text = envelope.body.concat();
    envelope.body = vec![[name.as_bytes(), b"->", &text].concat()];
    Ok(envelope.seal())
}
