//! The two helper processes between the grader and an untrusted program.
//!
//! The **outer** process creates new namespaces, which hide the host's processes and have only a private
//! loopback device. It then enforces the time and memory limits.
//!
//! The **inner** process is PID 1 in these namespaces, so the kernel kills all of the program's processes
//! when it exits. It builds a file system with only the requested mounts, sets the resource limits, drops its
//! privileges and starts the program.
//!
//! In a container that does not allow namespaces, the inner process uses `chroot` instead, and the outer
//! process kills any processes that the program leaves behind.

use super::confine::{
    Confined, INNER, Isolation, Limits, Mount, OUTER, Observed, PROBE, Report, Termination, report_path,
};
use crate::tree;
use anyhow::{Context, Result, bail, ensure};
use course_run::limits::Clock;
use course_run::limits::own_time::OwnTime;
use course_run::limits::process_tree::{Activity, ProcessTree, TICK_MS};
use course_run::workspace::files;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{CWD, FileType, Mode, makedev, mknodat};
use rustix::io::Errno;
use rustix::mount::{
    MountFlags, MountPropagationFlags, UnmountFlags, mount, mount_bind_recursive, mount_change,
    mount_remount, unmount,
};
use rustix::process::{
    Pid, Resource, Rlimit, Signal, WaitId, WaitIdOptions, WaitOptions, chdir, chroot, getegid, geteuid,
    getpid, kill_process, pivot_root, set_child_subreaper, set_parent_process_death_signal, setrlimit, wait,
    waitid,
};
use rustix::thread::{
    CapabilitySet, UnshareFlags, capabilities, clear_ambient_capability_set,
    configure_capability_in_ambient_set, set_capabilities, set_no_new_privs,
};
use std::collections::BTreeMap;
use std::ffi::CString;
use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::symlink;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::time::Duration;

/// If the tool was re-executed as a sandbox helper, runs that role and returns its exit code.
pub fn called() -> Option<ExitCode> {
    let mut arguments =
        std::env::args_os().skip(1).map(|argument| argument.into_string().unwrap_or_default());
    let role = arguments.next()?;
    let config = arguments.next();
    let done = match role.as_str() {
        OUTER => end_with_parent().and_then(|()| outer(parse_config(config)?)),
        INNER => end_with_parent().and_then(|()| inner(parse_config(config)?)),
        PROBE => unshare_namespaces().and_then(|()| unshare_mounts()),
        _ => return None,
    };
    Some(match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error:#}");
            ExitCode::from(125)
        }
    })
}

fn parse_config(argument: Option<String>) -> Result<Confined> {
    let json = argument.context("the sandbox configuration argument is missing")?;
    Ok(serde_json::from_str(&json)?)
}

/// Makes the kernel kill this process when its parent ends. Fails if the grader was killed while this process started,
/// because no signal would follow.
fn end_with_parent() -> Result<()> {
    set_parent_process_death_signal(Some(Signal::KILL))?;

    // The inner process cannot see its parent, but stdout is a pipe that only the grader reads.
    let stdout = std::io::stdout();
    let mut pipe = [PollFd::new(&stdout, PollFlags::empty())];
    poll(&mut pipe, Some(&Timespec::default()))?;
    ensure!(!pipe[0].revents().contains(PollFlags::ERR), "the grader has ended");
    Ok(())
}

