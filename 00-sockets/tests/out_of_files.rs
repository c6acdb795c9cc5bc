//! A server that is out of files cannot take the next connection. Those that it has must not notice. The limit is the whole process's, so this is
//! the only test here.

mod neighbours;

use neighbours::{BOUND, request};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use socket2::{Domain, Socket, Type};
use sockets::serve::{Event, Model, Running, Settings};
use std::io::Write;
use std::net::TcpStream;
use std::sync::mpsc::channel;
use std::sync::{Arc, Mutex, OnceLock};

/// Servers with one thread, which is not to sleep. Whether one has slept is seen from the order of events: a client asks at the very moment
/// when the server finds that it is out of files, and is answered before it has found so a third time.
#[test]
fn a_server_that_is_out_of_files_serves_the_clients_it_has() {
    for model in [Model::Poll, Model::Async] {
        let (tell, events) = channel();
        let tell = Mutex::new(tell);
        let asks: Arc<OnceLock<TcpStream>> = Arc::default();
        let client = Arc::clone(&asks);
        let asked = OnceLock::new();
        let observer = Arc::new(move |event| {
            if matches!(event, Event::NotAccepted(_)) && asked.set(()).is_ok() {
                client.get().expect("the first client is there").write_all(&request(5)).unwrap();
            }
            tell.lock().unwrap().send(event).unwrap();
        });
        let server = Running::start(model, Settings::default(), observer).expect("a free port");
        let next = || events.recv_timeout(BOUND).expect("an event");
        let first = TcpStream::connect(server.address).unwrap();
        let first_address = first.local_addr().unwrap();
        asks.set(first).unwrap();
        assert_eq!(next(), Event::Accepted(first_address));
        // The server asks for another connection at once, and a call that is under way has its file already. An answer shows that it has returned.
        asks.get().unwrap().write_all(&request(4)).unwrap();
        assert_eq!(next(), Event::Answered(first_address));

        let second = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        let before = getrlimit(Resource::Nofile);
        // Below 3 are standard input and outputs: from here on there is no number for another file. To ask which one is free would be wrong at
        // times, since `accept` takes one before it looks whether somebody is there.
        setrlimit(Resource::Nofile, Rlimit { current: Some(3), ..before }).unwrap();
        second.connect(&server.address.into()).unwrap();
        let mut complaints = 0;
        loop {
            match next() {
                Event::NotAccepted(_) => complaints += 1,
                event => break assert_eq!(event, Event::Answered(first_address), "{model}"),
            }
        }
        setrlimit(Resource::Nofile, before).unwrap();
        assert!((1..=2).contains(&complaints), "{model}: answered after {complaints} failures to accept");

        let second_address = second.local_addr().unwrap().as_socket().unwrap();
        let accepted = std::iter::repeat_with(next).find(|event| !matches!(event, Event::NotAccepted(_)));
        assert_eq!(accepted, Some(Event::Accepted(second_address)), "{model}: who has waited is served");
    }
}
