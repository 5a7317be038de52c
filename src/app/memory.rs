//! Finds out how much memory this process may use, and derives its memory plan from that.

use std::path::Path;

use crate::{
    base::{files::read_kernel_file, memory_plan::MemoryPlan},
    config::server_flags::Options,
};

/// The shares of memory, and the maximum size of a request body in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Memory {
    pub plan: MemoryPlan,
    pub body: usize,
}

impl Memory {
    /// Derives the limits from the flags, or else from the `available` bytes of memory, which are `None` if not known.
    pub fn of(options: &Options, available: Option<u64>) -> Self {
        let limit = |bytes: u64| usize::try_from(bytes).ok().filter(|bytes| *bytes > 0).unwrap_or(usize::MAX);
        let plan = match (options.alerts_memory_max, available) {
            (Some(budget), _) => MemoryPlan { alerts: limit(budget) },
            (None, Some(available)) => MemoryPlan::within(limit(available)),
            (None, None) => MemoryPlan::UNLIMITED,
        };
        Memory { plan, body: options.web.body_bytes_max.map_or(plan.request_body(), limit) }
    }
}

/// Returns the bytes of memory that the process may use: the lowest limit of its cgroups (v1 or v2) and of the machine.
/// `root` is `/` except in tests.
pub(super) fn available(root: &Path) -> Option<u64> {
    let mut limits = Vec::from_iter(of_machine(root));

    let groups = read_kernel_file(root.join("proc/self/cgroup"));
    for line in groups.as_deref().unwrap_or("0::/\n1:memory:/").lines() {
        let mut fields = line.splitn(3, ':').skip(1);
        if let Some(controllers) = fields.next()
            && let Some(group) = fields.next()
        {
            limits.extend(of_cgroup(root, controllers, group));
        }
    }

    limits.into_iter().min()
}

fn of_machine(root: &Path) -> Option<u64> {
    let figures = read_kernel_file(root.join("proc/meminfo")).unwrap_or_default();
    let total = |line: &str| line.strip_circumfix("MemTotal:", "kB")?.trim().parse::<u64>().ok();

    // `/proc/meminfo` is preferred, because LXC puts its limit there. A systemd unit with `ProcSubset=pid` hides it.
    figures.lines().find_map(total).map(|kibibytes| kibibytes.saturating_mul(1024)).or_else(installed)
}

/// Returns the lowest memory limit of the cgroup `group` and its parents. `controllers` is empty for cgroup v2.
fn of_cgroup(root: &Path, controllers: &str, group: &str) -> Option<u64> {
    let (mount, files): (_, &[&str]) = match controllers {
        "" => ("sys/fs/cgroup", &["memory.max", "memory.high"]),
        _ if controllers.split(',').any(|name| name == "memory") => {
            ("sys/fs/cgroup/memory", &["memory.limit_in_bytes"])
        }
        _ => return None,
    };

    // In a container the path may be the host's, and the mount's root is the container's group.
    let mut limits = Vec::new();
    for group in Path::new(group.trim_start_matches('/')).ancestors() {
        let folder = root.join(mount).join(group);
        let read = |file: &str| read_kernel_file(folder.join(file)).unwrap_or_default();
        limits.extend(files.iter().filter_map(|file| read(file).trim().parse::<u64>().ok()));

        if !controllers.is_empty() {
            // Cgroup v1 also reports the limit of a parent that the container cannot see.
            let inherited = |line: &str| line.strip_prefix("hierarchical_memory_limit ")?.parse::<u64>().ok();
            limits.extend(read("memory.stat").lines().find_map(inherited));
        }
    }
    limits.into_iter().min()
}

#[cfg(target_os = "linux")]
fn installed() -> Option<u64> {
    let system = rustix::system::sysinfo();
    u64::try_from(u128::from(system.totalram) * u128::from(system.mem_unit)).ok()
}

/// Returns the machine's memory in bytes on macOS. It runs `sysctl` once, because the system call would need `unsafe`.
#[cfg(not(target_os = "linux"))]
fn installed() -> Option<u64> {
    static BYTES: std::sync::OnceLock<Option<u64>> = std::sync::OnceLock::new();

    *BYTES.get_or_init(|| {
        let output = std::process::Command::new("/usr/sbin/sysctl").args(["-n", "hw.memsize"]).output().ok()?;
        String::from_utf8_lossy(&output.stdout).trim().parse().ok()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn available_with(files: &[(&str, &str)]) -> Option<u64> {
        let root = tempfile::tempdir().unwrap();
        for (name, text) in files.iter().chain(&[("proc/meminfo", "MemTotal:        8000 kB\nMemFree: 1 kB\n")]) {
            let path = root.path().join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        available(root.path())
    }

    #[test]
    fn the_lowest_limit_of_any_cgroup_and_of_the_machine_counts() {
        let groups = "proc/self/cgroup";
        let machine = Some(8000 * 1024);
        assert_eq!(available_with(&[]), machine);
        assert_eq!(available_with(&[(groups, "0::/\n"), ("sys/fs/cgroup/memory.max", "max\n")]), machine);
        assert_eq!(available_with(&[(groups, "0::/\n"), ("sys/fs/cgroup/memory.max", "5000\n")]), Some(5000));

        let nested = [
            (groups, "0::/a/b:c\n"),
            ("sys/fs/cgroup/a/memory.high", "4000\n"),
            ("sys/fs/cgroup/a/b:c/memory.max", "6000\n"),
        ];
        assert_eq!(available_with(&nested), Some(4000));

        let v1 = (groups, "5:cpu:/x\n4:memory:/docker/1f\n0::/\n");
        let limit = "sys/fs/cgroup/memory/memory.limit_in_bytes";
        assert_eq!(available_with(&[v1, (limit, "3000\n")]), Some(3000));
        assert_eq!(available_with(&[v1, (limit, "9223372036854771712\n")]), machine);
    }

    #[test]
    fn flags_win_over_the_share_and_zero_is_no_limit() {
        let of = |flags: &str, available| Memory::of(&Options::of_line(flags).unwrap(), available);
        assert_eq!(of("", Some(384 << 20)), Memory { plan: MemoryPlan { alerts: 64 << 20 }, body: 32 << 20 });
        assert_eq!(of("", Some(1536 << 20)), Memory { plan: MemoryPlan { alerts: 256 << 20 }, body: 128 << 20 });
        assert_eq!(
            of("--alerts.max-memory=0", Some(256 << 20)),
            Memory { plan: MemoryPlan { alerts: usize::MAX }, body: 256 << 20 }
        );
        assert_eq!(
            of("--alerts.max-memory=8Mi --web.max-request-size=1MB", None),
            Memory { plan: MemoryPlan { alerts: 8 << 20 }, body: 1 << 20 }
        );
    }
}