fn outer(config: Confined) -> Result<()> {
    match config.isolation {
        Isolation::Namespaces => {
            unshare_namespaces()?;
            bring_up_loopback().context("cannot bring up the loopback device")?;
        }
        // Adopt the program's orphaned processes, so that they can be found and killed.
        Isolation::Container => set_child_subreaper(Some(getpid()))?,
    }

    let mut child = Command::new("/proc/self/exe")
        .arg(INNER)
        .arg(serde_json::to_string(&config)?)
        .spawn()
        .context("cannot re-execute the tool in the new namespaces")?;
    let mut time = OwnTime::default();
    let mut observed = Observed::default();
    let watched = watch(child.id(), &config.limits, &mut time, &mut observed);
    if !matches!(watched, Ok(None)) {
        child.kill()?;
    }
    let status = child.wait()?;

    if config.isolation == Isolation::Container {
        kill_descendants()?;
    }
    // In a chroot, the scratch directories are on the disk, and the program's files must not make that look full.
    if config.isolation == Isolation::Container && !config.processes {
        for folder in &config.scratch {
            tree::remove(&host_path(&config.root, folder))?;
        }
    }

    let path = report_path(&config.root);
    let end = match watched? {
        Some(end) => end,
        None if status.success() => serde_json::from_str(&fs::read_to_string(&path)?)?,
        None => bail!("the sandbox's inner process failed with {status}"),
    };
    // A process that was killed at a limit may be missing from the reaped children, but not from the samples.
    time.cpu = time.cpu.max(Duration::from_millis(children_cpu_ms()?));
    let cpu_ms = u64::try_from(time.cpu.as_millis())?;
    let own_ms = u64::try_from(time.total().as_millis())?;
    fs::write(&path, serde_json::to_string(&Report { end, cpu_ms, own_ms, observed })?)?;
    Ok(())
}

/// Returns the CPU time of all reaped children of this process, in milliseconds.
fn children_cpu_ms() -> Result<u64> {
    let stat = fs::read_to_string("/proc/self/stat")?;
    let (_, rest) = stat.rsplit_once(") ").context("cannot parse /proc/self/stat")?;
    // These are the fields `cutime` and `cstime` of proc_pid_stat(5).
    let fields = rest.split(' ').skip(13).take(2);
    let ticks: u64 = fields.filter_map(|field| field.parse::<u64>().ok()).sum();
    Ok(ticks * TICK_MS)
}

/// Creates new namespaces for all future children. An unprivileged user also needs a user namespace, in which
/// the user and group IDs stay the same.
fn unshare_namespaces() -> Result<()> {
    let all = UnshareFlags::NEWPID | UnshareFlags::NEWNET | UnshareFlags::NEWIPC | UnshareFlags::NEWUTS;
    let to_error =
        |error| anyhow::anyhow!("cannot create the Linux namespaces that isolate submissions ({error})");
    if geteuid().is_root() {
        return unshare(all).map_err(to_error);
    }

    let user = geteuid().as_raw();
    let group = getegid().as_raw();
    unshare(all | UnshareFlags::NEWUSER).map_err(to_error)?;
    fs::write("/proc/self/setgroups", "deny")?;
    fs::write("/proc/self/uid_map", format!("{user} {user} 1"))?;
    fs::write("/proc/self/gid_map", format!("{group} {group} 1"))?;

    // The inner process needs CAP_SYS_ADMIN to mount. For a non-root user, only ambient capabilities survive
    // `exec`.
    let mut capability_sets = capabilities(None)?;
    capability_sets.inheritable |= CapabilitySet::SYS_ADMIN;
    set_capabilities(None, capability_sets)?;
    configure_capability_in_ambient_set(CapabilitySet::SYS_ADMIN, true)?;
    Ok(())
}

/// Calls unshare(2). The process is single-threaded, so no other thread stays in the old namespaces.
fn unshare(namespaces: UnshareFlags) -> Result<(), Errno> {
    #[allow(
        deprecated,
        reason = "the replacement is identical, but is unsafe because of a flag that is never passed here"
    )]
    rustix::thread::unshare(namespaces)
}

/// Brings up the loopback device, which is down in a new network namespace, with a netlink `RTM_NEWLINK`
/// message.
fn bring_up_loopback() -> Result<()> {
    const AF_NETLINK: i32 = 16;
    const RTM_NEWLINK: u16 = 16;
    const NLM_F_REQUEST: u16 = 1;
    const LOOPBACK: u32 = 1;
    const IFF_UP: u32 = 1;
    let mut message = Vec::new();
    message.extend(32_u32.to_ne_bytes());
    message.extend(RTM_NEWLINK.to_ne_bytes());
    message.extend(NLM_F_REQUEST.to_ne_bytes());
    // Zeros for the netlink header's sequence number and port ID, and for `ifinfomsg`'s address family,
    // padding and device type.
    message.extend([0; 12]);
    for field in [LOOPBACK, IFF_UP, IFF_UP] {
        message.extend(field.to_ne_bytes());
    }
    socket2::Socket::new(AF_NETLINK.into(), socket2::Type::RAW, None)?.send(&message)?;
    Ok(())
}

