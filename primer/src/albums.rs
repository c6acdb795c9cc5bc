//! The exercises of `flatbuffers.md`.

use crate::music::{Album, AlbumArgs, Song, SongArgs};
use flatbuffers::{FlatBufferBuilder, InvalidFlatbuffer};

/// Verifies that `bytes` hold an [`Album`], and returns the sum of its songs' lengths in seconds. An album without
/// the field `songs` lasts 0 seconds.
pub fn playing_time(bytes: &[u8]) -> Result<u64, InvalidFlatbuffer> {
    // solution: begin — Chapter flatbuffers: read a table
    let album = flatbuffers::root::<Album>(bytes)?;
    let Some(songs) = album.songs() else { return Ok(0) };
    let mut seconds = 0;
    for song in songs {
        seconds += u64::from(song.seconds());
    }
    Ok(seconds)
    // solution: end
}

/// Returns a buffer whose root is an [`Album`] of `year`, with one [`Song`] for each title, in order. Every song
/// lasts `seconds`.
pub fn write_album(year: u16, titles: &[&str], seconds: u32) -> Vec<u8> {
    let mut builder = FlatBufferBuilder::new();
    // solution: begin — Chapter flatbuffers: build a table
    let mut songs = Vec::new();
    for title in titles {
        let title = builder.create_string(title);
        songs.push(Song::create(&mut builder, &SongArgs { title: Some(title), seconds }));
    }
    let songs = builder.create_vector(&songs);
    let album = Album::create(&mut builder, &AlbumArgs { year, songs: Some(songs) });
    builder.finish(album, None);
    builder.finished_data().to_vec()
    // solution: end
}
