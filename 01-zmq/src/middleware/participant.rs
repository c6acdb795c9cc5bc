//! The middleware of a publisher, a subscriber or the broker. It executes its application's orders, and
//! reports the results by upcalls.
//!
//! It does no I/O: it takes events and returns effects. [`super::node`] executes the effects in `simnet`'s
//! worlds, and [`super::shell`] executes them on ZeroMQ sockets.

use super::application::{Application, Order, Publisher, State, Subscriber};
use super::config::Dissemination;
use super::incoming::Incoming;
use super::message::{
    Answered, Content, Endpoint, Publication, Registrant, Request, Response, Role, UNASKED,
};
use super::outgoing::Outgoing;
use super::stub::Stub;
use super::topic::Topic;
use super::turn::{Effect, Event, Output, Timer, Turn};
use std::time::Duration;

/// How many retransmission intervals a subscriber waits for missing samples after the publisher's end marker
/// has arrived. Samples that arrive later count as lost.
pub const PATIENCE: u32 = 4;

/// The application logic of a participant: that of a publisher, or that of a subscriber or the broker.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum AnyApplication {
    /// The application of a publisher.
    Publisher(Publisher),
    /// The application of a subscriber or the broker.
    Subscriber(Subscriber),
}

impl AnyApplication {
    fn get(&mut self) -> &mut dyn Application {
        match self {
            AnyApplication::Publisher(application) => application,
            AnyApplication::Subscriber(application) => application,
        }
    }

    fn as_ref(&self) -> &dyn Application {
        match self {
            AnyApplication::Publisher(application) => application,
            AnyApplication::Subscriber(application) => application,
        }
    }
}

/// The data that identifies a participant when it registers.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Identity {
    /// The participant's unique name.
    pub name: String,
    /// The address that subscribers connect to. `None` for a subscriber.
    pub endpoint: Option<Endpoint>,
    /// The dissemination strategy (direct or through a broker) in the participant's `config.ini`.
    pub dissemination: Dissemination,
    /// An ID that differs for each run of the program.
    pub session: u64,
}

/// A participant's middleware, together with its application.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Participant {
    identity: Identity,
    application: AnyApplication,
    stub: Stub,
    incoming: Incoming,
    outgoing: Outgoing,
    /// The retransmission interval, or `None` if the network is reliable.
    resend: Option<Duration>,
    /// The application state that was last reported with [`Output::Entered`].
    reported_state: State,
    /// Whether the [`Timer::Missing`] timer, which limits the wait for missing samples, is running.
    awaiting_missing: bool,
    /// Whether the participant has stopped, because the run is complete or the discovery service refused it.
    /// It then ignores all events.
    over: bool,
}

impl Participant {
    /// Creates a participant, which does nothing until [`Event::Start`]. `resend` is the retransmission
    /// interval, or `None` for a reliable network.
    pub fn new(identity: Identity, application: AnyApplication, resend: Option<Duration>) -> Self {
        let outgoing = Outgoing::new(identity.name.clone());
        Participant {
            identity,
            application,
            stub: Stub::new(resend),
            incoming: Incoming::default(),
            outgoing,
            resend,
            reported_state: State::Initialize,
            awaiting_missing: false,
            over: false,
        }
    }

    /// Returns the phase that the participant's application has reached, such as registering or publishing.
    pub fn state(&self) -> State {
        self.application.as_ref().state()
    }

    /// Returns whether the participant is a publisher, a subscriber or the broker.
    pub fn role(&self) -> Role {
        self.application.as_ref().role()
    }

    /// Returns whether the participant has stopped, because the run is complete or the discovery service
    /// refused it.
    pub fn is_over(&self) -> bool {
        self.over
    }

    /// Handles an event, and adds the resulting effects to `turn`.
    pub fn on(&mut self, event: Event, turn: &mut Turn<'_>) {
        if self.over {
            return;
        }
        match event {
            Event::Start => self.invoke(turn),
            // An unsolicited refusal aborts the run: a participant has left, or a request was malformed.
            Event::Answered(Answered { number: UNASKED, response: refused @ Response::Refused(_) }) => {
                self.answered(refused, turn);
            }
            Event::Answered(answered) => {
                if let Some(response) = self.stub.answered(answered, turn) {
                    self.answered(response, turn);
                }
            }
            Event::Subscription(topic) => {
                self.outgoing.subscription(topic, turn);
                self.outgoing.end_again(topic, turn);
            }
            Event::Heard(publication) => self.heard(publication, turn),
            Event::Alarm(Timer::Ask) => self.stub.ask_again(turn),
            Event::Alarm(Timer::Subscribe) => self.subscribe(turn),
            Event::Alarm(Timer::Missing) => self.give_up_missing(turn),
            Event::Alarm(Timer::End) => self.end(turn),
            Event::Alarm(Timer::Measure) => self.invoke(turn),
        }
    }