/// Waits until the process `root_pid` exits, or until it and its descendants exceed a limit. Returns the
/// exceeded limit, if any, and keeps `time` and `observed` up to date. Fails if the machine hardly lets the
/// processes run.
fn watch(
    root_pid: u32,
    limits: &Limits,
    time: &mut OwnTime,
    observed: &mut Observed,
) -> Result<Option<Termination>> {
    let clock = Clock::start();
    let pid = Pid::from_raw(i32::try_from(root_pid)?).context("invalid process ID")?;
    let page = page_size();
    let mut process_tree = ProcessTree::of(root_pid);
    let mut poll_interval = Duration::from_millis(10);
    loop {
        let has_exited = wait_for_exit(pid, poll_interval)?;
        time.elapsed = clock.elapsed();
        if has_exited {
            return Ok(None);
        }

        let tree = process_tree.now();
        // Count the requested interval and not the actual one, which is longer if the machine delays this process.
        let activities = time.add_sample(&tree, poll_interval);
        let resident_mb = tree.iter().map(|process| process.resident).sum::<u64>() * page / (1 << 20);
        observed.peak_mb = resident_mb.max(observed.peak_mb);
        // The tree starts with the inner process and the program.
        observed.had_children |= tree.len() > 2;
        observed.was_suspended |=
            activities.contains(&Activity::Suspended) || activities.contains(&Activity::Traced);

        if resident_mb > limits.memory_mb {
            return Ok(Some(Termination::OutOfMemory));
        }
        if time.cpu > Duration::from_millis(limits.cpu_ms) {
            return Ok(Some(Termination::OutOfCpu));
        }
        if time.total() >= Duration::from_millis(limits.wall_ms) {
            return Ok(Some(Termination::OutOfTime));
        }
        if time.is_starved() {
            bail!("the machine delayed the program by {} s", time.delay().as_secs());
        }
        poll_interval = (poll_interval * 2).min(Duration::from_millis(40));
    }
}

/// How often [`wait_for_exit`] checks the child, and so the most that it adds to a program's time.
const EXIT_CHECK_INTERVAL: Duration = Duration::from_millis(2);

/// Returns whether the child `pid` exits within `timeout`. The child is not reaped.
///
/// This polls, because `pidfd_open` needs Linux 5.3, and because a process that has created a PID namespace cannot
/// start a thread to wait in.
#[allow(clippy::disallowed_methods, reason = "other programs run in real time")]
fn wait_for_exit(pid: Pid, timeout: Duration) -> Result<bool> {
    let clock = Clock::start();
    let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
    while waitid(WaitId::Pid(pid), options)?.is_none() {
        let left = timeout.saturating_sub(clock.elapsed());
        if left.is_zero() {
            return Ok(false);
        }
        std::thread::sleep(left.min(EXIT_CHECK_INTERVAL));
    }
    Ok(true)
}

/// Kills all descendants of this process, and waits until they have exited.
fn kill_descendants() -> Result<()> {
    let own_pid = std::process::id();
    loop {
        // The children of a killed process are reparented to this process, so reap them in every round.
        while matches!(wait(WaitOptions::NOHANG), Ok(Some(_))) {}
        let descendants: Vec<u32> = ProcessTree::of(own_pid)
            .now()
            .iter()
            .map(|process| process.pid)
            .filter(|pid| *pid != own_pid)
            .collect();
        if descendants.is_empty() {
            return Ok(());
        }
        // Stop all processes first, so that none can fork while the others are being killed.
        for signal in [Signal::STOP, Signal::KILL] {
            for pid in &descendants {
                let pid = Pid::from_raw(i32::try_from(*pid)?).context("invalid process ID")?;
                match kill_process(pid, signal) {
                    Ok(()) | Err(Errno::SRCH) => {}
                    Err(error) => return Err(error).context("cannot kill a process of the submission"),
                }
            }
        }
    }
}

