//! Reads the files that an operator names, with a size limit. A wrong path may lead to a disk image, or to a device
//! that never ends. Also reads the kernel's files, which declare no length.

use std::{
    fs::File,
    io::{self, Read},
    path::Path,
};

use super::encoding;

/// The maximum size of a configuration file, in MiB. For comparison, 5,000 receivers with their routes take 1 MB, or
/// 30 MB if each has its certificates inline.
pub const CONFIG_MIB_MAX: u64 = 64;

/// Reads a configuration file of any kind.
///
/// # Errors
/// Fails if the file cannot be read, and with [`io::ErrorKind::FileTooLarge`] if it exceeds the size limit.
pub fn read_config(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    read_within(&File::open(path)?, CONFIG_MIB_MAX << 20)?.ok_or_else(|| {
        let text = format!("larger than {CONFIG_MIB_MAX} MiB, the limit for a configuration file");
        io::Error::new(io::ErrorKind::FileTooLarge, text)
    })
}

/// Reads a configuration file as text.
///
/// # Errors
/// Fails if [`read_config`] does, or if the file has invalid bytes.
pub fn read_config_text(path: impl AsRef<Path>) -> io::Result<String> {
    encoding::text_of(&read_config(path)?).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

/// Reads all of `file`, or returns `None` if it has more than `bytes_max` bytes.
///
/// # Errors
/// Fails if the file cannot be read.
pub fn read_within(file: &File, bytes_max: u64) -> io::Result<Option<Vec<u8>>> {
    let declared = file.metadata().map_or(0, |data| data.len());
    if declared > bytes_max {
        return Ok(None);
    }

    // Pipes and devices declare no length.
    let mut bytes = Vec::with_capacity(usize::try_from(declared).unwrap_or(0));
    file.take(bytes_max).read_to_end(&mut bytes)?;

    let has_more = bytes.len() as u64 == bytes_max && io::copy(&mut file.take(1), &mut io::sink())? > 0;
    Ok(if has_more { None } else { Some(bytes) })
}

/// Reads a file of `/proc` or `/sys`, or returns `None` if it cannot be read. Without a length to go by,
/// [`std::fs::read_to_string`] would begin with 32 bytes and make a system call for each doubling.
pub fn read_kernel_file(path: impl AsRef<Path>) -> Option<String> {
    let mut text = String::with_capacity(8 << 10);
    // `take` saves the two system calls with which a `File` asks for its length.
    File::open(path).ok()?.take(u64::MAX).read_to_string(&mut text).ok()?;
    Some(text)
}

#[cfg(test)]
mod tests {
    use std::{io::Write as _, os::fd::OwnedFd};

    use super::*;

    #[cfg(target_os = "linux")]
    #[test]
    fn a_file_of_the_kernel_is_read_in_one_piece() {
        let reads_so_far = || {
            let counts = read_kernel_file("/proc/thread-self/io").unwrap();
            counts.lines().find_map(|line| line.strip_prefix("syscr: ")?.parse::<u64>().ok()).unwrap()
        };

        let before = reads_so_far();
        assert!(read_kernel_file("/proc/meminfo").unwrap().contains("SwapTotal:"));
        assert_eq!(reads_so_far() - before, 4, "the text and the end, of the counts and of `meminfo`");
    }

    #[test]
    fn a_file_or_a_pipe_may_have_exactly_the_limit() {
        for (text, fits) in [("", true), ("1234", true), ("12345", false)] {
            let regular = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&regular, text).unwrap();
            let (pipe, mut writer) = io::pipe().unwrap();
            writer.write_all(text.as_bytes()).unwrap();
            drop(writer);

            for file in [regular.reopen().unwrap(), OwnedFd::from(pipe).into()] {
                assert_eq!(read_within(&file, 4).unwrap().as_deref(), fits.then_some(text.as_bytes()));
            }
        }
    }
}