    /// Asks the application for its next command (an `Order`), and executes it.
    fn invoke(&mut self, turn: &mut Turn<'_>) {
        loop {
            let order = self.application.get().invoke(turn.random);
            self.report_state(turn);
            match order {
                Order::Again => continue,
                Order::Wait => {}
                Order::Register(topics) => self.register(topics, turn),
                Order::AskReady => self.stub.ask(Request::IsReady, turn),
                Order::Lookup(topics) if topics == Topic::ALL => self.stub.ask(Request::LookupAll, turn),
                Order::Lookup(topics) => self.stub.ask(Request::LookupByTopic(topics), turn),
                Order::Subscribe(providers) => {
                    self.incoming.expect(providers);
                    self.subscribe(turn);
                }
                Order::Publish { samples, again } => {
                    for (topic, value) in samples {
                        self.outgoing.publish(topic, value, turn);
                    }
                    turn.emit(Effect::SetTimer(Timer::Measure, again));
                }
                Order::Finish => {
                    self.end(turn);
                    self.stub.ask(Request::Done, turn);
                }
            }
            return;
        }
    }

    fn report_state(&mut self, turn: &mut Turn<'_>) {
        let state = self.state();
        if state != self.reported_state {
            self.reported_state = state;
            turn.output(Output::Entered(state));
        }
    }

    fn register(&mut self, topics: Vec<Topic>, turn: &mut Turn<'_>) {
        let role = self.role();
        if role == Role::Publisher {
            self.outgoing.announce(&topics);
        }
        turn.output(Output::Topics(topics.clone()));
        let Identity { name, endpoint, dissemination, session } = self.identity.clone();
        let registrant = Registrant { role, name, endpoint, topics, dissemination, session };
        self.stub.ask(Request::Register(registrant), turn);
    }

    /// Handles the discovery service's response to the pending request.
    ///
    /// `Completed` and `Refused` end the participant: it is marked as over, cancels its timers, and reports
    /// [`Output::Released`] or [`Output::Refused`].
    ///
    /// `Registered`, `Ready`, `Found` and `Noted` cause the upcalls `registered`, `ready`, `found` and
    /// `subscribed`, after which the application is invoked. A subscriber must then also finish if its
    /// streams are already over (see `finish_if_over`), because no further publication may arrive to trigger
    /// that check.
    fn answered(&mut self, response: Response, turn: &mut Turn<'_>) {
        let application = self.application.get();
        // solution: begin — Part F: turn a response into an upcall
        match response {
            Response::Registered => application.registered(),
            Response::Ready => application.ready(),
            Response::Found(providers) => application.found(providers),
            Response::Noted => application.subscribed(),
            Response::Completed => {
                self.over = true;
                self.cancel_timers(turn);
                turn.output(Output::Released);
                return;
            }
            Response::Refused(why) => {
                self.over = true;
                self.cancel_timers(turn);
                turn.output(Output::Refused(why));
                return;
            }
        }
        self.invoke(turn);
        // The streams may have ended before `Noted` arrived, or there may be no streams at all.
        self.finish_if_over(turn);
        // solution: end
    }

    /// Drives the `Subscribe` state. Called on entering it, when its timer fires, and when the last welcome
    /// arrives.
    ///
    /// If all subscriptions are confirmed, cancels [`Timer::Subscribe`] and sends [`Request::Subscribed`].
    /// Otherwise sends the unconfirmed subscriptions, and sets that timer if there is a retransmission
    /// interval.
    fn subscribe(&mut self, turn: &mut Turn<'_>) {
        if self.state() != State::Subscribe || self.stub.open().is_some() {
            return;
        }
        // solution: begin — Part F: subscribe until every topic is confirmed
        if self.incoming.is_welcome() {
            turn.emit(Effect::CancelTimer(Timer::Subscribe));
            self.stub.ask(Request::Subscribed, turn);
            return;
        }
        self.incoming.subscribe(turn);
        if let Some(after) = self.resend {
            turn.emit(Effect::SetTimer(Timer::Subscribe, after));
        }
        // solution: end
    }