/// Returns the memory page size in bytes, or 4 KiB if it cannot be determined.
fn page_size() -> u64 {
    let maps = fs::read_to_string("/proc/self/smaps").unwrap_or_default();
    let kilobytes =
        maps.lines().find_map(|line| line.strip_prefix("KernelPageSize:")?.trim().strip_suffix(" kB"));
    kilobytes.and_then(|size| size.trim().parse::<u64>().ok()).unwrap_or(4) << 10
}

fn inner(config: Confined) -> Result<()> {
    // The program may run as a different user, who must be able to read the files created here.
    rustix::process::umask(Mode::WGRP | Mode::WOTH);
    let mut report = File::create(report_path(&config.root))?;

    isolate(&config)?;
    set_no_new_privs(true)?;
    clear_ambient_capability_set()?;
    set_limits(&config.limits)?;

    let mut command = Command::new(&config.program);
    command
        .args(&config.arguments)
        .env_clear()
        .envs([("HOME", "/tmp"), ("TMPDIR", "/tmp")])
        .envs(config.variables.iter().map(|(name, value)| (name, value)))
        .current_dir(&config.folder);
    if let Some(user) = config.user {
        command.uid(user).gid(user);
    }
    let started = command.spawn();
    let mut child = started.with_context(|| format!("cannot run {}", config.program.display()))?;
    let status = child.wait()?;

    let end = match status.signal() {
        // The kernel sends SIGXCPU when RLIMIT_CPU is reached.
        Some(signal) if signal == Signal::XCPU.as_raw() => Termination::OutOfCpu,
        Some(signal) => Termination::Signalled(signal),
        None => Termination::Exited(status.code().unwrap_or(-1)),
    };
    report.write_all(serde_json::to_string(&end)?.as_bytes())?;
    Ok(())
}

/// Moves this process into the file system that the program may see, and prepares a container for running it.
fn isolate(config: &Confined) -> Result<()> {
    match config.isolation {
        Isolation::Namespaces => {
            unshare_mounts()?;
            build_root(config)?;
            chdir(&config.root)?;
            pivot_root(".", ".").context("cannot change the root file system with pivot_root")?;
            unmount(".", UnmountFlags::DETACH)?;
        }
        Isolation::Container => {
            set_child_subreaper(Some(getpid()))?;
            // If the container runs out of memory, make the kernel kill the submission rather than the
            // grader.
            fs::write("/proc/self/oom_score_adj", "1000")?;
            if !config.processes {
                prepare_chroot(config)?;
                chroot(&config.root).context("cannot change the root file system with chroot")?;
            }
        }
    }
    chdir("/")?;
    Ok(())
}

/// Moves this process into a private mount namespace.
fn unshare_mounts() -> Result<()> {
    // Otherwise, `pivot_root` would affect every process that shares the mount namespace.
    unshare(UnshareFlags::NEWNS)?;
    mount_change("/", MountPropagationFlags::PRIVATE | MountPropagationFlags::REC)
        .context("cannot make the mounts private")
}

/// The devices that programs need, with their minor numbers. The major number is 1.
const DEVICES: [(&str, u32); 5] = [("null", 3), ("zero", 5), ("full", 7), ("random", 8), ("urandom", 9)];

/// Converts a path inside the sandbox to the corresponding path on the host.
fn host_path(root: &Path, path: &Path) -> PathBuf {
    root.join(path.trim_prefix("/"))
}

