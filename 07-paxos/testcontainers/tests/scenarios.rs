//! Tests your tests. Each function in `src/scenarios.rs` runs three times:
//!
//! 1. On the correct deployment, it must pass, and Docker's events must show its fault.
//! 2. On a deployment with a [`Flaw`], it must fail an assertion.
//! 3. On the correct deployment with [`Damage`], which only the clients' answers reveal, it must not pass.

mod support;

use anyhow::{Result, bail};
use paxos_containers::{Deployment, Flaw, scenarios};
use std::cell::Cell;
use std::fmt::{self, Display, Formatter};
use std::future::poll_fn;
use std::panic::{self, AssertUnwindSafe};
use std::pin::pin;
use std::sync::Once;
use std::thread;
use std::time::Duration;
use support::events::{Event, Recorder};
use support::steps::{self, ACCEPTORS};
use support::{docker, with_docker};
use tokio::runtime::Runtime;
use tokio::time::timeout;

/// How long one run of a scenario may take.
const RUN_LIMIT: Duration = Duration::from_secs(180);

/// How long the handout says to wait for an answer that must not arrive.
const SILENCE: Duration = Duration::from_secs(5);

thread_local! {
    /// Whether this thread runs a scenario that must fail an assertion.
    static EXPECTS_PANIC: Cell<bool> = const { Cell::new(false) };
}

/// What a scenario must do and detect.
struct Contract {
    /// The fault that the scenario must inject.
    fault: &'static str,
    /// Returns whether the events of a run show that fault.
    has_fault: fn(&[Event]) -> bool,
    flaw: Flaw,
    damage: Damage,
}

/// A problem that a test causes through Docker, so that the [`Deployment`] still looks correct.
#[derive(Clone, Copy)]
enum Damage {
    /// This node loses its network as soon as it runs.
    Disconnected(&'static str),
    /// The acceptors' volumes are in memory, so each is emptied when its container stops.
    VolatileVolumes,
}

impl Display for Damage {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Damage::Disconnected(node) => write!(f, "{node} is disconnected from the network"),
            Damage::VolatileVolumes => write!(f, "the acceptors' volumes lose their files"),
        }
    }
}

/// Runs a scenario to its end. Panics if one of its assertions fails.
fn run(scenario: impl Future<Output = Result<()>>) -> Result<()> {
    match Runtime::new()?.block_on(async { timeout(RUN_LIMIT, scenario).await }) {
        Ok(result) => result,
        Err(_) => bail!("it did not end within {RUN_LIMIT:?}"),
    }
}

/// Like [`run`], but returns `None` if an assertion fails.
fn run_and_catch(scenario: impl Future<Output = Result<()>>) -> Option<Result<()>> {
    // The usual message of a panic would look like the reason why the whole test has failed.
    static INSTALL_HOOK: Once = Once::new();
    INSTALL_HOOK.call_once(|| {
        let usual_hook = panic::take_hook();
        panic::set_hook(Box::new(move |info| match info.location() {
            Some(place) if EXPECTS_PANIC.get() => eprintln!("as it must, your test fails at {place}"),
            _ => usual_hook(info),
        }));
    });

    EXPECTS_PANIC.set(true);
    let result = panic::catch_unwind(AssertUnwindSafe(|| run(scenario)));
    EXPECTS_PANIC.set(false);
    result.ok()
}

/// Checks that `scenario` passes on the correct deployment, and injects its fault.
fn check_correct(scenario: &impl AsyncFn(&Deployment) -> Result<()>, contract: &Contract) -> Result<()> {
    let deployment = Deployment::new(None)?;
    let mut recorder = Recorder::start(&deployment);
    if let Err(error) = run(scenario(&deployment)) {
        bail!("your test returned an error on the correct deployment: {error:#}");
    }

    let events = recorder.take_events();
    if !(contract.has_fault)(&events) {
        let events: Vec<String> = events.iter().map(Event::to_string).collect();
        bail!(
            "rule broken: your test injects its fault\n  expected: {}\n  got: Docker's events [{}]",
            contract.fault,
            events.join(", ")
        );
    }
    Ok(())
}

/// Checks that `scenario` fails an assertion on the deployment with `flaw`.
fn check_flaw(scenario: &impl AsyncFn(&Deployment) -> Result<()>, flaw: Flaw) -> Result<()> {
    let deployment = Deployment::new(Some(flaw))?;
    let mut recorder = Recorder::start(&deployment);
    match run_and_catch(scenario(&deployment)) {
        None => return Ok(()),
        Some(Err(error)) => {
            bail!("your test returned an error on {flaw:?}, where an assertion must fail: {error:#}")
        }
        Some(Ok(())) => {}
    }

    // On a very slow machine, even the cluster that needs no majority gives no answer in time.
    let waited = steps::time_without_majority(&recorder.take_events());
    if flaw == Flaw::OutdatedPeerList && waited >= Some(SILENCE) {
        eprintln!(
            "the run on {flaw:?} shows nothing, because that cluster did not answer within {SILENCE:?}"
        );
        return Ok(());
    }
    bail!("your test passes on the wrong deployment {flaw:?}, where an assertion must fail")
}

