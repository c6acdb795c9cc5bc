//! How diagrams show messages and outputs. Provided code.
//!
//! A label omits a publisher's session while it is the first, and the epoch unless a broker has forwarded the sample.

use crate::chord::message as chord;
use crate::directory::{self, Answer, Entry, Record, central};
use crate::message::{Epoch, History, Message, Wants};
use crate::node::Output;
use simnet::diagram::compact;
use simnet::{Message as _, Names, NodeId};

pub(crate) fn message(message: &Message, names: &Names) -> Option<String> {
    Some(match message {
        Message::Directory(message) => directory_message(message, names)?,
        Message::Multicast(packet) => packet.label(names)?,
        Message::Subscribe { places, wants } => {
            let mut label = show_topic(wants).to_owned();
            for (publisher, place) in places {
                label += &format!(" next={} {}", place.next, origin(*publisher, place.session, names));
            }
            label
        }
        Message::Refused { publisher, subscriber, policy } => {
            format!("{policy:?} of {} for {}", names.of(*publisher), names.of(*subscriber))
        }
        Message::History { history, by } => {
            let History { publisher, next, first, samples, session, topic, .. } = history;
            let numbers: Vec<u64> = samples.iter().map(|sample| sample.number).collect();
            let welcome = if history.welcome { " welcome" } else { "" };
            let origin = origin(*publisher, *session, names);
            format!(
                "{topic} {} first={first} next={next} {origin}{welcome}{}",
                compact(&numbers),
                show_epoch(*by)
            )
        }
        Message::Sample { publisher, sample, session, topic, by } => {
            let origin = origin(*publisher, *session, names);
            format!("{topic} number={} value={} {origin}{}", sample.number, sample.value, show_epoch(*by))
        }
        Message::Replica { by, subscriber, wants, active } => {
            format!("{} for {} active={active}{}", show_topic(wants), names.of(*subscriber), show_epoch(*by))
        }
    })
}

pub(crate) fn output(output: &Output, names: &Names) -> Option<String> {
    Some(match *output {
        Output::Published { session, number } => {
            format!("Published number={number}{}", show_session(session))
        }
        Output::Joined { publisher, number, session } => {
            format!("Joined number={number} {}", origin(publisher, session, names))
        }
        Output::Heard { publisher, number, by, session } => {
            format!("Heard number={number} {}{}", origin(publisher, session, names), show_epoch(by))
        }
        Output::Shadowed { publisher, number, count, session } => {
            format!("Shadowed number={number} count={count} {}", origin(publisher, session, names))
        }
        Output::Missed { publisher, number, count, session } => {
            format!("Missed number={number} count={count} {}", origin(publisher, session, names))
        }
        Output::Refused { publisher, subscriber, policy } => {
            format!("Refused {policy:?} of {} for {}", names.of(publisher), names.of(subscriber))
        }
        Output::Began | Output::Leads { .. } | Output::Noticed(_) => return None,
    })
}

fn directory_message(message: &directory::Message, names: &Names) -> Option<String> {
    match message {
        directory::Message::Central(message) => Some(central_message(message, names)),
        directory::Message::Chord(message) => message.label(names),
        directory::Message::Kademlia(message) => message.label(names),
        directory::Message::Service(message) => message.label(names),
        directory::Message::Raft(message) => message.label(names),
    }
}

fn central_message(message: &central::Message, names: &Names) -> String {
    match message {
        central::Message::Put(Record { topic, lease_ms, entry, .. }) => match entry {
            Entry::Publisher(offer) => format!("{topic} strength={} lease={lease_ms}ms", offer.strength),
            Entry::Leader { group, load, active } => {
                format!("{topic} group={group} load={load} active={active}")
            }
        },
        central::Message::Find(topic) | central::Message::Answer(Answer::Stored(topic)) => topic.to_string(),
        central::Message::Lead { group, holding } => format!("group={group} holding={}", compact(holding)),
        central::Message::Answer(Answer::Found(topic, records)) => {
            format!("{topic} [{}]", names.list(records.iter().map(|record| &record.node)))
        }
        central::Message::Answer(Answer::Led { group, epoch, leader, left_ms }) => {
            format!("group={group} leader={} epoch={epoch} left={left_ms}ms", names.of(*leader))
        }
    }
}

pub(crate) fn chord_message(message: &chord::Message, names: &Names) -> Option<String> {
    Some(match message {
        chord::Message::Request { number, question, .. } => match question {
            chord::Question::Neighbours => format!("number={number}"),
            chord::Question::Way(key) | chord::Question::Fetch(key) => format!("key={key} number={number}"),
            chord::Question::Keep(items) => format!("records={} number={number}", items.len()),
        },
        chord::Message::Answer { number, answer, .. } => match answer {
            chord::Answer::Neighbours { predecessor, successors } => {
                let predecessor = show_contacts(predecessor.as_slice(), names);
                format!(
                    "predecessor={predecessor} successors=[{}] number={number}",
                    show_contacts(successors, names)
                )
            }
            chord::Answer::Way(route) => format!(
                "nearer=[{}] keepers=[{}] number={number}",
                show_contacts(&route.nearer, names),
                show_contacts(&route.keepers, names)
            ),
            chord::Answer::Records(items) => format!("records={} number={number}", items.len()),
            chord::Answer::Kept | chord::Answer::Outside => format!("number={number}"),
        },
        chord::Message::Notify { me } => format!("me={}", me.id),
        chord::Message::Begin(contacts) => format!("[{}]", show_contacts(contacts, names)),
        chord::Message::Get(key) => format!("key={key}"),
        chord::Message::Put(_) => return None,
    })
}

fn show_contacts(contacts: &[chord::Contact], names: &Names) -> String {
    names.list(contacts.iter().map(|contact| &contact.node))
}

fn show_topic(wants: &Wants) -> &str {
    match wants {
        Wants::Topic(topic, _) => topic,
        Wants::All => "all",
    }
}

fn origin(publisher: NodeId, session: u64, names: &Names) -> String {
    format!("of {}{}", names.of(publisher), show_session(session))
}

fn show_session(session: u64) -> String {
    if session == 1 { String::new() } else { format!(" session={session}") }
}

fn show_epoch(by: Epoch) -> String {
    if by == Epoch::PUBLISHER { String::new() } else { format!(" epoch={} group={}", by.epoch, by.group) }
}
