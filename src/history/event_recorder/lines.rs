//! The outputs that write one event per line: files and standard output. A file is reopened if it was renamed or
//! removed, as by log rotation.

use std::{
    fs::{File, OpenOptions},
    io::{self, Write as _},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

#[derive(Debug)]
pub enum LineOutput {
    File(FileOutput),
    Stdout,
}

#[derive(Debug)]
pub struct FileOutput {
    path: PathBuf,
    /// The open file, or `None` if it could not be reopened after a rotation.
    file: Option<File>,
}

impl LineOutput {
    /// Writes `lines`, which must end with a newline.
    pub fn write(&mut self, lines: &[u8]) -> io::Result<()> {
        match self {
            LineOutput::File(output) => output.write(lines),
            LineOutput::Stdout => {
                let mut out = io::stdout().lock();
                out.write_all(lines)?;
                out.flush()
            }
        }
    }
}

impl FileOutput {
    pub fn open(path: &Path) -> io::Result<Self> {
        Ok(FileOutput { path: path.to_owned(), file: Some(append(path)?) })
    }

    fn write(&mut self, lines: &[u8]) -> io::Result<()> {
        if !self.is_in_place() {
            self.file = None;
        }

        let file = match &mut self.file {
            Some(file) => file,
            none => none.insert(append(&self.path)?),
        };
        file.write_all(lines)
    }

    fn is_in_place(&self) -> bool {
        let Some(file) = &self.file else { return false };
        let Ok(own) = file.metadata() else { return false };
        let Ok(there) = std::fs::metadata(&self.path) else { return false };

        (own.dev(), own.ino()) == (there.dev(), there.ino())
    }
}

fn append(path: &Path) -> io::Result<File> {
    OpenOptions::new().append(true).create(true).open(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rotated_file_is_reopened() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("events.jsonl");
        let mut output = LineOutput::File(FileOutput::open(&path).unwrap());
        output.write(b"1\n").unwrap();

        std::fs::rename(&path, directory.path().join("old")).unwrap();
        output.write(b"2\n").unwrap();
        output.write(b"3\n").unwrap();

        std::fs::remove_file(&path).unwrap();
        output.write(b"4\n").unwrap();

        let read = |name: &str| std::fs::read_to_string(directory.path().join(name)).unwrap();
        assert_eq!((read("old").as_str(), read("events.jsonl").as_str()), ("1\n", "4\n"));
    }

    #[test]
    fn a_missing_directory_is_an_error() {
        assert!(FileOutput::open(Path::new("/nowhere/events.jsonl")).is_err());
    }
}
