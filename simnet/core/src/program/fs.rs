//! `tokio::fs` of a simulated program. A crash may lose changes that were not synced; a sync covers all files of the node.
//!
//! A node begins with an empty disk. A new file or folder makes the folders above it, since the program may count on `/tmp` or `/var/lib`.

use super::disk::{Change, Disk, FileId, text_of};
use super::here::{self, Act, Here};
use std::future::poll_fn;
use std::io::{Error, ErrorKind, IoSlice, Result, SeekFrom};
use std::path::Path;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncSeek, AsyncWrite, ReadBuf};

pub use super::folders::{
    DirEntry, ReadDir, create_dir, create_dir_all, read_dir, remove_dir, remove_dir_all,
};

/// The longest file.
const LONGEST: u64 = 1 << 30;

/// Uses the disk after other tasks have run. tokio does such work on another thread, so races between tasks must show here too.
pub(super) async fn on_disk<T>(using: impl FnOnce(&mut Here) -> T) -> T {
    super::tokio::task::yield_now().await;
    here::with(using)
}

/// Carries a change out, and logs it.
pub(super) fn change(here: &mut Here, change: Change) {
    here.disk.apply(&change);
    here.act(Act::Write(change));
}

/// Waits until all that the program has written is durable.
async fn sync() -> Result<()> {
    let number = here::with(|here| {
        here.disk.syncs.begun += 1;
        let number = here.disk.syncs.begun;
        here.act(Act::Sync(number));
        number
    });
    poll_fn(|context| {
        here::with(|here| {
            let syncs = &mut here.disk.syncs;
            if syncs.ended >= number {
                return Poll::Ready(Ok(()));
            }
            syncs.waiting.insert(number, context.waker().clone());
            Poll::Pending
        })
    })
    .await
}

/// How a file is opened.
#[derive(Clone, Debug, Default)]
pub struct OpenOptions {
    read: bool,
    write: bool,
    append: bool,
    truncate: bool,
    create: bool,
    create_new: bool,
}

macro_rules! options {
    ($($option:ident: $doc:literal),*) => {$(
        #[doc = $doc]
        pub fn $option(&mut self, $option: bool) -> &mut Self {
            self.$option = $option;
            self
        }
    )*};
}

impl OpenOptions {
    /// None is set.
    pub fn new() -> Self {
        Self::default()
    }

    options! {
        read: "Whether it can be read.",
        write: "Whether it can be written.",
        append: "Whether each write goes to its end.",
        truncate: "Whether it is emptied.",
        create: "Whether a missing file is made.",
        create_new: "Whether the file must be new."
    }

    /// Opens a file.
    ///
    /// # Errors
    /// When the file is missing, is there already, or the options contradict each other.
    pub async fn open(&self, path: impl AsRef<Path>) -> Result<File> {
        let path = text_of(path.as_ref());
        let writes = self.write || self.append;
        let changes = self.create || self.create_new || self.truncate;
        if !writes && (changes || !self.read) {
            let text =
                "expected `read`, `write` or `append`; `create` and `truncate` need one of the last two";
            return Err(Error::new(ErrorKind::InvalidInput, text));
        }
        let file = on_disk(|here| match here.disk.find(&path) {
            Some(_) if self.create_new => Err(ErrorKind::AlreadyExists.into()),
            Some(file) => {
                if self.truncate {
                    change(here, Change::Resize { file, length: 0 });
                }
                Ok(Some(file))
            }
            None if here.disk.is_folder(&path) && writes => Err(ErrorKind::IsADirectory.into()),
            None if here.disk.is_folder(&path) => Ok(None),
            None if self.create || self.create_new => {
                let file = here.disk.new_file();
                change(here, Change::Link { path, file });
                Ok(Some(file))
            }
            None => here.disk.must_find(&path).map(Some),
        })
        .await?;
        Ok(File { file, place: 0, reads: self.read, writes, appends: self.append })
    }
}

/// An open file, or an open folder, which can only be synced.
#[derive(Debug)]
pub struct File {
    file: Option<FileId>,
    place: u64,
    reads: bool,
    writes: bool,
    appends: bool,
}

