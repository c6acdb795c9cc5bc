//! The Kubernetes world: runs each node in its own pod.
//!
//! **Invariant:** a run changes only the one Job that it has created.
//!
//! A run creates one object, a Job (`job.rs`) with a pod per node. The first process of each pod is the lab's own
//! program, as an **agent** (`agent.rs`), to which the driver keeps a `kubectl attach` session open. The node is a
//! second process, which the driver starts with `kubectl exec`. A crash kills only the node, so the pod keeps its
//! address and its files. The pods share no disk with the driver, so their traces are copied at the end.
//!
//! If the driver dies, its sessions close and the agents exit. The Job then fails, and Kubernetes deletes it.

pub(crate) mod agent;
mod job;
mod kubectl;
mod pods;
mod resources;
mod session;

pub use kubectl::Target;
pub use resources::Resources;

use super::external::CANCEL_CHECK_INTERVAL;
use super::interrupt::Interrupt;
use super::live_run::traces;
use super::world::{Host, Run, World};
use crate::local::process::node::unix_us;
use job::Job;
use kubectl::Kubectl;
use pods::Pod;
use session::{ClockEstimate, Session};
use simnet_core::NodeId;
use simnet_core::WorldKind;
use simnet_core::delay::format_us;
use simnet_core::fault::Fault;
use simnet_core::report::wall_clock;
use simnet_core::text::{plural, warn};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Error};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

/// The time within which all pods must be running. It includes pulling the image.
const START_TIMEOUT: Duration = Duration::from_mins(3);
/// How long a pod may lack a machine or quota, because the pods of an earlier run may still be releasing theirs.
const SHORTAGE_GRACE_PERIOD: Duration = Duration::from_secs(5);
/// The time between two queries of the starting pods.
const POLL_INTERVAL: Duration = Duration::from_millis(400);
/// The time that a kubelet may need to report that a pod has ended.
const STATUS_DELAY: Duration = Duration::from_secs(5);
/// The time allowed for copying the traces.
const COPY_TIMEOUT: Duration = Duration::from_mins(10);
/// The number of pods whose traces are copied at the same time.
const PARALLEL_COPIES: usize = 8;

/// What the Kubernetes world runs, and where.
pub(crate) struct Settings {
    pub target: Target,
    /// The name of the lab's program, which is in the image's root directory.
    pub program: &'static str,
    pub image: String,
    pub resources: Resources,
    /// The checksum from `docker/sources` that the image must have, if it is known.
    pub sources: Option<String>,
    /// The time limit of a run.
    pub limit: Duration,
}

/// The Kubernetes world. It requires `kubectl`, and the rights of one namespace.
pub(crate) struct Kubernetes {
    interrupt: Interrupt,
    cluster: Cluster,
}

/// The state of the current run in the cluster.
struct Cluster {
    settings: Settings,
    kubectl: Kubectl,
    /// Whether a signal has arrived. `kubectl` shares it.
    is_interrupted: Arc<AtomicBool>,
    /// The Job, from just before it is created until it is deleted.
    job: Option<Job>,
    /// The pods, indexed by node ID.
    pods: Vec<Pod>,
    /// The sessions with the pods' agents, by the index of the pod.
    sessions: BTreeMap<usize, Session>,
    /// The clock of each machine that has a pod.
    clocks: BTreeMap<String, ClockEstimate>,
}

impl Kubernetes {
    /// Creates the world, without contacting the cluster. Create and drop it outside of a tokio runtime.
    pub fn new(settings: Settings) -> io::Result<Self> {
        let is_interrupted = Arc::new(AtomicBool::new(false));
        let cluster = Cluster {
            kubectl: Kubectl::new(settings.target.clone(), is_interrupted.clone()),
            settings,
            is_interrupted,
            job: None,
            pods: Vec::new(),
            sessions: BTreeMap::new(),
            clocks: BTreeMap::new(),
        };
        Ok(Kubernetes { interrupt: Interrupt::listen()?, cluster })
    }

    /// Calls `work`, whose waits end with [`io::ErrorKind::Interrupted`] if a signal arrives.
    fn interruptibly<T>(&mut self, work: impl FnOnce(&mut Cluster) -> T) -> T {
        let is_interrupted = self.cluster.is_interrupted.clone();
        self.interrupt.during(|| is_interrupted.store(true, Ordering::Relaxed), || work(&mut self.cluster))
    }
}

