//! The same sample in four formats: FlatBuffers, serde with postcard, JSON, Protocol Buffers.

use flatbuf::limits::Limits;
use flatbuf::sample::Sample;
use flatbuf::topic::read::read;
use flatbuf::topic::write::Writer;
use prost::Message;
use serde::{Deserialize, Serialize};

/// The sample as serde deserializes it. The name is borrowed from the input if the format allows that.
#[derive(Debug, Serialize, Deserialize)]
struct Plain<'a> {
    seq_no: u32,
    ts: f64,
    #[serde(borrow)]
    name: std::borrow::Cow<'a, str>,
    data: Vec<u32>,
}

/// The sample as a Protocol Buffers message. `data` is packed, which is the default in proto3.
#[derive(Clone, PartialEq, Message)]
struct Proto {
    #[prost(uint32, tag = "1")]
    seq_no: u32,
    #[prost(double, tag = "2")]
    ts: f64,
    #[prost(string, tag = "3")]
    name: String,
    #[prost(uint32, repeated, tag = "4")]
    data: Vec<u32>,
}

/// A serialization format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Codec {
    /// FlatBuffers, written with a reused builder, then verified and read in place.
    FlatBuffers,
    /// postcard, a serde format with variable-length integers.
    Postcard,
    /// JSON, through `serde_json`.
    Json,
    /// Protocol Buffers, through prost.
    Prost,
}

/// All formats. The first is the baseline for the ratios.
pub const ALL: [Codec; 4] = [Codec::FlatBuffers, Codec::Postcard, Codec::Json, Codec::Prost];

impl Codec {
    /// Returns the format's label in the table.
    pub fn name(self) -> &'static str {
        match self {
            Codec::FlatBuffers => "FlatBuffers",
            Codec::Postcard => "postcard",
            Codec::Json => "JSON",
            Codec::Prost => "prost",
        }
    }
}

/// Serializes samples into a buffer that it reuses.
pub struct Encoder {
    codec: Codec,
    writer: Writer,
    bytes: Vec<u8>,
}

impl Encoder {
    /// Creates an encoder with an empty buffer.
    pub fn new(codec: Codec) -> Self {
        Encoder { codec, writer: Writer::default(), bytes: Vec::new() }
    }

    /// Serializes `sample`. The next call overwrites the result.
    pub fn encode(&mut self, sample: &Sample) -> &[u8] {
        let plain = |sample: &'_ Sample| Proto {
            seq_no: sample.seq_no,
            ts: sample.ts,
            name: sample.name.clone(),
            data: sample.data.clone(),
        };
        match self.codec {
            Codec::FlatBuffers => return self.writer.write(sample),
            Codec::Postcard => {
                self.bytes.clear();
                postcard::to_extend(&Borrowed::from(sample), &mut self.bytes).expect("the write succeeds");
            }
            Codec::Json => {
                self.bytes.clear();
                serde_json::to_writer(&mut self.bytes, &Borrowed::from(sample)).expect("the write succeeds");
            }
            Codec::Prost => {
                self.bytes.clear();
                plain(sample).encode(&mut self.bytes).expect("the write succeeds");
            }
        }
        &self.bytes
    }
}

/// The sample as serde serializes it, without copying.
#[derive(Serialize)]
struct Borrowed<'a> {
    seq_no: u32,
    ts: f64,
    name: &'a str,
    data: &'a [u32],
}

impl<'a> From<&'a Sample> for Borrowed<'a> {
    fn from(sample: &'a Sample) -> Self {
        Borrowed { seq_no: sample.seq_no, ts: sample.ts, name: &sample.name, data: &sample.data }
    }
}

impl Codec {
    /// Decodes or verifies `bytes` and reads all fields. Returns a checksum, so that the reads are not
    /// optimized away.
    pub fn read_all(self, bytes: &[u8]) -> u64 {
        let sum = |seq_no: u32, name: &str, data: &mut dyn Iterator<Item = u32>| {
            u64::from(seq_no) + name.len() as u64 + data.map(u64::from).sum::<u64>()
        };
        match self {
            Codec::FlatBuffers => {
                let topic = read(bytes, &Limits::default()).expect("the benchmark encoded a valid sample");
                sum(
                    topic.seq_no(),
                    topic.name().unwrap_or_default(),
                    &mut topic.data().unwrap_or_default().iter(),
                )
            }
            Codec::Postcard => {
                let plain: Plain<'_> =
                    postcard::from_bytes(bytes).expect("the benchmark encoded a valid sample");
                sum(plain.seq_no, &plain.name, &mut plain.data.iter().copied())
            }
            Codec::Json => {
                let plain: Plain<'_> =
                    serde_json::from_slice(bytes).expect("the benchmark encoded a valid sample");
                sum(plain.seq_no, &plain.name, &mut plain.data.iter().copied())
            }
            Codec::Prost => {
                let proto = Proto::decode(bytes).expect("the benchmark encoded a valid sample");
                sum(proto.seq_no, &proto.name, &mut proto.data.iter().copied())
            }
        }
    }

    /// Decodes or verifies `bytes`, and returns only the sequence number.
    pub fn read_one(self, bytes: &[u8]) -> u32 {
        match self {
            Codec::FlatBuffers => {
                read(bytes, &Limits::default()).expect("the benchmark encoded a valid sample").seq_no()
            }
            Codec::Postcard => {
                postcard::from_bytes::<Plain<'_>>(bytes).expect("the benchmark encoded a valid sample").seq_no
            }
            Codec::Json => {
                serde_json::from_slice::<Plain<'_>>(bytes)
                    .expect("the benchmark encoded a valid sample")
                    .seq_no
            }
            Codec::Prost => Proto::decode(bytes).expect("the benchmark encoded a valid sample").seq_no,
        }
    }
}
