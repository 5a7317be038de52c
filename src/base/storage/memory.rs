//! An in-memory disk, mainly for tests and simulations. It can fail, be full, and lose unsynced writes when the power
//! is cut.

use std::{collections::BTreeMap, io, sync::Arc};

use parking_lot::{Mutex, MutexGuard};
use redb::{BackendError, Builder, Database, DatabaseError, StorageBackend};

use super::{
    Overlay,
    disk::{DATABASE, Disk, FailedSync, Fill, JOURNAL, SmallFiles},
    journal::JOURNAL_BYTES,
};

/// The size of the pieces in which a loss of power keeps or drops unsynced writes, as on a real disk.
const SECTOR: usize = 512;

/// An in-memory [`Disk`] that can simulate write failures and a loss of power. Clones share the same disk.
#[derive(Clone, Debug, Default)]
pub struct MemoryDisk(Arc<Mutex<Image>>);

#[derive(Clone, Debug, Default)]
struct Image {
    /// The two simulated database files: the one in use, and the one that is to replace it.
    databases: [FileImage; 2],
    /// The index in `databases` of the database in use.
    current: usize,
    journal: FileImage,
    files: BTreeMap<String, Vec<u8>>,
    /// The number of power losses so far. Files that were opened before the last one return errors.
    cycle: u64,
    failure: Option<io::ErrorKind>,
    /// The number of writes that still succeed before the simulated disk begins to fail with the error in `failure`.
    writes_before_failure: u64,
}

#[derive(Clone, Debug, Default)]
struct FileImage {
    /// The content that a read sees now, or `None` if the file does not exist.
    bytes: Option<Vec<u8>>,
    /// The content as of the last sync, which survives a loss of power.
    synced: Option<Vec<u8>>,
    unsynced: Vec<Change>,
}

#[derive(Clone, Copy, Debug)]
enum Which {
    Database(usize),
    Journal,
}

#[derive(Clone, Debug)]
enum Change {
    Write(usize, Vec<u8>),
    Length(usize),
}

impl MemoryDisk {
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    fn image(&self) -> MutexGuard<'_, Image> {
        self.0.lock()
    }

    /// Returns an independent disk with the same content, like a snapshot of a volume.
    #[must_use]
    pub fn copy(&self) -> Self {
        MemoryDisk(Arc::new(Mutex::new(self.image().clone())))
    }

    /// Makes every write fail with `failure`, after `writes_before_failure` more writes have succeeded. `None` repairs
    /// the disk.
    pub fn fail(&self, failure: Option<io::ErrorKind>, writes_before_failure: u64) {
        let mut image = self.image();
        image.failure = failure;
        image.writes_before_failure = writes_before_failure;
    }

    /// Blocks every access to the disk until the returned sender is dropped, at most for `limit`.
    #[cfg(test)]
    pub(crate) fn freeze(&self, limit: std::time::Duration) -> std::sync::mpsc::Sender<()> {
        let (frozen, is_frozen) = std::sync::mpsc::channel();
        let (thaw, thawed) = std::sync::mpsc::channel();
        let disk = self.clone();
        std::thread::spawn(move || {
            let _image = disk.image();
            let _ = frozen.send(());
            let _ = thawed.recv_timeout(limit);
        });

        let _ = is_frozen.recv();
        thaw
    }

    /// Cuts the power. `survives` decides for each sector that was written since the last sync whether it is kept.
    /// Files that are open return errors from now on.
    pub fn lose_power(&self, mut survives: impl FnMut() -> bool) {
        let mut image = self.image();
        image.cycle += 1;
        image.journal.apply_power_loss(&mut survives);
        for database in &mut image.databases {
            database.apply_power_loss(&mut survives);
        }
    }

    /// Creates an empty database as the database file with the index `slot`. It is built on another disk and copied
    /// here when it is complete, so that a failure leaves no partial file.
    fn make_database(&self, builder: &Builder, slot: usize) -> Result<(), DatabaseError> {
        let aside = MemoryDisk::new();
        builder.create_with_backend(aside.handle(Which::Database(0)))?.close()?;
        let [made, _] = &mut aside.image().databases;
        let bytes = made.bytes.take().unwrap_or_default();

        let mut image = self.image();
        image.may_write()?;
        *image.file(Which::Database(slot)) = FileImage::durable(bytes);
        Ok(())
    }

    fn database(&self, builder: &Builder, slot: usize) -> Result<Database, DatabaseError> {
        builder.create_with_backend(self.handle(Which::Database(slot)))
    }

    /// Overwrites the database file with `bytes`.
    pub fn set_database(&self, bytes: Vec<u8>) {
        *self.image().database() = FileImage::durable(bytes);
    }

    /// Returns the content of the database file, or `None` if it does not exist.
    #[must_use]
    pub fn database_bytes(&self) -> Option<Vec<u8>> {
        self.image().database().bytes.clone()
    }

    /// Returns the size in bytes of each file, by its path.
    #[must_use]
    pub fn sizes(&self) -> BTreeMap<String, usize> {
        let image = self.image();
        let size = |file: &FileImage| file.bytes.as_ref().map_or(0, Vec::len);

        let mut sizes: BTreeMap<_, _> = image.files.iter().map(|(path, bytes)| (path.clone(), bytes.len())).collect();
        sizes.insert(DATABASE.to_owned(), size(&image.databases[image.current]));
        sizes.insert(JOURNAL.to_owned(), size(&image.journal));
        sizes
    }

    fn handle(&self, which: Which) -> Handle {
        Handle { disk: self.clone(), cycle: self.image().cycle, which }
    }

    /// Overwrites the small file `name` with `bytes`.
    pub fn set_file(&self, name: &str, bytes: Vec<u8>) {
        self.image().files.insert(name.to_owned(), bytes);
    }
}