impl File {
    /// Opens a file to read it.
    ///
    /// # Errors
    /// When it is missing.
    pub async fn open(path: impl AsRef<Path>) -> Result<File> {
        OpenOptions::new().read(true).open(path).await
    }

    /// Opens an empty file to write it; what was there before is gone.
    ///
    /// # Errors
    /// When the path is a folder.
    pub async fn create(path: impl AsRef<Path>) -> Result<File> {
        OpenOptions::new().write(true).create(true).truncate(true).open(path).await
    }

    /// Opens a file that must be new.
    ///
    /// # Errors
    /// When it is there already.
    pub async fn create_new(path: impl AsRef<Path>) -> Result<File> {
        OpenOptions::new().read(true).write(true).create_new(true).open(path).await
    }

    /// Options for opening a file.
    pub fn options() -> OpenOptions {
        OpenOptions::new()
    }

    /// Waits until all that this node has written is durable. It never fails: a disk that is full or broken stops the node.
    pub async fn sync_all(&self) -> Result<()> {
        sync().await
    }

    /// The same as [`sync_all`](File::sync_all).
    pub async fn sync_data(&self) -> Result<()> {
        sync().await
    }

    /// Cuts the file, or fills it up with zeros.
    ///
    /// # Errors
    /// When it was not opened to be written, or the length is over 1 GiB.
    pub async fn set_len(&self, length: u64) -> Result<()> {
        let file = self.writable()?;
        fits(length)?;
        here::with(|here| change(here, Change::Resize { file, length }));
        Ok(())
    }

    /// The length and kind of the file.
    pub async fn metadata(&self) -> Result<Metadata> {
        Ok(here::with(|here| Metadata::of(&here.disk, self.file)))
    }

    fn writable(&self) -> Result<FileId> {
        self.file.filter(|_| self.writes).ok_or_else(|| not_opened("write"))
    }

    fn readable(&self) -> Result<FileId> {
        self.file.filter(|_| self.reads).ok_or_else(|| not_opened("read"))
    }

    fn write(&mut self, slices: &[&[u8]]) -> Result<usize> {
        let file = self.writable()?;
        here::with(|here| {
            let at = if self.appends { here.disk.contents(file).len() as u64 } else { self.place };
            let bytes = slices.concat();
            let length = bytes.len();
            fits(at + length as u64)?;
            change(here, Change::Write { file, at, bytes });
            self.place = at + length as u64;
            Ok(length)
        })
    }
}

fn not_opened(to: &str) -> Error {
    Error::new(ErrorKind::PermissionDenied, format!("the file was not opened to {to}"))
}

fn fits(length: u64) -> Result<()> {
    if length <= LONGEST { Ok(()) } else { Err(ErrorKind::FileTooLarge.into()) }
}