/// Checks that `scenario` does not pass on the correct deployment with `damage`.
fn check_damage(scenario: &impl AsyncFn(&Deployment) -> Result<()>, damage: Damage) -> Result<()> {
    let deployment = Deployment::new(None)?;
    let result = match damage {
        Damage::Disconnected(node) => {
            run_and_catch(with_disconnected(node, &deployment, scenario(&deployment)))
        }
        Damage::VolatileVolumes => {
            for node in ACCEPTORS {
                let volume = deployment.service(node).volume.expect("an acceptor has a volume");
                docker(&["volume", "create", "--opt=type=tmpfs", "--opt=device=tmpfs", &volume.name]);
            }
            run_and_catch(scenario(&deployment))
        }
    };

    if let Some(Ok(())) = result {
        bail!(
            "your test passes although {damage}, so it omits an assertion, or uses more nodes than its property names"
        );
    }
    Ok(())
}

/// Runs `scenario`, and disconnects `node` before the scenario can find out that this node is running.
///
/// # Errors
/// Also fails if the scenario has started a client by then, because that client may have its answer already.
async fn with_disconnected(
    node: &str,
    deployment: &Deployment,
    scenario: impl Future<Output = Result<()>>,
) -> Result<()> {
    let service = deployment.service(node);
    let node_filter = format!("--filter=name={}", service.container_name);
    let client_filter = format!("--filter=name={}-c", service.network);
    let mut is_connected = true;
    let mut was_too_late = false;

    let mut scenario = pin!(scenario);
    let result = poll_fn(|context| {
        if is_connected && !docker(&["ps", "--quiet", &node_filter]).is_empty() {
            docker(&["network", "disconnect", &service.network, &service.container_name]);
            is_connected = false;
            was_too_late = !docker(&["ps", "--quiet", "--all", &client_filter]).is_empty();
        }
        scenario.as_mut().poll(context)
    })
    .await;

    if was_too_late {
        bail!("a client had started before {node} was disconnected");
    }
    result
}

/// Runs `scenario` on the three deployments, and fails the test unless it meets its contract.
fn assert_meets(scenario: impl AsyncFn(&Deployment) -> Result<()> + Sync, contract: &Contract) {
    let result = with_docker(|| {
        check_correct(&scenario, contract)?;
        // Both runs may have to wait for an answer that never arrives, so they run at the same time.
        thread::scope(|scope| {
            let flaw = scope.spawn(|| check_flaw(&scenario, contract.flaw));
            let damage = scope.spawn(|| check_damage(&scenario, contract.damage));
            flaw.join().expect("Docker should work")?;
            damage.join().expect("Docker should work")
        })
    });
    if let Err(error) = result {
        panic!("{error:#}");
    }
}

#[test]
#[ignore = "needs a Docker engine and the image; run: docker/build 07"]
fn practical_crash_test_detects_an_unreachable_acceptor() {
    let contract = Contract {
        fault: "a1 is started and killed, and after that a client, a proposer, a2 and a3 run",
        has_fault: steps::has_crash,
        flaw: Flaw::AcceptorOnLoopback,
        damage: Damage::Disconnected("a3"),
    };
    assert_meets(scenarios::survives_a_crash, &contract);
}

#[test]
#[ignore = "needs a Docker engine and the image; run: docker/build 07"]
fn practical_pause_test_detects_an_outdated_peer_list() {
    let contract = Contract {
        fault: "a client and a proposer run while a2 and a3 are paused, and then a2 is unpaused",
        has_fault: steps::has_pause,
        flaw: Flaw::OutdatedPeerList,
        damage: Damage::Disconnected("a2"),
    };
    assert_meets(scenarios::waits_for_a_majority, &contract);
}

#[test]
#[ignore = "needs a Docker engine and the image; run: docker/build 07"]
fn practical_restart_test_detects_state_in_memory() {
    let contract = Contract {
        fault: "after a client's request, each acceptor that runs (two or three) is killed, and started again in the same container",
        has_fault: steps::has_restart,
        flaw: Flaw::AcceptorsWithoutDataFlag,
        damage: Damage::VolatileVolumes,
    };
    assert_meets(scenarios::remembers_after_a_restart, &contract);
}

#[test]
#[ignore = "needs a Docker engine and the image; run: docker/build 07"]
fn practical_replacement_test_detects_missing_volumes() {
    let contract = Contract {
        fault: "after a client's request, the container of each acceptor that runs (two or three) is removed, and a new one is started",
        has_fault: steps::has_replacement,
        flaw: Flaw::AcceptorsWithoutVolumes,
        damage: Damage::VolatileVolumes,
    };
    assert_meets(scenarios::remembers_after_a_replacement, &contract);
}