impl World for Kubernetes {
    fn name(&self) -> &str {
        WorldKind::Kubernetes.name()
    }

    fn can(&self, _fault: &Fault) -> bool {
        false
    }

    fn lets_nodes_apply_faults(&self) -> bool {
        true
    }

    fn open(&mut self, run: &Run<'_>) -> io::Result<Vec<Host>> {
        self.interruptibly(|cluster| cluster.start(run))
    }

    fn kill(&mut self, node: NodeId, process: u32) -> io::Result<()> {
        // `process` is the node's `kubectl exec`. Stopping it keeps it from printing the node's exit status. It cannot
        // be killed first, because the node would then see the end of its input, and shut down cleanly.
        let _ = self.pause(node, process);
        let session = self.cluster.sessions.get_mut(&node.index()).expect("every pod has a session");
        session.kill_node(&self.cluster.kubectl).map_err(|error| self.cluster.explain(error))
    }

    fn collect(&mut self, traces: &Path) -> io::Result<()> {
        self.interruptibly(|cluster| cluster.copy_traces(traces).map_err(|error| cluster.explain(error)))
    }

    fn check_hosts(&mut self) -> io::Result<()> {
        let Cluster { pods, sessions, .. } = &mut self.cluster;
        check_machines(pods, sessions).map_err(|error| self.cluster.explain(error))
    }

    fn machines(&self) -> Vec<String> {
        self.cluster.pods.iter().map(|pod| pod.machine.clone()).collect()
    }

    fn is_on_this_machine(&self) -> bool {
        false
    }

    fn shares_clock(&self) -> bool {
        self.cluster.clocks.len() <= 1
    }

    fn clock_offset_us(&self, node: NodeId) -> i64 {
        self.cluster.clocks[&self.cluster.pods[node.index()].machine].offset_us
    }

    fn close(&mut self) -> io::Result<()> {
        self.cluster.delete()
    }

    fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        if self.cluster.settings.sources.is_none() {
            notes.push(
                "the image may be outdated, because only `cargo course run` in a workspace compares it with the sources"
                    .to_string(),
            );
        }
        if let Some(limit) = self.cluster.pods.first().and_then(|pod| pod.cpu_limit.as_ref()) {
            notes.push(format!(
                "the pods have a CPU limit, so a node that uses more than {limit} of a CPU is throttled"
            ));
        }
        if !self.shares_clock() {
            let error_us = self.cluster.clocks.values().map(|clock| clock.error_us).max().unwrap_or(0);
            // Round up to a power of ten, so that the runs of a study mostly have the same note.
            let bound_us = 10_u64.pow((2 * error_us).max(100).ilog10() + 1);
            notes.push(format!(
                "the pods run on several machines, whose clocks were aligned only to within {}",
                format_us(bound_us)
            ));
        }
        notes
    }
}

impl Cluster {
    /// Creates the Job, and returns a host for each node once all agents have answered.
    fn start(&mut self, run: &Run<'_>) -> io::Result<Vec<Host>> {
        let Settings { program, image, limit, resources, .. } = &self.settings;
        let mut job = Job {
            name: format!("{program}-{:x}-{:x}", unix_us(), std::process::id()),
            lab: run.lab.to_string(),
            program: format!("/{program}"),
            image: image.clone(),
            pods: run.names.len(),
            deadline: START_TIMEOUT + *limit + COPY_TIMEOUT,
            limits_cpu: false,
            resources: resources.clone(),
        };
        self.pods.clear();
        self.clocks.clear();

        // This fails early if the cluster is unreachable, when there is nothing to delete yet.
        self.kubectl.list("pods", &job.selector())?;
        job.limits_cpu = self.has_quota_on_cpu_limits();

        warn(format_args!("starting {} as the Job {}", plural(job.pods, "pod"), job.name));
        self.job = Some(job.clone());
        self.kubectl.create(&job.manifest())?;

        self.await_pods(&job)?;
        self.check_agents(&job).map_err(|error| self.explain(error))?;
        for machine in self.clocks.keys() {
            let pods = self.pods.iter().filter(|pod| pod.machine == *machine);
            let nodes: Vec<&str> = pods.map(|pod| &*run.names[pod.index]).collect();
            warn(format_args!("the machine {machine} runs {}", nodes.join(", ")));
        }

        let mut hosts = Vec::new();
        for pod in &self.pods {
            let address = pod.address.expect("a running pod has an address");
            let prefix = self.kubectl.exec_prefix(&pod.name);
            let host = Host::new(prefix, address, Path::new(job::DATA_DIRECTORY));
            hosts.push(Host { program: Some(job.program.clone().into()), ..host });
        }
        Ok(hosts)
    }

