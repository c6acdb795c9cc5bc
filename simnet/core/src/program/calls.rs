//! Requests of programs and their answers, as a history.

use super::here::{self, Act};
use super::{Output, Program};
use crate::history::{Call, History};
use crate::sim::Sim;
use serde::Serialize;
use std::any::type_name;
use std::collections::BTreeMap;
use std::fmt::Debug;

/// Waits for `answer`, and reports the request and its result: [`history`] collects them. After an error the request may have taken effect, or may still do.
/// A program may have several calls under way.
///
/// # Errors
/// That of `answer`.
pub async fn call<Op, Ret, E>(op: Op, answer: impl Future<Output = Result<Ret, E>>) -> Result<Ret, E>
where
    Op: Serialize + Debug + 'static,
    Ret: Clone + Serialize + Debug + 'static,
{
    let number = here::try_with(|here| {
        here.calls += 1;
        here.calls
    });
    let report = |step: Call<Op, Ret>| {
        here::try_with(|here| here.act(Act::Output(Output::new(step, number))));
    };
    report(Call::Asked(op));
    let answer = answer.await?;
    report(Call::Answered(answer.clone()));
    Ok(answer)
}

/// All requests that programs have made by [`call`], for the [linearizability checker](crate::linearizability::check). The nodes that made one are the
/// clients c1, c2, …, in the order in which they were added.
///
/// # Panics
/// When a call has other types than these: a history without it would get a wrong verdict.
pub fn history<Op: Clone + 'static, Ret: Clone + 'static>(sim: &Sim<Program>) -> History<Op, Ret> {
    let steps = || sim.outputs().iter().filter(|told| told.output.call.is_some());
    let mut clients: BTreeMap<_, u32> = steps().map(|told| (told.node, 0)).collect();
    clients.values_mut().zip(1..).for_each(|(client, number)| *client = number);
    let (mut history, mut open) = (History::new(), BTreeMap::new());
    for told in steps() {
        // A restarted program uses its numbers again; the earlier call stays without an answer.
        let (key, at_us) = ((told.node, told.output.call), told.at.as_micros());
        match told.output.get::<Call<Op, Ret>>() {
            Some(Call::Asked(op)) => _ = open.insert(key, history.invoke(clients[&told.node], at_us, op)),
            Some(Call::Answered(ret)) => {
                let id = open.remove(&key).expect("a request is reported before its answer");
                history.respond(id, at_us, ret).expect("an answer comes once, after its request");
            }
            None => panic!(
                "all calls must have the history's types, {}; got {}",
                type_name::<Call<Op, Ret>>(),
                told.output.type_name()
            ),
        }
    }
    history
}
