//! A scripted user, for simulated runs: it sends numbered jobs, and takes those that come. Given whole.

use crate::message::{Call, Event, Fate, Sending};
use crate::peer::{Ctx, Timer};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// The channel that all scripts use.
pub const CHANNEL: &str = "jobs";

/// The number of the script's sender …
const SENDER: u32 = 1;
/// … and of its receiver.
const RECEIVER: u32 = 2;

/// The alarm for the next job to send …
const SEND: u32 = 1;
/// … and for the job that is done.
const TAKE: u32 = 2;

/// The work of a script.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Work {
    /// How many jobs it sends.
    pub sends: u32,
    /// The time between two of them.
    pub every: Duration,
    /// Whether it receives jobs.
    pub receives: bool,
    /// How long it works on each.
    pub takes: Duration,
    /// The bytes of a job, at least those of its name.
    pub bytes: usize,
    /// The most bytes of jobs that wait at an end: see [`Pace::buffer`](crate::peer::Pace::buffer).
    pub buffer_bytes: usize,
    /// The settings of its sender. Its receiver has as much room.
    pub sending: Sending,
    /// How many broadcasts it makes.
    pub broadcasts: u32,
}

/// The outputs of a scripted user. Each job has a name of its own: the number of the sender's life, and its own.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Output {
    /// It has sent this job.
    Sent(String),
    /// A job that it sent has a fate.
    Settled(String, Fate),
    /// It has received this job.
    Received(String),
    /// It has heard this broadcast.
    Heard(String),
}

/// A scripted user.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Script {
    work: Work,
    life: u64,
    sent: u32,
    /// The jobs without a fate, with their bytes.
    unsettled: BTreeMap<u64, usize>,
    /// Whether the next job waits for room.
    is_due: bool,
    /// The jobs in its receiver's buffer. If the node dies now, it has not received them.
    waiting: VecDeque<String>,
    /// Whether it works on one.
    is_busy: bool,
}

impl Script {
    /// A user that does this work.
    pub fn new(work: Work) -> Self {
        let (unsettled, waiting) = (BTreeMap::new(), VecDeque::new());
        Script { work, life: 0, sent: 0, unsettled, is_due: false, waiting, is_busy: false }
    }

    /// Handles an event of the node. Returns the user's calls.
    pub fn hear(&mut self, event: Event, ctx: &mut Ctx<'_>) -> Vec<Call> {
        match event {
            Event::Alive(life) => return self.begin(life, ctx),
            Event::Settled { tag, fate, .. } => {
                ctx.output(Output::Settled(self.job(tag), fate));
                self.unsettled.remove(&tag);
                if self.is_due {
                    return self.send(ctx);
                }
            }
            Event::Message { body, .. } => {
                self.waiting.push_back(body.text().unwrap_or_default().trim_end().to_string());
                if !self.is_busy {
                    return self.take(ctx);
                }
            }
            Event::Broadcast { body, .. } => {
                ctx.output(Output::Heard(body.text().unwrap_or_default().trim_end().to_string()));
            }
            Event::Open(_) | Event::Left | Event::Told | Event::Notice(_) => {}
        }
        Vec::new()
    }

    /// Handles a timeout of the user. Returns its calls.
    pub fn wake(&mut self, alarm: u32, ctx: &mut Ctx<'_>) -> Vec<Call> {
        if alarm == SEND {
            return self.send(ctx);
        }
        self.is_busy = false;
        self.take(ctx)
    }

    /// Takes the next job out of the buffer, and works on it.
    fn take(&mut self, ctx: &mut Ctx<'_>) -> Vec<Call> {
        let Some(job) = self.waiting.pop_front() else { return Vec::new() };
        self.is_busy = true;
        ctx.output(Output::Received(job));
        ctx.set_timer(Timer::User(TAKE), self.work.takes);
        vec![Call::Took { receiver: RECEIVER, count: 1 }]
    }

    fn job(&self, number: u64) -> String {
        format!("{}.{number}", self.life)
    }

    fn begin(&mut self, life: u64, ctx: &mut Ctx<'_>) -> Vec<Call> {
        self.life = life;
        if self.work.sends > 0 {
            ctx.set_timer(Timer::User(SEND), self.work.every);
        }
        let (channel, capacity) = (CHANNEL.to_string(), self.work.sending.capacity);
        let mut calls = Vec::new();
        if self.work.receives {
            calls.push(Call::OpenReceiver { receiver: RECEIVER, channel: channel.clone(), capacity });
        }
        if self.work.sends > 0 {
            calls.push(Call::OpenSender {
                sender: SENDER,
                channel: channel.clone(),
                sending: self.work.sending,
            });
        }
        calls.extend((1..=self.work.broadcasts).map(|number| {
            let body = format!("{:1$}", self.job(number.into()), self.work.bytes).as_str().into();
            Call::Broadcast { channel: channel.clone(), body }
        }));
        calls
    }

    fn send(&mut self, ctx: &mut Ctx<'_>) -> Vec<Call> {
        let (job, jobs) = (self.job(u64::from(self.sent) + 1), self.unsettled.len());
        let body = format!("{job:0$}", self.work.bytes);
        let bytes = self.unsettled.values().sum::<usize>() + body.len();
        self.is_due =
            jobs > 0 && (jobs == self.work.sending.capacity as usize || bytes > self.work.buffer_bytes);
        if self.is_due || self.sent == self.work.sends {
            return Vec::new();
        }
        self.sent += 1;
        if self.sent < self.work.sends {
            ctx.set_timer(Timer::User(SEND), self.work.every);
        }
        self.unsettled.insert(self.sent.into(), body.len());
        ctx.output(Output::Sent(job));
        vec![Call::Send { sender: SENDER, tag: self.sent.into(), body: body.as_str().into() }]
    }
}
