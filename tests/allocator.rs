//! This test measures the whole process, so it has its own.

#![cfg(target_os = "linux")]

use carillon::base::allocator;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[test]
fn a_purge_returns_freed_memory_at_once() {
    let resident_mib = || {
        let status = std::fs::read_to_string("/proc/self/status").unwrap();
        let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:")).unwrap();
        line.trim_end_matches("kB").trim().parse::<usize>().unwrap() / 1024
    };
    let before = resident_mib();
    for size in [256, 64 << 10, 16 << 20] {
        let blocks: Vec<Vec<u8>> = (0..(64 << 20) / size).map(|_| vec![1; size]).collect();
        assert!(resident_mib() >= before + 56, "blocks of {size} bytes take no memory");
        drop(std::hint::black_box(blocks));
        allocator::purge();
        let after = resident_mib();
        assert!(after <= before + 8, "blocks of {size} bytes: {before} MiB before, and {after} MiB after");
    }
}
