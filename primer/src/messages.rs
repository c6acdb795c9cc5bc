//! The exercises of `zeromq.md`.

use zeromq::{PullSocket, PushSocket, SocketRecv, SocketSend, ZmqError, ZmqMessage};

/// Returns a message whose first frame is `name`, followed by one frame for each chunk.
pub fn upload(name: &str, chunks: &[&[u8]]) -> ZmqMessage {
    // solution: begin — Chapter zeromq: build a message of several frames
    let mut message = ZmqMessage::from(name);
    for chunk in chunks {
        message.push_back(chunk.to_vec().into());
    }
    message
    // solution: end
}

/// Receives `count` messages from `input`. For each, it sends one frame to `output`: the first frame of the received
/// message, with its ASCII letters in upper case. Stops at the first error of a socket, and returns it.
pub async fn shout(input: &mut PullSocket, output: &mut PushSocket, count: usize) -> Result<(), ZmqError> {
    // solution: begin — Chapter zeromq: receive and send messages
    for _ in 0..count {
        let message = input.recv().await?;
        let frame = message.get(0).expect("a message has at least one frame");
        output.send(ZmqMessage::from(frame.to_ascii_uppercase())).await?;
    }
    Ok(())
    // solution: end
}
