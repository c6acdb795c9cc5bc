//! A process and all below it, as `/proc` shows them.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::DirEntryExt;

/// A process at one moment.
pub struct Process {
    /// Its number.
    pub pid: u32,
    /// Its own time, and that of children that were waited for, in ticks of the clock.
    pub ticks: u64,
    /// Its pages in memory.
    pub resident: u64,
    parent: u32,
    /// When it began, in ticks of the clock.
    began: u64,
}

/// Finds the processes below one, again and again.
pub struct Family {
    first: u32,
    /// Processes that began before the first, and so are never below it: they are not read again. A number that is used again has another inode.
    older: BTreeSet<(u32, u64)>,
}

impl Family {
    /// The family of the process `first`.
    pub fn of(first: u32) -> Self {
        Family { first, older: BTreeSet::new() }
    }

    /// Its processes, with the first one in front; none when that is gone.
    pub fn now(&mut self) -> Vec<Process> {
        let Some(first) = read(self.first) else { return Vec::new() };
        let mut others = Vec::new();
        for entry in fs::read_dir("/proc").into_iter().flatten().flatten() {
            let Some(pid) = entry.file_name().to_str().and_then(|name| name.parse().ok()) else { continue };
            if pid == first.pid || self.older.contains(&(pid, entry.ino())) {
                continue;
            }
            match read(pid) {
                Some(process) if process.began < first.began => drop(self.older.insert((pid, entry.ino()))),
                younger => others.extend(younger),
            }
        }
        let mut family = vec![first];
        let mut at = 0;
        while let Some(parent) = family.get(at).map(|process| process.pid) {
            at += 1;
            family.extend(others.extract_if(.., |process| process.parent == parent));
        }
        family
    }
}

/// Reads a process, unless it is gone. The fields: proc_pid_stat(5).
fn read(pid: u32) -> Option<Process> {
    let stat = fs::read(format!("/proc/{pid}/stat")).ok()?;
    // The name, in parentheses, may hold any bytes.
    let stat = String::from_utf8_lossy(&stat);
    let (_, rest) = stat.rsplit_once(") ")?;
    let fields: Vec<u64> = rest.split(' ').take(22).map(|field| field.parse().unwrap_or(0)).collect();
    let resident = *fields.get(21)?;
    let parent = u32::try_from(fields[1]).unwrap_or(0);
    Some(Process { pid, ticks: fields[11..=14].iter().sum(), resident, parent, began: fields[19] })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{BufRead, BufReader, Write};
    use std::process::{Command, Stdio};

    #[test]
    fn later_child_is_found_whatever_its_name() {
        // The shell starts a child after the first line. The child's name is no UTF-8, and ends like the field that holds it.
        let child = r"printf '\377) x' >/proc/self/comm; echo $$; read line";
        let mut shell = Command::new("sh");
        shell.args(["-c", r#"read line; sh -c "$0"; exit"#, child]);
        let mut shell = shell.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut family = Family::of(shell.id());
        let mut pids = || family.now().iter().map(|process| process.pid).collect::<Vec<_>>();
        assert_eq!(pids(), [shell.id()]);
        shell.stdin.as_ref().unwrap().write_all(b"\n").unwrap();
        let said = BufReader::new(shell.stdout.take().unwrap()).lines().next().unwrap().unwrap();
        assert_eq!(pids(), [shell.id(), said.parse().unwrap()]);
        drop(shell.stdin.take());
        shell.wait().unwrap();
        assert_eq!(pids(), [0; 0]);
        assert!(!family.older.is_empty(), "the older processes are remembered");
    }
}