impl FileImage {
    fn durable(bytes: Vec<u8>) -> Self {
        FileImage { synced: Some(bytes.clone()), bytes: Some(bytes), unsynced: Vec::new() }
    }

    /// Simulates a loss of power for this file. `survives` decides for each sector that was written since the last sync
    /// whether it is kept.
    fn apply_power_loss(&mut self, survives: &mut impl FnMut() -> bool) {
        if self.bytes.is_none() {
            return;
        }

        let mut bytes = self.synced.take().unwrap_or_default();
        for change in std::mem::take(&mut self.unsynced) {
            apply_some(&mut bytes, &change, survives);
        }
        *self = FileImage::durable(bytes);
    }

    fn sync(&mut self) {
        let mut bytes = self.synced.take().unwrap_or_default();
        for change in std::mem::take(&mut self.unsynced) {
            apply_some(&mut bytes, &change, &mut || true);
        }
        self.synced = Some(bytes);
    }
}

impl Image {
    fn file(&mut self, which: Which) -> &mut FileImage {
        let [first, second] = &mut self.databases;
        match which {
            Which::Database(0) => first,
            Which::Database(_) => second,
            Which::Journal => &mut self.journal,
        }
    }

    fn database(&mut self) -> &mut FileImage {
        self.file(Which::Database(self.current))
    }

    fn may_write(&mut self) -> io::Result<()> {
        match (self.failure, self.writes_before_failure.checked_sub(1)) {
            (None, _) => Ok(()),
            (Some(_), Some(left)) => {
                self.writes_before_failure = left;
                Ok(())
            }
            (Some(failure), None) => Err(failure.into()),
        }
    }
}

fn apply_some(bytes: &mut Vec<u8>, change: &Change, survives: &mut impl FnMut() -> bool) {
    match change {
        Change::Length(length) => {
            if survives() {
                bytes.resize(*length, 0);
            }
        }
        Change::Write(offset, data) => {
            for (index, sector) in data.chunks(SECTOR).enumerate() {
                if survives() {
                    overwrite(bytes, offset + index * SECTOR, sector);
                }
            }
        }
    }
}

fn overwrite(bytes: &mut Vec<u8>, offset: usize, data: &[u8]) {
    let end = offset + data.len();
    if bytes.len() < end {
        bytes.resize(end, 0);
    }
    bytes[offset..end].copy_from_slice(data);
}

fn offset_of(offset: u64) -> io::Result<usize> {
    usize::try_from(offset).map_err(io::Error::other)
}

/// An open file on a [`MemoryDisk`].
#[derive(Debug)]
struct Handle {
    disk: MemoryDisk,
    cycle: u64,
    which: Which,
}

