//! The network of a run: its delays, and its randomly generated faults.

use crate::message::{Message, Roster};
use crate::options::{LatencyDistribution, Nemesis, Options};
use simnet::delay::Micros;
use simnet::fault::Scheduled;
use simnet::hub::{Copies, Envelope, Hub};
use simnet::random::Purpose;
use simnet::trace::Name;
use simnet::{Chance, Delay, DiskOutcome, Fault, Plan, Random, RandomSource};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// The delay of a message to or from a client. It is not 0, so that time advances in every exchange.
const CLIENT_DELAY: Duration = Duration::from_micros(1);
/// A delay below this one is replaced by a [`Network::base_delay`], which is about as long on average. That bounds
/// how often nodes that retry without a pause can do so.
const SHORT_DELAY: Duration = Duration::from_micros(500);
const USUAL_BASE_DELAY: Range<Duration> = Duration::from_micros(200)..Duration::from_micros(600);
/// Long enough for another request to make several round trips in the meantime.
const LONG_BASE_DELAY: Range<Duration> = Duration::from_micros(600)..Duration::from_millis(5);
const LONG_BASE_DELAY_CHANCE: Chance = Chance::percent(5);
const DUPLICATION: Chance = Chance::percent(10);

/// Delays messages as `--latency` specifies.
pub(crate) struct Network {
    roster: Arc<Roster>,
    seed: u64,
    delay: Delay,
    /// Whether `--latency` is positive and constant, so that every message takes exactly that long.
    is_exact: bool,
    duplicates: bool,
}

impl Network {
    pub(crate) fn new(options: &Options, roster: Arc<Roster>, seed: u64) -> Self {
        let delay = match options.latency_dist {
            LatencyDistribution::Constant => Delay::fixed(options.latency),
            LatencyDistribution::Uniform => Delay::uniform(Duration::ZERO, options.latency * 2),
            LatencyDistribution::Exponential => Delay::exponential(options.latency),
        };
        let is_exact = options.latency_dist == LatencyDistribution::Constant && !options.latency.is_zero();
        Network { roster, seed, delay, is_exact, duplicates: options.nemesis.contains(&Nemesis::Duplicate) }
    }

    /// Returns the delay of a message on a network without latency. It varies, because with equal delays, no request
    /// could overtake another.
    ///
    /// It depends only on the seed, the link and the time, so that a race survives when shrinking removes other
    /// requests. Messages that one step sends on one link therefore stay in order.
    fn base_delay(&self, envelope: &Envelope<'_, Message>) -> Duration {
        let mut random = Random::new(self.seed, Purpose::Network);
        for input in [envelope.from.index() as u64, envelope.to.index() as u64, envelope.at.as_micros()] {
            random = Random::new(random.bits() ^ input, Purpose::Network);
        }
        let range = if random.happens(LONG_BASE_DELAY_CHANCE) { LONG_BASE_DELAY } else { USUAL_BASE_DELAY };
        random.duration(range)
    }
}

impl Hub<Message> for Network {
    fn route(&mut self, envelope: &Envelope<'_, Message>, random: &mut Random, copies: &mut Copies) {
        let ends = [envelope.from, envelope.to];
        if ends.iter().any(|end| self.roster.is_client(*end)) {
            copies.deliver_after(CLIENT_DELAY);
            return;
        }

        let mut delay = self.delay.sample(random);
        if delay < SHORT_DELAY && !self.is_exact {
            delay = self.base_delay(envelope);
        }
        copies.deliver_after(delay);

        let between_servers = ends.iter().all(|end| end.index() < self.roster.servers().len());
        if self.duplicates && between_servers && random.happens(DUPLICATION) {
            copies.deliver_after(self.delay.sample(random) + SHORT_DELAY * 2);
        }
    }
}

