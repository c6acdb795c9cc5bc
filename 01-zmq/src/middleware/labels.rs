//! How diagrams show messages and outputs. Provided code.
//!
//! `request` is the number that matches a response to its request.

use super::message::{Content, Provider, Publication, Request, Response};
use super::node::Message;
use super::topic::Topic;
use super::turn::Output;

pub(super) fn message(message: &Message) -> String {
    match message {
        Message::Request(asked) => format!("{} request={}", request(&asked.request), asked.number),
        Message::Response(answered) => {
            format!("{} request={}", response(&answered.response), answered.number)
        }
        Message::Subscribe(topic) => topic.to_string(),
        Message::Publication(Publication { topic, publisher, content }) => match content {
            Content::Welcome => format!("{topic} of {publisher}"),
            Content::Sample { number, value, .. } => {
                format!("{topic} number={number} {value:?} of {publisher}")
            }
            Content::End { samples } => format!("{topic} samples={samples} of {publisher}"),
        },
    }
}

pub(super) fn output(output: &Output) -> String {
    match output {
        Output::Topics(chosen) => format!("Topics {}", topics(chosen)),
        Output::Entered(state) => format!("Entered {state:?}"),
        Output::Published { topic, number, value } => format!("Published {topic} number={number} {value:?}"),
        Output::Received { topic, publisher, number, value, .. } => {
            format!("Received {topic} number={number} {value:?} of {publisher}")
        }
        Output::Heard { received, missed } => format!("Heard received={received} missed={missed}"),
        Output::Released => "Released".to_owned(),
        Output::Refused(why) => format!("Refused {why:?}"),
    }
}

fn request(request: &Request) -> String {
    match request {
        Request::Register(registrant) => format!("{} {}", registrant.role, topics(&registrant.topics)),
        Request::LookupByTopic(wanted) => topics(wanted),
        Request::LookupAll => "all".to_owned(),
        Request::IsReady | Request::Subscribed | Request::Done => String::new(),
    }
}

fn response(response: &Response) -> String {
    match response {
        Response::Refused(why) => format!("{why:?}"),
        Response::Found(providers) if providers.is_empty() => "no publisher".to_owned(),
        Response::Found(providers) => providers.iter().map(provider).collect::<Vec<_>>().join(" "),
        Response::Registered | Response::Ready | Response::Noted | Response::Completed => String::new(),
    }
}

fn provider(provider: &Provider) -> String {
    format!("{} {}", provider.publisher, topics(&provider.topics))
}

fn topics(topics: &[Topic]) -> String {
    if topics == Topic::ALL {
        return "[all topics]".to_owned();
    }
    let names: Vec<&str> = topics.iter().map(|topic| topic.name()).collect();
    format!("[{}]", names.join(" "))
}