impl Handle {
    fn image(&self) -> io::Result<MutexGuard<'_, Image>> {
        let image = self.disk.image();
        if image.cycle == self.cycle { Ok(image) } else { Err(io::Error::other("the power was cut")) }
    }

    fn change(&self, change: Change) -> io::Result<()> {
        let mut image = self.image()?;
        image.may_write()?;

        let file = image.file(self.which);
        apply_some(file.bytes.get_or_insert_default(), &change, &mut || true);
        file.unsynced.push(change);
        Ok(())
    }
}

impl StorageBackend for Handle {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.image()?.file(self.which).bytes.as_ref().map_or(0, Vec::len) as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let offset = offset_of(offset)?;
        let mut image = self.image()?;
        let bytes = image.file(self.which).bytes.as_ref().and_then(|bytes| bytes.get(offset..offset + out.len()));
        out.copy_from_slice(bytes.ok_or(io::Error::from(io::ErrorKind::UnexpectedEof))?);
        Ok(())
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        Ok(self.change(Change::Length(offset_of(len)?))?)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let mut image = self.image()?;
        let refused = image.may_write();
        let file = image.file(self.which);
        match refused {
            Ok(()) => file.sync(),
            // Like a real system: the writes can still be read, but never reach the disk.
            Err(_) => file.unsynced.clear(),
        }
        Ok(refused.map_err(FailedSync::mark)?)
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        Ok(self.change(Change::Write(offset_of(offset)?, data.to_vec()))?)
    }
}

impl SmallFiles for MemoryDisk {
    fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        Ok(self.image().files.get(name).cloned())
    }

    fn replace(&self, name: &str, fill: Fill<'_>) -> io::Result<u64> {
        let mut content = Vec::new();
        fill(&mut content)?;

        let mut image = self.image();
        image.may_write()?;
        let size = content.len() as u64;
        image.files.insert(name.to_owned(), content);
        Ok(size)
    }

    fn path_of(&self, name: &str) -> String {
        name.to_owned()
    }
}

impl Disk for MemoryDisk {
    fn open_database(&self, builder: &Builder) -> Result<Database, DatabaseError> {
        let slot = self.image().current;
        if self.image().database().bytes.as_ref().is_none_or(Vec::is_empty) {
            self.make_database(builder, slot)?;
        }
        self.database(builder, slot)
    }

    fn database_overlay(&self) -> io::Result<Option<Overlay>> {
        Ok(self.database_bytes().filter(|bytes| !bytes.is_empty()).map(Overlay::of_bytes))
    }

    fn database_size(&self) -> u64 {
        self.image().database().bytes.as_ref().map_or(0, |bytes| bytes.len() as u64)
    }

    fn new_database(&self, builder: &Builder) -> Result<Database, DatabaseError> {
        let slot = 1 - self.image().current;
        self.make_database(builder, slot)?;
        self.database(builder, slot)
    }

    fn replace_database(&self, keep_old: bool) -> io::Result<Option<String>> {
        let mut image = self.image();
        image.may_write()?;

        let old = std::mem::take(image.database());
        image.current = 1 - image.current;
        let Some(bytes) = old.bytes else { return Ok(None) };
        if !keep_old {
            return Ok(None);
        }

        let name = super::damage::damaged_file_name(DATABASE, |name| image.files.contains_key(name));
        image.files.insert(name.clone(), bytes);
        Ok(Some(name))
    }

    fn open_journal(&self) -> io::Result<Box<dyn StorageBackend>> {
        let mut image = self.image();
        if image.journal.bytes.is_none() {
            image.may_write()?;
            image.journal = FileImage::durable(vec![0; JOURNAL_BYTES]);
        }
        drop(image);

        Ok(Box::new(self.handle(Which::Journal)))
    }

    fn journal_bytes(&self) -> io::Result<Option<Vec<u8>>> {
        Ok(self.image().journal.bytes.clone())
    }

    fn append(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        let mut image = self.image();
        image.may_write()?;
        image.files.entry(name.to_owned()).or_default().extend_from_slice(bytes);
        Ok(())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        let mut image = self.image();
        image.may_write()?;
        image.files.remove(name);
        Ok(())
    }

    fn list(&self, directory: &str) -> io::Result<Vec<(String, u64)>> {
        let image = self.image();
        let inside = |(name, bytes): (&String, &Vec<u8>)| {
            let (parent, name) = name.rsplit_once('/')?;
            (parent == directory).then(|| (name.to_owned(), bytes.len() as u64))
        };
        Ok(image.files.iter().filter_map(inside).collect())
    }
}
