//! How diagrams show packets and outputs. Provided code.
//!
//! A packet's label omits the session identifier, because its arrow starts or ends at the source.

use crate::node::{Output, Work};
use crate::packet::{Packet, Tsi};
use crate::setup::Roles;
use simnet::Names;

pub(crate) fn message(packet: &Packet) -> Option<String> {
    Some(match packet {
        Packet::Spm { number, trail, lead, fin, .. } => {
            format!("trail={trail} lead={lead} number={number}{}", if *fin { " fin" } else { "" })
        }
        Packet::Odata { sqn, trail, tsdu, .. } | Packet::Rdata { sqn, trail, tsdu, .. } => {
            format!("sqn={sqn} trail={trail} bytes={}", tsdu.0.len())
        }
        Packet::Nak { sqns, .. } | Packet::Ncf { sqns, .. } => {
            format!("sqn={}", sqns.iter().map(ToString::to_string).collect::<Vec<_>>().join(","))
        }
        Packet::Spmr { .. } => String::new(),
        Packet::Publish(_) | Packet::End => return None,
    })
}

pub(crate) fn output(output: &Output, names: &Names) -> Option<String> {
    let source = |tsi: &Tsi| names.ids().find(|node| Roles::tsi(*node) == *tsi).map(|node| names.of(node));
    Some(match output {
        Output::Joined { tsi, next } => format!("Joined {} next={next}", source(tsi)?),
        Output::Delivered { tsi, message } => {
            format!("Delivered message {} of {}", Work::number(message)?, source(tsi)?)
        }
        Output::Lost { tsi, packets } => format!("Lost packets={packets} of {}", source(tsi)?),
        Output::Ended { tsi } => format!("Ended {}", source(tsi)?),
        Output::Published { sqn, messages } => format!("Published sqn={sqn} messages={messages}"),
    })
}