/// Generates the faults of a run, in the order of their starts. Times count from the start of the workload.
///
/// Each nemesis alternates between a fault and a gap. Its first fault starts in the first half of the run,
/// and its last ends with the requests at the latest, unless `--extend-faults` is given.
pub(crate) fn generate(options: &Options, servers: &[Name], random: &mut Random) -> Vec<Scheduled> {
    let end = options.requests_end();
    let interval = options.nemesis_interval;
    let mut plan = Plan::new();
    for &nemesis in &options.nemesis {
        // Maelstrom's first fault precedes all requests, but a fault should also meet existing data.
        let first = match random.below(4) {
            0 => Duration::ZERO,
            _ => random.duration(Duration::ZERO..interval.min(options.time_limit / 2)),
        };
        let mut at = first;
        while at < end {
            // As in Maelstrom, a fault lasts up to 2 intervals, and so does a fault and a gap on average.
            let mut lasts = random.duration(interval / 2..interval * 2).min(end - at);
            let next = at + lasts + random.duration(Duration::ZERO..interval * 3 / 2);
            let is_extended = next >= end && !options.extend_faults.is_zero();
            if is_extended {
                lasts = options.faults_end() - at;
            }
            let must_separate = at == first || is_extended;
            for fault in faults(nemesis, servers, must_separate, random) {
                plan = plan.during(at, lasts, fault);
            }
            at = next;
        }
    }
    plan.faults.sort_by_key(|fault| fault.at);
    plan.faults
}

/// Generates the faults of one period, or none if `nemesis` has none for this cluster. If `must_separate` is
/// set, a partition leaves no path between its sides.
fn faults(nemesis: Nemesis, servers: &[Name], must_separate: bool, random: &mut Random) -> Vec<Fault> {
    let node = random.pick(servers).clone();
    let may_overlap = !must_separate && servers.len() > 2;
    let fault = match nemesis {
        Nemesis::Pause => Fault::Pause { node },
        Nemesis::Crash => Fault::Crash { node, disk: DiskOutcome::default() },
        Nemesis::Duplicate => return Vec::new(),
        _ if servers.len() < 2 => return Vec::new(),
        Nemesis::Partition if may_overlap && random.below(4) == 0 => return ring(servers, random),
        Nemesis::Partition => Fault::Partition { sides: split(servers, may_overlap, random).into() },
        Nemesis::Loss => {
            let chance = Chance::percent(random.between(10..51) as u32);
            Fault::Loss { from: servers.to_vec(), to: servers.to_vec(), chance }
        }
        Nemesis::Storm => {
            let [from, to] = split(servers, may_overlap, random);
            match random.below(5) {
                0 => Fault::Partition { sides: vec![from, to] },
                1 => Fault::OneWay { from, to },
                2 => Fault::Slow { from, to, by: Micros(random.between(10_000..1_000_000)) },
                3 => return faults(Nemesis::Loss, servers, must_separate, random),
                _ => Fault::Pause { node },
            }
        }
    };
    vec![fault]
}

/// Splits 2 or more nodes into two sides, of which the first has one node, a third of the nodes, or half of
/// them. If `may_bridge` is set, there may also be a **bridge**, which is a node that belongs to neither side
/// and so can reach both.
fn split(servers: &[Name], may_bridge: bool, random: &mut Random) -> [Vec<Name>; 2] {
    let mut order: Vec<usize> = (0..servers.len()).collect();
    random.shuffle(&mut order);
    if may_bridge && random.below(4) == 0 {
        order.pop();
    }
    let size = match random.below(4) {
        0 => 1,
        1 => (order.len() / 3).max(1),
        _ => order.len() / 2,
    };
    let (first, second) = order.split_at_mut(size);
    [first, second].map(|side| {
        side.sort_unstable();
        side.iter().map(|index| servers[*index].clone()).collect()
    })
}

/// Arranges 3 or more nodes in a random ring, in which each receives only from the majority around it. No two
/// nodes have the same majority.
fn ring(servers: &[Name], random: &mut Random) -> Vec<Fault> {
    let mut ring = servers.to_vec();
    random.shuffle(&mut ring);
    let majority = ring.len() / 2 + 1;
    let mut faults = Vec::new();
    for _ in 0..ring.len() {
        // The node in the middle of the first `majority` nodes receives only from those nodes.
        faults.push(Fault::OneWay { from: ring[majority..].to_vec(), to: vec![ring[majority / 2].clone()] });
        ring.rotate_left(1);
    }
    faults
}