    /// Returns whether the namespace refuses pods without a CPU limit. A user who may not read quotas finds out later.
    fn has_quota_on_cpu_limits(&self) -> bool {
        let quotas = self.kubectl.list("resourcequotas", "--selector=").unwrap_or_default();
        quotas.iter().any(|quota| !quota["spec"]["hard"]["limits.cpu"].is_null())
    }

    /// Waits until all pods are running, and opens a session with each as soon as it is.
    fn await_pods(&mut self, job: &Job) -> io::Result<()> {
        let started = wall_clock();
        let mut last_progress = started;
        loop {
            let known = self.pods.len() + self.sessions.len();
            self.pods = pods::parse(&self.kubectl.list("pods", &job.selector())?);
            if let Some(problem) =
                pods::image_problem(&self.pods, job).or_else(|| pods::failure(&self.pods, job))
            {
                return Err(Error::other(problem));
            }

            for pod in self.pods.iter().filter(|pod| pod.is_running()) {
                if !self.sessions.contains_key(&pod.index) {
                    self.sessions.insert(pod.index, Session::open(self.kubectl.attach(&pod.name))?);
                }
            }
            if self.sessions.len() == job.pods && self.pods.len() == job.pods {
                return Ok(());
            }

            let now = wall_clock();
            if self.pods.len() + self.sessions.len() > known {
                last_progress = now;
            }
            if now - last_progress > SHORTAGE_GRACE_PERIOD {
                self.check_shortage(job)?;
            }
            if now - started > START_TIMEOUT {
                return Err(Error::other(pods::too_slow(&self.pods, job, START_TIMEOUT)));
            }
            thread::park_timeout(POLL_INTERVAL);
            self.kubectl.check_interrupted()?;
        }
    }

    /// Fails if a pod cannot be scheduled, or the API server has refused to create one.
    fn check_shortage(&self, job: &Job) -> io::Result<()> {
        let mut problem = pods::unschedulable(&self.pods, job);
        if problem.is_none() && self.pods.len() < job.pods {
            let selector = format!("--field-selector=involvedObject.name={},reason=FailedCreate", job.name);
            problem = pods::refusal(&self.kubectl.list("events", &selector)?, self.pods.len(), job);
        }
        match problem {
            Some(problem) => Err(Error::other(problem)),
            None => Ok(()),
        }
    }

    /// Checks that every pod has the current program, and reads the clock of each machine.
    fn check_agents(&mut self, job: &Job) -> io::Result<()> {
        for (pod, session) in self.pods.iter().zip(self.sessions.values_mut()) {
            let sources = session.first_status(&self.kubectl)?.sources;
            if self.settings.sources.is_some() && sources != self.settings.sources {
                return Err(Error::other(pods::outdated(pod, job)));
            }
            // The pods of one machine get the same offset, so that their timestamps stay comparable.
            if !self.clocks.contains_key(&pod.machine) {
                self.clocks.insert(pod.machine.clone(), session.estimate_clock(&self.kubectl)?);
            }
        }
        Ok(())
    }

