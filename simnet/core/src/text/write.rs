//! Writes a file, or removes what was written of it when that fails.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::Path;

/// Makes a file with the output of `write`, in folders that are made for it. When that fails, such as on a full disk, the partial file is removed, so
/// that it neither takes room nor passes for a whole one.
///
/// # Errors
/// Returns the error of the file system.
pub fn write(
    path: impl AsRef<Path>,
    write: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>,
) -> io::Result<()> {
    let path = path.as_ref();
    if let Some(folder) = path.parent() {
        fs::create_dir_all(folder)?;
    }
    let mut file = BufWriter::new(File::create(path)?);
    let written = write(&mut file).and_then(|()| file.flush());
    // A device such as /dev/stdout must not be removed.
    if written.is_err() && path.symlink_metadata().is_ok_and(|file| file.is_file()) {
        // Dropping the buffer would try to write the rest again.
        drop(file.into_parts());
        let _ = fs::remove_file(path);
    }
    written
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_whole_or_not_there() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("new/run.txt");
        write(&path, |to| to.write_all(b"all of it")).unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"all of it");
        let full = |to: &mut BufWriter<File>| {
            to.write_all(&[b'x'; 100_000])?;
            Err(io::ErrorKind::StorageFull.into())
        };
        assert_eq!(write(&path, full).unwrap_err().kind(), io::ErrorKind::StorageFull);
        assert!(!path.exists());
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn a_device_stays_where_it_is() {
        assert_eq!(
            write("/dev/full", |to| to.write_all(b"x")).unwrap_err().kind(),
            io::ErrorKind::StorageFull
        );
        assert!(Path::new("/dev/full").exists());
    }
}
