//! Passes the commands of a gateway's client to the links, and the responses back. On the way, requests for
//! timestamps go through [`Timestamps`], and those of the mover through the [`MoveGuard`]. Provided code.

use super::first_start::FirstStarts;
use super::lost_group::Recalls;
use super::move_guard::MoveGuard;
use super::timestamps::{Progress, Timestamps};
use crate::client::{Client, RequestId};
use crate::message::{Command, DirectoryCommand, Response};
use crate::placement::GroupId;
use crate::replicated::links::Links;
use simnet::Time;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Dispatcher {
    pub links: Links,
    pub timestamps: Timestamps,
    pub moves: MoveGuard,
    pub recalls: Recalls,
    pub first_starts: FirstStarts,
}

impl Dispatcher {
    pub fn new(links: Links) -> Self {
        Dispatcher {
            links,
            timestamps: Timestamps::default(),
            moves: MoveGuard::default(),
            recalls: Recalls::default(),
            first_starts: FirstStarts::default(),
        }
    }

    /// Handles the client's [`Event::Send`](crate::client::Event::Send).
    pub fn send(&mut self, id: RequestId, group: GroupId, command: Command, client: &Client, now: Time) {
        match command {
            Command::Directory(DirectoryCommand::Timestamps(count)) => {
                let replacement = self.timestamps.request(id, count);
                self.links.push(id, group, replacement);
            }
            Command::Directory(DirectoryCommand::BeginMove(planned)) => {
                self.moves.begin(id, planned, &mut self.links, now);
            }
            mut command => {
                if let Some(placement) = client.placement() {
                    command = self.moves.intercept(id, command, placement);
                }
                self.links.push(id, group, command);
            }
        }
    }

    /// Handles the client's [`Event::Cancel`](crate::client::Event::Cancel).
    pub fn cancel(&mut self, id: RequestId) {
        self.links.cancel(id);
        self.moves.forget(id);
    }

    /// Handles a group's response.
    pub fn on_response(&mut self, id: RequestId, response: Response, client: &mut Client) {
        self.recalls.on_response(id, &response, &mut self.links);
        if let Response::Timestamp(timestamp) = response {
            match self.timestamps.on_response(id, timestamp) {
                Some(Progress::Issue(first)) => client.on_response(id, Response::Timestamp(first)),
                Some(Progress::Send(command)) => self.links.push(id, GroupId::DIRECTORY, command),
                None => {}
            }
        } else if let Some(response) = self.moves.on_response(id, response, &mut self.links) {
            client.on_response(id, response);
        }
    }
}