    fn copy_traces(&mut self, to: &Path) -> io::Result<()> {
        let job = self.job.as_ref().expect("the world is open");
        let from = traces(Path::new(job::DATA_DIRECTORY)).to_string_lossy().replace('\\', "/");
        let command = [&job.program, agent::COMMAND, "--export", &from];
        let kubectl = &self.kubectl;
        let is_canceled = AtomicBool::new(false);

        for pods in self.pods.chunks(PARALLEL_COPIES) {
            thread::scope(|scope| {
                let mut copies = Vec::new();
                for pod in pods {
                    copies.push(scope.spawn(|| {
                        agent::import(&kubectl.exec(&pod.name, &command, COPY_TIMEOUT, &is_canceled)?, to)
                    }));
                }
                // A copy from a lost machine would take until its timeout.
                while !copies.iter().all(|copy| copy.is_finished()) {
                    if let Err(error) = check_machines(&self.pods, &mut self.sessions) {
                        is_canceled.store(true, Ordering::Relaxed);
                        return Err(error);
                    }
                    thread::park_timeout(CANCEL_CHECK_INTERVAL);
                }
                for copy in copies {
                    copy.join().expect("copying does not panic")?;
                }
                io::Result::Ok(())
            })?;
        }
        Ok(())
    }

    /// Replaces `error` with its cause, if the cluster has ended one of the pods or has lost a machine.
    fn explain(&mut self, error: Error) -> Error {
        if let Some(cause) = self.pod_failure() {
            return Error::other(cause);
        }
        if let Err(interrupted) = self.kubectl.check_interrupted() {
            return interrupted;
        }

        let mut lost = BTreeSet::new();
        for (pod, session) in self.pods.iter().zip(self.sessions.values_mut()) {
            if session.is_silent() {
                lost.insert(pod.machine.clone());
            }
        }
        if lost.is_empty() { error } else { self.abandon(&lost) }
    }

    /// Returns why the cluster has ended one of the pods, which were all running.
    fn pod_failure(&self) -> Option<String> {
        let job = self.job.as_ref().expect("the world is open");
        let deadline = wall_clock() + STATUS_DELAY;
        loop {
            let list = self.kubectl.list_promptly("pods", &job.selector()).ok()?;
            if let Some(cause) = pods::failure(&pods::parse(&list), job) {
                return Some(cause);
            }
            if wall_clock() > deadline {
                return if list.len() < job.pods { Some(pods::DISAPPEARED.to_string()) } else { None };
            }
            thread::park_timeout(POLL_INTERVAL);
        }
    }

    /// Deletes what can be deleted without the `lost` machines, and returns the error that names the rest.
    fn abandon(&mut self, lost: &BTreeSet<String>) -> Error {
        let job = self.job.take().expect("the world is open");
        let selector = job.selector();
        if self.kubectl.delete_jobs_promptly(&selector).is_err() {
            return Error::other(format!(
                "lost the connection to the cluster, where the Job {} is left until its pods end by themselves; \
                 next: once `kubectl get pods` works, run `kubectl delete jobs {selector}`",
                job.name
            ));
        }

        let machines: Vec<&str> = lost.iter().map(String::as_str).collect();
        let left = self.pods.iter().filter(|pod| lost.contains(&pod.machine));
        let left: Vec<&str> = left.map(|pod| &*pod.name).collect();
        Error::other(format!(
            "lost the connection to the machine {}; the Job is deleted, but these pods are left until their machine \
             responds: {}; next: remove them with `kubectl delete pods {selector} --force`, and run again",
            machines.join(" and the machine "),
            left.join(", ")
        ))
    }

    /// Deletes the Job, and waits until its pods are gone.
    fn delete(&mut self) -> io::Result<()> {
        self.sessions.clear();
        let Some(job) = self.job.take() else { return Ok(()) };
        warn(format_args!("deleting the Job {}", job.name));
        self.kubectl.delete_jobs(&job.selector()).map_err(|error| {
            Error::other(format!(
                "the Job {} may still exist, although its pods end by themselves: {error}",
                job.name
            ))
        })
    }
}

/// Checks the session with one pod of each machine.
fn check_machines(pods: &[Pod], sessions: &mut BTreeMap<usize, Session>) -> io::Result<()> {
    let mut checked = BTreeSet::new();
    for (pod, session) in pods.iter().zip(sessions.values_mut()) {
        if checked.insert(&pod.machine) {
            session.check()?;
        }
    }
    Ok(())
}

impl Drop for Cluster {
    /// Deletes the Job after a panic. In every other case, `close` has already deleted it.
    fn drop(&mut self) {
        let _ = self.delete();
    }
}
