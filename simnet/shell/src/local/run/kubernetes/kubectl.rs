//! Runs `kubectl` in one context and namespace.

use super::job::CONTAINER;
use crate::local::run::external;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::ffi::OsString;
use std::fmt;
use std::io::{self, Error, ErrorKind};
use std::process::Command;
use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The timeout of a command that only talks to the API server.
const COMMAND_TIMEOUT: Duration = Duration::from_mins(1);
/// Replaces [`COMMAND_TIMEOUT`] once the connection to the cluster is in doubt.
const SHORT_TIMEOUT: Duration = Duration::from_secs(10);
/// The page that the errors of this world refer to.
pub(super) const MANUAL: &str = "docs/kubernetes.md";

/// Where a run creates its pods. Every command names the context and the namespace, so that switching the current
/// context does not redirect a run or a study that has begun.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    context: String,
    namespace: String,
    server: String,
}

impl Target {
    /// Reads the current context of `kubectl`, without contacting its cluster.
    ///
    /// # Errors
    /// Fails if `kubectl` is not installed, or has no current context.
    pub fn current() -> io::Result<Self> {
        let mut command = Command::new("kubectl");
        command.args(["config", "view", "--minify", "--output=json"]);
        let config = run(command, "", COMMAND_TIMEOUT, &|| false)?;
        Target::from_config(&serde_json::from_slice(&config)?).ok_or_else(no_context)
    }

    fn from_config(config: &Value) -> Option<Self> {
        Some(Target {
            context: config["current-context"].as_str()?.to_string(),
            namespace: config["contexts"][0]["context"]["namespace"]
                .as_str()
                .unwrap_or("default")
                .to_string(),
            server: config["clusters"][0]["cluster"]["server"].as_str()?.to_string(),
        })
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Target { context, namespace, server } = self;
        write!(f, "Kubernetes context `{context}` ({server}), namespace `{namespace}`")
    }
}

impl FromStr for Target {
    type Err = serde_json::Error;

    fn from_str(json: &str) -> serde_json::Result<Self> {
        serde_json::from_str(json)
    }
}

/// The commands of one [`Target`].
pub(super) struct Kubectl {
    target: Target,
    /// Once this is set, the commands that only read fail with [`ErrorKind::Interrupted`].
    is_interrupted: Arc<AtomicBool>,
}

impl Kubectl {
    pub fn new(target: Target, is_interrupted: Arc<AtomicBool>) -> Self {
        Kubectl { target, is_interrupted }
    }

    /// Fails with [`ErrorKind::Interrupted`] if a signal has arrived.
    pub fn check_interrupted(&self) -> io::Result<()> {
        if self.is_interrupted.load(Ordering::Relaxed) { Err(ErrorKind::Interrupted.into()) } else { Ok(()) }
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new("kubectl");
        command.arg(format!("--context={}", self.target.context));
        command.arg(format!("--namespace={}", self.target.namespace));
        command.args(arguments);
        command
    }

    /// Runs a command that only reads, and so can be interrupted.
    fn read(&self, arguments: &[&str], timeout: Duration) -> io::Result<Vec<u8>> {
        run(self.command(arguments), "", timeout, &|| self.check_interrupted().is_err())
    }

    /// Returns the objects of a `kind` that match the flag `selector`.
    pub fn list(&self, kind: &str, selector: &str) -> io::Result<Vec<Value>> {
        self.list_within(kind, selector, COMMAND_TIMEOUT)
    }

    /// Like [`Kubectl::list`], for a cluster that may be unreachable.
    pub fn list_promptly(&self, kind: &str, selector: &str) -> io::Result<Vec<Value>> {
        self.list_within(kind, selector, SHORT_TIMEOUT)
    }

    fn list_within(&self, kind: &str, selector: &str, timeout: Duration) -> io::Result<Vec<Value>> {
        let list = self.read(&["get", kind, selector, "--output=json"], timeout)?;
        let mut list: Value = serde_json::from_slice(&list)?;
        Ok(serde_json::from_value(list["items"].take())?)
    }

    /// Creates `object`. It fails if an object has that name, so it never changes one.
    pub fn create(&self, object: &Value) -> io::Result<()> {
        // Validation would download the cluster's whole schema.
        let command = self.command(&["create", "--validate=false", "--filename=-"]);
        run(command, &object.to_string(), COMMAND_TIMEOUT, &|| false).map(drop)
    }

    /// Deletes the Jobs that match the flag `selector`, and waits until their pods are gone.
    pub fn delete_jobs(&self, selector: &str) -> io::Result<()> {
        let command = self.command(&["delete", "jobs", selector, "--cascade=foreground"]);
        run(command, "", COMMAND_TIMEOUT, &|| false).map(drop)
    }

    /// Like [`Kubectl::delete_jobs`], but does not wait for the pods, which a lost machine would never remove.
    pub fn delete_jobs_promptly(&self, selector: &str) -> io::Result<()> {
        let command = self.command(&["delete", "jobs", selector, "--cascade=background", "--wait=false"]);
        run(command, "", SHORT_TIMEOUT, &|| false).map(drop)
    }

