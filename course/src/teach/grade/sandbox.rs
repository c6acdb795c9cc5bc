//! The two processes of the tool between the grader and an untrusted program.
//!
//! The **outer** one makes new namespaces: no network but a loopback device of its own, and no process of this machine visible. It then watches time
//! and memory. The **inner** one is the first process of these namespaces: when it ends, the kernel ends all processes that the program has started.
//! It builds a file system with only the files that the order names, sets the limits, gives up its rights and starts the program.
//!
//! In a container that grants no namespaces the same two processes do as much as possible without them: the inner one makes a folder the root of the
//! program's file system, and the outer one ends any processes that the program leaves behind.

use super::confine::{Confined, End, INNER, Isolation, Limits, Mount, OUTER, PROBE, Report, report_path};
use super::family::Family;
use crate::limits::Clock;
use crate::teach::tree;
use crate::workspace::files;
use anyhow::{Context, Result, bail};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{CWD, FileType, Mode, makedev, mknodat};
use rustix::io::Errno;
use rustix::mount::{
    MountFlags, MountPropagationFlags, UnmountFlags, mount, mount_bind_recursive, mount_change,
    mount_remount, unmount,
};
use rustix::process::{
    Pid, PidfdFlags, Resource, Rlimit, Signal, WaitOptions, chdir, chroot, getegid, geteuid, getpid,
    kill_process, pidfd_open, pivot_root, set_child_subreaper, set_parent_process_death_signal, setrlimit,
    wait,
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

/// Does the work of the outer or the inner process, when the tool was started as one.
pub fn called() -> Option<ExitCode> {
    let mut arguments =
        std::env::args_os().skip(1).map(|argument| argument.into_string().unwrap_or_default());
    let (role, order) = (arguments.next()?, arguments.next());
    let order = || Ok(serde_json::from_str(&order.context("no order")?)?);
    let done = match role.as_str() {
        OUTER => order().and_then(outer),
        INNER => order().and_then(inner),
        PROBE => leave_namespaces().and_then(|()| own_mounts()),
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

fn outer(order: Confined) -> Result<()> {
    set_parent_process_death_signal(Some(Signal::KILL))?;
    match order.isolation {
        Isolation::Namespaces => {
            leave_namespaces()?;
            raise_loopback().context("the loopback device cannot be raised")?;
        }
        // Processes that the program leaves behind become children of this one.
        Isolation::Container => set_child_subreaper(Some(getpid()))?,
    }
    let mut child = Command::new("/proc/self/exe")
        .arg(INNER)
        .arg(serde_json::to_string(&order)?)
        .spawn()
        .context("the tool cannot start itself in new namespaces")?;
    let why = watch(child.id(), &order.limits)?;
    if why.is_some() {
        child.kill()?;
    }
    let status = child.wait()?;
    if order.isolation == Isolation::Container {
        end_all_below()?;
    }
    let path = report_path(&order.root);
    let end = match why {
        Some(end) => end,
        None if status.success() => serde_json::from_str(&fs::read_to_string(&path)?)?,
        None => bail!("the first process in the new namespaces ended with {status}"),
    };
    fs::write(&path, serde_json::to_string(&Report { end, cpu_ms: spent()? })?)?;
    Ok(())
}

/// The processor time of all children of this process that have ended.
fn spent() -> Result<u64> {
    let stat = fs::read_to_string("/proc/self/stat")?;
    let (_, rest) = stat.rsplit_once(") ").context("/proc/self/stat has a name in parentheses")?;
    Ok(rest.split(' ').skip(13).take(2).filter_map(|ticks| ticks.parse::<u64>().ok()).sum::<u64>() * TICK_MS)
}

/// Makes new namespaces for all later children. Without root's rights this needs a user namespace as well, in which the user keeps the same id.
fn leave_namespaces() -> Result<()> {
    let all = UnshareFlags::NEWPID | UnshareFlags::NEWNET | UnshareFlags::NEWIPC | UnshareFlags::NEWUTS;
    let refused = |error| {
        anyhow::anyhow!(
            "no namespaces can be made here ({error}), in which students' programs are kept apart"
        )
    };
    if geteuid().is_root() {
        return unshare(all).map_err(refused);
    }
    let (user, group) = (geteuid().as_raw(), getegid().as_raw());
    unshare(all | UnshareFlags::NEWUSER).map_err(refused)?;
    fs::write("/proc/self/setgroups", "deny")?;
    fs::write("/proc/self/uid_map", format!("{user} {user} 1"))?;
    fs::write("/proc/self/gid_map", format!("{group} {group} 1"))?;
    // The inner process needs the right to mount, which a user other than root keeps only so when a program is started.
    let mut rights = capabilities(None)?;
    rights.inheritable |= CapabilitySet::SYS_ADMIN;
    set_capabilities(None, rights)?;
    configure_capability_in_ambient_set(CapabilitySet::SYS_ADMIN, true)?;
    Ok(())
}

/// Moves this process into new namespaces. It has one thread, so there is none that it could leave behind.
fn unshare(what: UnshareFlags) -> Result<(), Errno> {
    #[allow(
        deprecated,
        reason = "the newer function is the same, and marked as unsafe for a flag that is not given here"
    )]
    rustix::thread::unshare(what)
}

/// Sets the loopback device up, which is down in a new network. The kernel takes this as a message: RTM_NEWLINK.
fn raise_loopback() -> Result<()> {
    const AF_NETLINK: i32 = 16;
    const RTM_NEWLINK: u16 = 16;
    const NLM_F_REQUEST: u16 = 1;
    const LOOPBACK: u32 = 1;
    const IFF_UP: u32 = 1;
    let mut message = Vec::new();
    message.extend(32_u32.to_ne_bytes());
    message.extend(RTM_NEWLINK.to_ne_bytes());
    message.extend(NLM_F_REQUEST.to_ne_bytes());
    // Sequence and sender; family and type of the device.
    message.extend([0; 12]);
    for field in [LOOPBACK, IFF_UP, IFF_UP] {
        message.extend(field.to_ne_bytes());
    }
    socket2::Socket::new(AF_NETLINK.into(), socket2::Type::RAW, None)?.send(&message)?;
    Ok(())
}

/// Waits for the end of the first process, or for the first limit to be exceeded.
fn watch(first: u32, limits: &Limits) -> Result<Option<End>> {
    let clock = Clock::start();
    let pid = Pid::from_raw(i32::try_from(first)?).context("a process has a number")?;
    let handle = pidfd_open(pid, PidfdFlags::empty())?;
    let page = page_size();
    let mut family = Family::of(first);
    let mut between = Duration::from_millis(10);
    loop {
        let timeout = Timespec { tv_sec: 0, tv_nsec: i64::from(between.subsec_nanos()) };
        match poll(&mut [PollFd::new(&handle, PollFlags::IN)], Some(&timeout)) {
            Ok(0) | Err(Errno::INTR) => {}
            Ok(_) => return Ok(None),
            Err(error) => return Err(error.into()),
        }
        if clock.elapsed().as_millis() >= u128::from(limits.wall_ms) {
            return Ok(Some(End::OutOfTime));
        }
        let tree = family.now();
        if tree.iter().map(|process| process.resident).sum::<u64>() * page / (1 << 20) > limits.memory_mb {
            return Ok(Some(End::OutOfMemory));
        }
        if tree.iter().map(|process| process.ticks).sum::<u64>() * TICK_MS > limits.cpu_ms {
            return Ok(Some(End::OutOfCpu));
        }
        between = (between * 2).min(Duration::from_millis(40));
    }
}

/// Linux reports processor time in hundredths of a second.
const TICK_MS: u64 = 10;

/// Ends all processes below this one, and returns when they are gone.
fn end_all_below() -> Result<()> {
    let own = std::process::id();
    loop {
        // A process that ends leaves its own children to this process.
        while matches!(wait(WaitOptions::NOHANG), Ok(Some(_))) {}
        let below: Vec<u32> =
            Family::of(own).now().iter().map(|process| process.pid).filter(|pid| *pid != own).collect();
        if below.is_empty() {
            return Ok(());
        }
        // All are stopped first, so that none starts another while earlier ones are ended.
        for signal in [Signal::STOP, Signal::KILL] {
            for pid in &below {
                let pid = Pid::from_raw(i32::try_from(*pid)?).context("a process has a number")?;
                match kill_process(pid, signal) {
                    Ok(()) | Err(Errno::SRCH) => {}
                    Err(error) => return Err(error).context("a process of a submission cannot be ended"),
                }
            }
        }
    }
}

/// How many bytes a page of memory has.
fn page_size() -> u64 {
    let maps = fs::read_to_string("/proc/self/smaps").unwrap_or_default();
    let kilobytes =
        maps.lines().find_map(|line| line.strip_prefix("KernelPageSize:")?.trim().strip_suffix(" kB"));
    kilobytes.and_then(|size| size.trim().parse::<u64>().ok()).unwrap_or(4) << 10
}

fn inner(order: Confined) -> Result<()> {
    set_parent_process_death_signal(Some(Signal::KILL))?;
    // The program may run as another user, who must be able to read the files made here.
    rustix::process::umask(Mode::WGRP | Mode::WOTH);
    let mut report = File::create(report_path(&order.root))?;
    match order.isolation {
        Isolation::Namespaces => {
            own_mounts()?;
            build_root(&order)?;
            chdir(&order.root)?;
            pivot_root(".", ".").context("the file system cannot be changed")?;
            unmount(".", UnmountFlags::DETACH)?;
        }
        Isolation::Container => {
            set_child_subreaper(Some(getpid()))?;
            // When the container's memory is used up, the kernel ends the submission and not the tool.
            fs::write("/proc/self/oom_score_adj", "1000")?;
            if !order.processes {
                fill_root(&order)?;
                chroot(&order.root).context("the file system cannot be changed")?;
            }
        }
    }
    chdir("/")?;
    set_no_new_privs(true)?;
    clear_ambient_capability_set()?;
    set_limits(&order.limits)?;
    let mut command = Command::new(&order.program);
    command
        .args(&order.arguments)
        .env_clear()
        .envs([("HOME", "/tmp"), ("TMPDIR", "/tmp")])
        .envs(order.variables.iter().map(|(name, value)| (name, value)))
        .current_dir(&order.folder);
    if let Some(user) = order.user {
        command.uid(user).gid(user);
    }
    let started = command.spawn();
    let mut child = started.with_context(|| format!("{} cannot be started", order.program.display()))?;
    let status = child.wait()?;
    let end = match status.signal() {
        // The kernel's own limits of processor time.
        Some(signal) if signal == Signal::XCPU.as_raw() => End::OutOfCpu,
        Some(signal) => End::Signalled(signal),
        None => End::Exited(status.code().unwrap_or(-1)),
    };
    report.write_all(serde_json::to_string(&end)?.as_bytes())?;
    Ok(())
}

/// Mounts of this process' own, invisible to others.
fn own_mounts() -> Result<()> {
    // Without this a new root would be one for all processes that share the mounts.
    unshare(UnshareFlags::NEWNS)?;
    mount_change("/", MountPropagationFlags::PRIVATE | MountPropagationFlags::REC)
        .context("the mounts cannot be made private")
}

/// The devices that programs rely on, with their numbers.
const DEVICES: [(&str, u32); 5] = [("null", 3), ("zero", 5), ("full", 7), ("random", 8), ("urandom", 9)];

/// The path, here, of one of the program's paths.
fn inside(root: &Path, path: &Path) -> PathBuf {
    root.join(path.strip_prefix("/").unwrap_or(path))
}

/// Names for the loopback device.
fn write_hosts(root: &Path) -> Result<()> {
    files::write(&root.join("etc/hosts"), "127.0.0.1 localhost\n::1 localhost\n")
}

/// Makes `order.root` a file system where nothing can be mounted. The compiled files are in it already; the rest is copied once.
fn fill_root(order: &Confined) -> Result<()> {
    let root = &order.root;
    write_hosts(root)?;
    let devices = root.join("dev");
    renew(&devices, 0o755)?;
    for (name, minor) in DEVICES {
        let device = devices.join(name);
        mknodat(CWD, &device, FileType::CharacterDevice, Mode::empty(), makedev(1, minor))
            .with_context(|| format!("the device /dev/{name} cannot be made"))?;
        if File::open(&device).is_err() {
            // The container's file system allows no devices. An empty file is enough for reading or writing nothing.
            fs::remove_file(&device)?;
            fs::write(&device, "")?;
        }
        tree::set_mode(&device, 0o666)?;
    }
    for place in &order.mounts {
        let target = inside(root, &place.to);
        if !target.exists() {
            fs::create_dir_all(target.parent().unwrap_or(root))?;
            fs::copy(&place.from, &target)
                .with_context(|| format!("{} cannot be copied", place.from.display()))?;
        }
    }
    for folder in &order.scratch {
        renew(&inside(root, folder), 0o1777)?;
    }
    // The compiler saw this folder under its own path, and may have written that into the program.
    let own = inside(root, root);
    if own.symlink_metadata().is_err() {
        fs::create_dir_all(own.parent().unwrap_or(root))?;
        symlink("/", own)?;
    }
    Ok(())
}

/// Makes a folder anew, with these rights.
fn renew(folder: &Path, mode: u32) -> Result<()> {
    tree::remove(folder)?;
    files::make(folder)?;
    tree::set_mode(folder, mode)
}

/// Builds the file system on `order.root`: empty, except for the files that the order names.
fn build_root(order: &Confined) -> Result<()> {
    let root = &order.root;
    let flags = MountFlags::NOSUID | MountFlags::NODEV;
    let size = |megabytes: u64| CString::new(format!("size={megabytes}m,nr_inodes=20000,mode=755"));
    mount("tmpfs", root, "tmpfs", flags, Some(size(16)?.as_c_str())).context("no tmpfs can be mounted")?;
    write_hosts(root)?;
    for (device, _) in DEVICES {
        let device = Path::new("/dev").join(device);
        let target = inside(root, &device);
        bind(&Mount { from: device.clone(), to: device, writable: true }, &target, false)?;
    }
    // In the order of their paths: a folder comes before the mounts in it, such as a course that lies below /tmp.
    let mounts = order.mounts.iter().map(|place| (place.to.as_path(), Some(place)));
    let scratch = order.scratch.iter().map(|folder| (folder.as_path(), None));
    for (path, place) in mounts.chain(scratch).collect::<BTreeMap<_, _>>() {
        let target = inside(root, path);
        if let Some(place) = place {
            bind(place, &target, true)?;
            continue;
        }
        fs::create_dir_all(&target).with_context(|| format!("{} cannot be made", path.display()))?;
        let size = CString::new(format!("size={}m,nr_inodes=20000,mode=1777", order.limits.scratch_mb))?;
        mount("tmpfs", &target, "tmpfs", flags | MountFlags::NOEXEC, Some(size.as_c_str()))?;
    }
    if order.processes {
        let target = root.join("proc");
        fs::create_dir_all(&target)?;
        mount("proc", &target, "proc", flags | MountFlags::NOEXEC, None)
            .context("/proc cannot be mounted")?;
    }
    mount_remount(root, flags | MountFlags::RDONLY, "").context("the root cannot be made read-only")?;
    Ok(())
}

/// Shows a file or a folder of this machine at `target`.
fn bind(place: &Mount, target: &Path, no_devices: bool) -> Result<()> {
    let shown = place.from.display();
    let data = fs::symlink_metadata(&place.from).with_context(|| format!("{shown} cannot be read"))?;
    files::make(target.parent().unwrap_or(target))?;
    if data.is_symlink() {
        symlink(fs::read_link(&place.from)?, target)?;
        return Ok(());
    }
    if data.is_dir() {
        fs::create_dir_all(target)?;
    } else {
        File::create(target)?;
    }
    mount_bind_recursive(&place.from, target).with_context(|| format!("{shown} cannot be shown"))?;
    let mut flags = MountFlags::BIND | MountFlags::NOSUID;
    flags.set(MountFlags::NODEV, no_devices);
    flags.set(MountFlags::RDONLY, !place.writable);
    // In a user namespace, a remount must repeat the flags that the machine has locked on the mount.
    let remount = |more| mount_remount(target, flags | more, "");
    remount(MountFlags::empty())
        .or_else(|_| remount(MountFlags::NODEV))
        .or_else(|_| remount(MountFlags::NOEXEC | MountFlags::NODEV))
        .with_context(|| format!("{shown} cannot be protected"))
}

/// Limits that the kernel enforces, for each process.
fn set_limits(limits: &Limits) -> Result<()> {
    let each = [
        (Resource::Core, 0),
        (Resource::Cpu, limits.cpu_ms.div_ceil(1_000) + 2),
        (Resource::Fsize, limits.file_mb << 20),
        (Resource::Nofile, 4_096),
        (Resource::Nproc, limits.tasks),
        (Resource::As, limits.address_space_mb << 20),
    ];
    for (resource, most) in each {
        // Where the limit is lower already, it stays.
        let most = rustix::process::getrlimit(resource).maximum.map_or(most, |now| now.min(most));
        // At the first limit of processor time a signal shows why the program ends; at the second the kernel kills it.
        let current = if resource == Resource::Cpu { most.saturating_sub(1) } else { most };
        setrlimit(resource, Rlimit { current: Some(current), maximum: Some(most) })
            .with_context(|| format!("the limit {resource:?} cannot be set to {most}"))?;
    }
    Ok(())
}
