//! Decides which files of an upload count, and whether that choice is doubtful.

pub(crate) mod doubts;
pub(crate) mod earlier_starters;
pub(crate) mod edition;
pub(crate) mod graded_starter;
pub(crate) mod loose_files;
pub(crate) mod submissions;
pub(crate) mod versions;