    /// Runs `command` in `pod` unless `is_canceled` is set first, and returns its stdout.
    pub fn exec(
        &self,
        pod: &str,
        command: &[&str],
        timeout: Duration,
        is_canceled: &AtomicBool,
    ) -> io::Result<Vec<u8>> {
        let command = self.command(&[&["exec", pod, "--container", CONTAINER, "--"], command].concat());
        run(command, "", timeout, &|| {
            self.check_interrupted().is_err() || is_canceled.load(Ordering::Relaxed)
        })
    }

    /// Returns the words that run the following command in `pod`, with its standard streams connected.
    pub fn exec_prefix(&self, pod: &str) -> Vec<OsString> {
        let command = self.command(&["exec", "--stdin", "--quiet", pod, "--container", CONTAINER, "--"]);
        [command.get_program()].into_iter().chain(command.get_args()).map(OsString::from).collect()
    }

    /// Returns the command that connects to the standard streams of the first process of `pod`.
    pub fn attach(&self, pod: &str) -> Command {
        self.command(&["attach", "--stdin", "--quiet", pod, "--container", CONTAINER])
    }
}

/// Runs a `kubectl` command with `input` on its stdin, and returns its stdout.
fn run(
    command: Command,
    input: &str,
    timeout: Duration,
    is_canceled: &dyn Fn() -> bool,
) -> io::Result<Vec<u8>> {
    match external::output(command, input, timeout, is_canceled) {
        Ok(output) if output.status.success() => Ok(output.stdout),
        Ok(output) => Err(command_error(&String::from_utf8_lossy(&output.stderr))),
        Err(error) if error.kind() == ErrorKind::NotFound => Err(Error::other(format!(
            "`kubectl` was not found; next: install it and start a cluster as {MANUAL} describes, or use `--on local`"
        ))),
        Err(error) if error.kind() == ErrorKind::TimedOut => Err(Error::other(format!(
            "kubectl has not finished within {timeout:?}; next: check the connection with `kubectl get pods`"
        ))),
        Err(error) => Err(error),
    }
}

fn no_context() -> Error {
    Error::other(format!(
        "kubectl has no current context; next: select one with `kubectl config use-context NAME`, or start a cluster as \
         {MANUAL} describes"
    ))
}

/// Converts the stderr of a failed `kubectl` command into an error.
pub(super) fn command_error(stderr: &str) -> Error {
    // Earlier lines are warnings, or the log of retries.
    let message =
        stderr.lines().rfind(|line| !line.trim().is_empty()).unwrap_or("it failed without a message");
    let mentions = |patterns: &[&str]| patterns.iter().any(|pattern| message.contains(pattern));

    if mentions(&["current-context"]) {
        return no_context();
    }
    let next = if mentions(&["exceeded quota"]) {
        "delete what you no longer need (`kubectl describe quota` shows the usage)".to_string()
    } else if mentions(&["forbidden", "Forbidden"]) {
        format!(
            "select your own namespace with `kubectl config set-context --current --namespace=NAME`; {MANUAL} lists \
             the rights that a run needs"
        )
    } else {
        "check that the cluster is running and that you are logged in, with `kubectl get pods`".to_string()
    };
    Error::other(format!("kubectl: {message}; next: {next}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn every_command_names_the_context_and_namespace_that_were_announced() {
        let mut config = json!({
            "current-context": "campus",
            "contexts": [{"name": "campus", "context": {"cluster": "c"}}],
            "clusters": [{"name": "c", "cluster": {"server": "https://cluster.example:6443"}}],
        });
        assert_eq!(Target::from_config(&config).unwrap().namespace, "default");
        config["contexts"][0]["context"]["namespace"] = json!("team-4");
        let target = Target::from_config(&config).unwrap();
        assert_eq!(
            target.to_string(),
            "Kubernetes context `campus` (https://cluster.example:6443), namespace `team-4`"
        );

        let prefix = Kubectl::new(target, Arc::default()).exec_prefix("pod");
        assert_eq!(prefix[..4], ["kubectl", "--context=campus", "--namespace=team-4", "exec"]);
        assert_eq!(Target::from_config(&json!({"contexts": null})), None);
    }

    #[test]
    fn an_error_has_the_remedy_for_its_cause() {
        for (stderr, remedy) in [
            ("error: current-context must exist in order to minify\n", "use-context"),
            (
                "Error from server (Forbidden): jobs.batch \"x\" is forbidden: exceeded quota: q\n",
                "describe quota",
            ),
            (
                "Error from server (Forbidden): pods is forbidden: User \"a\" cannot list\n",
                "--namespace=NAME",
            ),
            (
                "E0101 memcache.go: forbidden\nThe connection to the server x was refused\n\n",
                "cluster is running",
            ),
        ] {
            let error = command_error(stderr).to_string();
            assert!(error.contains(remedy) && !error.contains('\n'), "{error}");
        }
    }
}