impl AsyncRead for File {
    fn poll_read(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<Result<()>> {
        let file = self.readable()?;
        here::with(|here| {
            let contents = here.disk.contents(file);
            let rest = contents.get(self.place as usize..).unwrap_or_default();
            let bytes = &rest[..rest.len().min(buffer.remaining())];
            buffer.put_slice(bytes);
            self.place += bytes.len() as u64;
        });
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for File {
    fn poll_write(mut self: Pin<&mut Self>, _: &mut Context<'_>, bytes: &[u8]) -> Poll<Result<usize>> {
        Poll::Ready(self.write(&[bytes]))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<Result<usize>> {
        let slices: Vec<&[u8]> = slices.iter().map(|slice| &**slice).collect();
        Poll::Ready(self.write(&slices))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Result<()>> {
        Poll::Ready(Ok(()))
    }
}

impl AsyncSeek for File {
    fn start_seek(mut self: Pin<&mut Self>, to: SeekFrom) -> Result<()> {
        let length = || here::with(|here| self.file.map_or(0, |file| here.disk.contents(file).len() as u64));
        let place = match to {
            SeekFrom::Start(place) => Some(place),
            SeekFrom::End(offset) => length().checked_add_signed(offset),
            SeekFrom::Current(offset) => self.place.checked_add_signed(offset),
        };
        self.place = place
            .ok_or_else(|| Error::new(ErrorKind::InvalidInput, "a place before the file's beginning"))?;
        Ok(())
    }

    fn poll_complete(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Result<u64>> {
        Poll::Ready(Ok(self.place))
    }
}

/// What is known of a file.
#[derive(Clone, Copy, Debug)]
pub struct Metadata {
    /// `None` for a folder.
    length: Option<u64>,
}

#[expect(clippy::len_without_is_empty, reason = "the standard library's has none")]
impl Metadata {
    fn of(disk: &Disk, file: Option<FileId>) -> Self {
        Metadata { length: file.map(|file| disk.contents(file).len() as u64) }
    }

    /// The length in bytes.
    pub fn len(&self) -> u64 {
        self.length.unwrap_or_default()
    }

    /// Whether it is a file.
    pub fn is_file(&self) -> bool {
        self.length.is_some()
    }

    /// Whether it is a folder.
    pub fn is_dir(&self) -> bool {
        self.length.is_none()
    }
}

/// The length and kind of a file.
///
/// # Errors
/// When it is missing.
pub async fn metadata(path: impl AsRef<Path>) -> Result<Metadata> {
    File::open(path).await?.metadata().await
}

/// Whether there is a file or folder of this name.
pub async fn try_exists(path: impl AsRef<Path>) -> Result<bool> {
    let path = text_of(path.as_ref());
    Ok(on_disk(|here| here.disk.find(&path).is_some() || here.disk.is_folder(&path)).await)
}

/// The bytes of a file.
///
/// # Errors
/// When it is missing.
pub async fn read(path: impl AsRef<Path>) -> Result<Vec<u8>> {
    let path = text_of(path.as_ref());
    on_disk(|here| Ok(here.disk.contents(here.disk.must_find(&path)?).to_vec())).await
}

/// The text of a file.
///
/// # Errors
/// When it is missing, or is no text.
pub async fn read_to_string(path: impl AsRef<Path>) -> Result<String> {
    String::from_utf8(read(path).await?).map_err(|error| Error::new(ErrorKind::InvalidData, error))
}

/// Writes a whole file; what was there before is gone.
///
/// # Errors
/// When the path is a folder.
pub async fn write(path: impl AsRef<Path>, contents: impl AsRef<[u8]>) -> Result<()> {
    File::create(path).await?.write(&[contents.as_ref()]).map(drop)
}

/// Copies a file, and returns its length.
///
/// # Errors
/// When it is missing, or `to` is a folder.
pub async fn copy(from: impl AsRef<Path>, to: impl AsRef<Path>) -> Result<u64> {
    let bytes = read(from).await?;
    write(to, &bytes).await.map(|()| bytes.len() as u64)
}

/// Gives a file or folder another name. A file or empty folder that had it is gone.
///
/// # Errors
/// When it is missing, or cannot take that place.
pub async fn rename(from: impl AsRef<Path>, to: impl AsRef<Path>) -> Result<()> {
    let (from, to) = (text_of(from.as_ref()), text_of(to.as_ref()));
    on_disk(|here| {
        let disk = &here.disk;
        let file = if disk.is_folder(&from) { None } else { Some(disk.must_find(&from)?) };
        match file {
            _ if from == to => {}
            Some(_) if disk.is_folder(&to) => return Err(ErrorKind::IsADirectory.into()),
            _ if Path::new(&to).starts_with(&from) => return Err(ErrorKind::InvalidInput.into()),
            None if disk.find(&to).is_some() => return Err(ErrorKind::NotADirectory.into()),
            None if disk.below(&to).next().is_some() => return Err(ErrorKind::DirectoryNotEmpty.into()),
            _ => change(here, Change::Rename { from, to }),
        }
        Ok(())
    })
    .await
}

/// Removes a file.
///
/// # Errors
/// When it is missing.
pub async fn remove_file(path: impl AsRef<Path>) -> Result<()> {
    let path = text_of(path.as_ref());
    on_disk(|here| {
        here.disk.must_find(&path)?;
        change(here, Change::Unlink { path });
        Ok(())
    })
    .await
}
