//! A server behind the broker. It processes requests concurrently, and answers each one as soon as it is
//! done. Provided code.

use crate::endpoint::EndpointError;
use crate::envelope::{Envelope, Frames, NoEnvelope};
use crate::reconnect::{Arrival, Dealer};
use simnet::delay::Delay;
use simnet::random::{Purpose, Random};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// The maximum number of requests in progress. Further requests stay unread in the connection.
const MAX_CONCURRENT_REQUESTS: usize = 256;

/// The configuration of a [`Server`].
#[derive(Debug, Clone)]
pub struct Settings {
    /// The server's name, which is prepended to each reply.
    pub name: String,
    /// The broker's endpoint for servers.
    pub broker: String,
    /// The distribution of the processing time of a request.
    pub work: Delay,
    /// The seed from which the processing times are sampled.
    pub seed: u64,
    /// The timeout for the first connection to the broker.
    pub patience: Duration,
}

/// An event that the server reports to its caller.
#[derive(Debug)]
pub enum Event {
    /// A reply with this text was sent.
    Answered(String),
    /// A request was dropped, because it has no envelope (return addresses and an empty delimiter frame).
    Refused(NoEnvelope),
    /// The connection to the broker was lost, along with the replies to its pending requests.
    Lost,
    /// The server has reconnected to the broker.
    Back,
}

/// A server that is connected to a broker.
pub struct Server {
    dealer: Dealer,
    settings: Settings,
}

impl Server {
    /// Connects to the broker.
    ///
    /// # Errors
    /// Fails if the broker does not respond in time.
    pub async fn connect(settings: Settings) -> Result<Self, EndpointError> {
        let dealer = Dealer::connect(&settings.broker, settings.patience).await?;
        Ok(Server { dealer, settings })
    }

    /// Answers requests until the future is dropped.
    pub async fn serve(self, mut observe: impl FnMut(Event)) {
        let Server { mut dealer, settings } = self;
        let mut random = Random::new(settings.seed, Purpose::Workload);
        let mut tasks = JoinSet::<Frames>::new();
        loop {
            tokio::select! {
                arrival = dealer.recv(), if tasks.len() < MAX_CONCURRENT_REQUESTS => match arrival {
                    Arrival::Message(request) => match answer(&settings.name, request) {
                        Ok(reply) => {
                            let work = Duration::from_micros(settings.work.sample_us(&mut random));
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

/// Builds the reply to a request: the same return addresses, and the server's name before the text.
fn answer(name: &str, request: Frames) -> Result<Frames, NoEnvelope> {
    let mut envelope = Envelope::open(request)?;
    let text = envelope.body.concat();
    envelope.body = vec![[name.as_bytes(), b"->", &text].concat()];
    Ok(envelope.seal())
}
