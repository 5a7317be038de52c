//! A disk for dry runs. It reads a storage path as a start would, but neither changes nor locks it: all writes are
//! discarded.

use std::{io, path::Path};

use redb::{Builder, Database, DatabaseError, StorageBackend};

use super::{Directory, Disk, FileTimes, OpenError, Overlay, SmallFiles, disk::Fill, journal::JOURNAL_BYTES};

pub struct DryRunDisk(Directory);

impl DryRunDisk {
    /// Opens the storage path `path` without creating, changing or locking it.
    ///
    /// # Errors
    /// Fails in the same cases as [`Directory::create`].
    pub fn new(path: &Path) -> Result<Self, OpenError> {
        Directory::uncreated(path).map(DryRunDisk)
    }
}

impl SmallFiles for DryRunDisk {
    fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        self.0.read(name)
    }

    fn replace(&self, _: &str, fill: Fill<'_>) -> io::Result<u64> {
        let mut bytes = Vec::new();
        fill(&mut bytes).map(|()| bytes.len() as u64)
    }

    fn path_of(&self, name: &str) -> String {
        self.0.path_of(name)
    }
}

impl Disk for DryRunDisk {
    fn open_database(&self, builder: &Builder) -> Result<Database, DatabaseError> {
        match self.database_overlay()? {
            Some(file) => builder.create_with_backend(file),
            None => self.new_database(builder),
        }
    }

    fn database_overlay(&self) -> io::Result<Option<Overlay>> {
        self.0.database_overlay()
    }

    fn database_size(&self) -> u64 {
        self.0.database_size()
    }

    fn new_database(&self, builder: &Builder) -> Result<Database, DatabaseError> {
        builder.create_with_backend(Overlay::of_bytes(Vec::new()))
    }

    fn replace_database(&self, _: bool) -> io::Result<Option<String>> {
        Ok(None)
    }

    fn open_journal(&self) -> io::Result<Box<dyn StorageBackend>> {
        Ok(Box::new(Overlay::of_bytes(vec![0; JOURNAL_BYTES])))
    }

    fn journal_bytes(&self) -> io::Result<Option<Vec<u8>>> {
        self.0.journal_bytes()
    }

    fn append(&self, _: &str, _: &[u8]) -> io::Result<()> {
        Ok(())
    }

    fn remove(&self, _: &str) -> io::Result<()> {
        Ok(())
    }

    fn list(&self, directory: &str) -> io::Result<Vec<(String, u64)>> {
        self.0.list(directory)
    }

    fn times(&self, name: &str) -> Option<FileTimes> {
        self.0.times(name)
    }
}