/// Writes an `/etc/hosts` that resolves `localhost` to two addresses, which a test of lab 00 needs.
fn write_hosts(root: &Path) -> Result<()> {
    // Without this, glibc returns only the first matching line.
    files::write(&root.join("etc/host.conf"), "multi on\n")?;
    files::write(&root.join("etc/hosts"), "127.0.0.1 localhost\n::1 localhost\n")
}

/// Prepares `config.root` as a chroot, for containers that cannot mount. The compiled files are already in
/// it, and the other files are copied on first use.
fn prepare_chroot(config: &Confined) -> Result<()> {
    let root = &config.root;
    write_hosts(root)?;
    let devices = root.join("dev");
    recreate_dir(&devices, 0o755)?;
    for (name, minor) in DEVICES {
        let device = devices.join(name);
        mknodat(CWD, &device, FileType::CharacterDevice, Mode::empty(), makedev(1, minor))
            .with_context(|| format!("cannot create /dev/{name}"))?;
        if File::open(&device).is_err() {
            // The container's file system does not allow devices, so use an empty regular file as a
            // substitute.
            fs::remove_file(&device)?;
            fs::write(&device, "")?;
        }
        tree::set_mode(&device, 0o666)?;
    }

    for bind_mount in &config.mounts {
        let target = host_path(root, &bind_mount.to);
        if !target.exists() {
            fs::create_dir_all(target.parent().unwrap_or(root))?;
            fs::copy(&bind_mount.from, &target)
                .with_context(|| format!("cannot copy {}", bind_mount.from.display()))?;
        }
    }
    for folder in &config.scratch {
        recreate_dir(&host_path(root, folder), 0o1777)?;
    }

    // The compiler ran outside the chroot and may have embedded host paths in the binary, so make those
    // resolve too.
    let host_root = host_path(root, root);
    if host_root.symlink_metadata().is_err() {
        fs::create_dir_all(host_root.parent().unwrap_or(root))?;
        symlink("/", host_root)?;
    }
    Ok(())
}

/// Replaces `folder` with an empty directory that has the permissions `mode`.
fn recreate_dir(folder: &Path, mode: u32) -> Result<()> {
    tree::remove(folder)?;
    files::create_dir(folder)?;
    tree::set_mode(folder, mode)
}

/// Mounts a file system at `config.root` that contains only the requested mounts, scratch directories and
/// basic devices.
fn build_root(config: &Confined) -> Result<()> {
    let root = &config.root;
    let flags = MountFlags::NOSUID | MountFlags::NODEV;
    let size = |megabytes: u64| CString::new(format!("size={megabytes}m,nr_inodes=20000,mode=755"));
    mount("tmpfs", root, "tmpfs", flags, Some(size(16)?.as_c_str())).context("cannot mount a tmpfs")?;
    write_hosts(root)?;
    for (device, _) in DEVICES {
        let device = Path::new("/dev").join(device);
        let target = host_path(root, &device);
        bind(&Mount { from: device.clone(), to: device, writable: true }, &target, false)?;
    }

    // Mount in path order, so that a directory precedes the mounts inside it, such as a course under /tmp.
    let mounts = config.mounts.iter().map(|bind_mount| (bind_mount.to.as_path(), Some(bind_mount)));
    let scratch = config.scratch.iter().map(|folder| (folder.as_path(), None));
    for (path, bind_mount) in mounts.chain(scratch).collect::<BTreeMap<_, _>>() {
        let target = host_path(root, path);
        if let Some(bind_mount) = bind_mount {
            bind(bind_mount, &target, true)?;
            continue;
        }
        fs::create_dir_all(&target).with_context(|| format!("cannot create {}", path.display()))?;
        let size = CString::new(format!("size={}m,nr_inodes=20000,mode=1777", config.limits.scratch_mb))?;
        mount("tmpfs", &target, "tmpfs", flags | MountFlags::NOEXEC, Some(size.as_c_str()))?;
    }

    if config.processes {
        let target = root.join("proc");
        fs::create_dir_all(&target)?;
        mount("proc", &target, "proc", flags | MountFlags::NOEXEC, None).context("cannot mount /proc")?;
    }
    mount_remount(root, flags | MountFlags::RDONLY, "")
        .context("cannot make the root file system read-only")?;
    Ok(())
}