    /// Handles a received publication: a subscription confirmation, a sample or an end marker.
    fn heard(&mut self, publication: Publication, turn: &mut Turn<'_>) {
        // The deliveries are collected separately, because the broker discards them.
        let mut deliveries = Vec::new();
        let mut inner = Turn { now_us: turn.now_us, random: turn.random, effects: &mut deliveries };
        let is_accepted = self.incoming.heard(&publication, &mut inner);
        if !is_accepted {
            let topic = publication.topic;
            let publisher = &publication.publisher;
            turn.emit(Effect::Note(format!("ignored {topic} of {publisher}: never asked for it")));
            return;
        }
        if self.role() == Role::Broker {
            // The broker only forwards samples, so it does not report them as received.
            self.outgoing.remember(&publication);
            self.outgoing.pass_on(publication.clone(), turn);
        } else {
            turn.effects.append(&mut deliveries);
        }

        if publication.content == Content::Welcome && self.incoming.is_welcome() {
            // Every subscription is now confirmed, which `subscribe` reports to the discovery service.
            self.subscribe(turn);
        }
        self.finish_if_over(turn);
    }

    /// Notifies the application (with `heard_all`) if every subscribed stream has ended, or starts the
    /// timeout for missing samples. On a reliable FIFO network there is no timeout, because a sample that is
    /// missing at the end marker will never arrive.
    fn finish_if_over(&mut self, turn: &mut Turn<'_>) {
        if self.state() != State::Disseminate || self.role() == Role::Publisher {
            return;
        }
        if self.incoming.is_over() {
            let (received, missed) = self.incoming.counts();
            turn.emit(Effect::CancelTimer(Timer::Missing));
            if self.role() == Role::Subscriber {
                turn.output(Output::Heard { received, missed });
            }
            self.application.get().heard_all();
            self.invoke(turn);
        } else if self.incoming.lacks() {
            match self.resend {
                None => {
                    self.incoming.begin_to_wait();
                    self.give_up_missing(turn);
                }
                // End markers are retransmitted, so only the first one may start the timer.
                Some(after) if !self.awaiting_missing => {
                    self.awaiting_missing = true;
                    self.incoming.begin_to_wait();
                    turn.emit(Effect::SetTimer(Timer::Missing, after * PATIENCE));
                }
                Some(_) => {}
            }
        }
    }

    /// Counts the samples that are still missing as lost, delivers those that were buffered behind them, and
    /// finishes if all streams have then ended. The broker reports no deliveries.
    fn give_up_missing(&mut self, turn: &mut Turn<'_>) {
        if self.state() != State::Disseminate {
            return;
        }
        self.awaiting_missing = false;
        let mut deliveries = Vec::new();
        let mut inner = Turn { now_us: turn.now_us, random: turn.random, effects: &mut deliveries };
        self.incoming.give_up(&mut inner);
        if self.role() == Role::Subscriber {
            turn.effects.append(&mut deliveries);
        }
        self.finish_if_over(turn);
    }

    /// Publishes a publisher's end markers, and sets the timer that retransmits them.
    fn end(&mut self, turn: &mut Turn<'_>) {
        if self.role() != Role::Publisher {
            return;
        }
        self.outgoing.end(turn);
        if let Some(after) = self.resend {
            turn.emit(Effect::SetTimer(Timer::End, after));
        }
    }

    fn cancel_timers(&self, turn: &mut Turn<'_>) {
        for timer in [Timer::Ask, Timer::Subscribe, Timer::Missing, Timer::End, Timer::Measure] {
            turn.emit(Effect::CancelTimer(timer));
        }
    }

    /// Describes what the participant is waiting for, or returns `None` if it has finished.
    pub fn waits_for(&self) -> Option<String> {
        if self.over {
            return None;
        }
        Some(match (self.stub.open(), self.state()) {
            (Some(Request::Register(_)), _) => "the discovery service to accept its registration".to_string(),
            (Some(Request::IsReady), _) => "the other participants to be ready".to_string(),
            (Some(Request::Done), _) => "the other participants to be done".to_string(),
            (Some(_), _) => "a response from the discovery service".to_string(),
            (None, State::Disseminate) if self.role() == Role::Publisher => {
                "its next measurement".to_string()
            }
            (None, _) => self.incoming.waits_for(),
        })
    }
}