/// Bind-mounts a host file or directory at `target`. A symlink is recreated instead.
fn bind(bind_mount: &Mount, target: &Path, no_devices: bool) -> Result<()> {
    let shown = bind_mount.from.display();
    let metadata = fs::symlink_metadata(&bind_mount.from).with_context(|| format!("cannot read {shown}"))?;
    files::create_dir(target.parent().unwrap_or(target))?;
    if metadata.is_symlink() {
        symlink(fs::read_link(&bind_mount.from)?, target)?;
        return Ok(());
    }
    if metadata.is_dir() {
        fs::create_dir_all(target)?;
    } else {
        File::create(target)?;
    }
    mount_bind_recursive(&bind_mount.from, target).with_context(|| format!("cannot bind-mount {shown}"))?;

    let mut flags = MountFlags::BIND | MountFlags::NOSUID;
    flags.set(MountFlags::NODEV, no_devices);
    flags.set(MountFlags::RDONLY, !bind_mount.writable);
    // In a user namespace, a remount must repeat any flags that the host has locked on the mount.
    let remount = |more| mount_remount(target, flags | more, "");
    remount(MountFlags::empty())
        .or_else(|_| remount(MountFlags::NODEV))
        .or_else(|_| remount(MountFlags::NOEXEC | MountFlags::NODEV))
        .with_context(|| format!("cannot remount {shown} with restricted flags"))
}

/// Sets the per-process limits that the kernel enforces.
fn set_limits(limits: &Limits) -> Result<()> {
    let rlimits = [
        (Resource::Core, 0),
        (Resource::Cpu, limits.cpu_ms.div_ceil(1_000) + 2),
        (Resource::Fsize, limits.file_mb << 20),
        (Resource::Nofile, 4_096),
        (Resource::Nproc, limits.tasks),
        (Resource::As, limits.address_space_mb << 20),
    ];
    for (resource, max) in rlimits {
        // Never raise a hard limit that is already lower.
        let max = match rustix::process::getrlimit(resource).maximum {
            Some(hard_limit) => hard_limit.min(max),
            None => max,
        };
        // The soft CPU limit sends SIGXCPU, which identifies the cause. The hard limit, 1 s later, sends
        // SIGKILL.
        let current = if resource == Resource::Cpu { max.saturating_sub(1) } else { max };
        setrlimit(resource, Rlimit { current: Some(current), maximum: Some(max) })
            .with_context(|| format!("cannot set the {resource:?} limit to {max}"))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustix::process::waitpid;
    use std::io::Read;
    use std::process::Stdio;

    #[test]
    fn a_suspended_program_uses_none_of_its_time() {
        // The shell fills 4 MB of memory, prints a line, and waits.
        let script = "text=xxxx; while [ ${#text} -lt 4000000 ]; do text=$text$text; done; echo; read line";
        let mut shell = Command::new("sh");
        let mut program =
            shell.args(["-c", script]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        program.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
        let pid = Pid::from_child(&program);
        kill_process(pid, Signal::STOP).unwrap();
        waitpid(Some(pid), WaitOptions::UNTRACED).unwrap();

        // The program exceeds this limit on memory, so `watch` returns after its first sample.
        let limits = Limits {
            wall_ms: 60_000,
            cpu_ms: 60_000,
            memory_mb: 0,
            address_space_mb: 0,
            tasks: 0,
            file_mb: 0,
            scratch_mb: 0,
        };
        let mut time = OwnTime::default();
        let mut observed = Observed::default();
        let end = watch(program.id(), &limits, &mut time, &mut observed).unwrap();
        program.kill().unwrap();
        program.wait().unwrap();

        assert_eq!(end, Some(Termination::OutOfMemory));
        assert_eq!(time.asleep, Duration::ZERO);
        assert!(observed.was_suspended && !observed.had_children, "{observed:?}");
    }
}
