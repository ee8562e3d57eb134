//! Marks every entry of a copied write-ahead log as committed (`server/storage/wal` in etcd).
//!
//! A member syncs an entry before it confirms it, but records the commit index later, and without a
//! sync. After a power cut, its log can therefore end in acknowledged writes that it does not know
//! to be committed, and `force-new-cluster` discards those. An entry that really was not committed
//! belongs to a request that has timed out, so its client must expect either outcome.

use std::{
    fs::File,
    io::{self, BufReader, Read},
    os::unix::fs::FileExt as _,
};

use crc_fast::{CrcAlgorithm, Digest};
use prost::Message;

/// The types of records.
const ENTRY: i64 = 2;
const STATE: i64 = 3;
const CRC: i64 = 4;
const SNAPSHOT: i64 = 5;

/// A frame has the length of its record, the record, and padding to a multiple of this.
const WORD_BYTES: u64 = 8;
/// The unit that a disk writes completely or not at all.
const SECTOR_BYTES: usize = 512;

/// `walpb.Record`.
#[derive(Clone, PartialEq, Message)]
struct Record {
    #[prost(int64, tag = "1")]
    kind: i64,
    /// Of the data of all records so far.
    #[prost(uint32, tag = "2")]
    crc: u32,
    #[prost(bytes = "vec", tag = "3")]
    data: Vec<u8>,
}

/// The position of a `raftpb.Entry`.
#[derive(Clone, Copy, PartialEq, Message)]
struct Entry {
    #[prost(uint64, tag = "2")]
    term: u64,
    #[prost(uint64, tag = "3")]
    index: u64,
}

/// `raftpb.HardState`.
#[derive(Clone, Copy, PartialEq, Message)]
struct State {
    #[prost(uint64, tag = "1")]
    term: u64,
    #[prost(uint64, tag = "2")]
    vote: u64,
    #[prost(uint64, tag = "3")]
    commit: u64,
}

/// The position of a `walpb.Snapshot`.
#[derive(Clone, Copy, PartialEq, Message)]
struct Snapshot {
    #[prost(uint64, tag = "1")]
    index: u64,
    #[prost(uint64, tag = "2")]
    term: u64,
}

/// The index of the first entry of the segment with this file name, such as
/// `0000000000000001-00000000000186a1.wal`. `None` for any other file.
pub fn first_index(name: &str) -> Option<u64> {
    let (_, index) = name.strip_suffix(".wal")?.split_once('-')?;
    u64::from_str_radix(index, 16).ok()
}

/// Appends a record to the last `segment` of a log that commits its last entry. Returns the commit
/// index. Blocks.
pub fn commit_all(segment: &File, first_index: u64) -> io::Result<u64> {
    let mut reader = Reader::new(segment)?;
    let mut state = State::default();
    let mut last = Entry { term: 0, index: first_index.saturating_sub(1) };
    while let Some(record) = reader.next()? {
        let data = record.data.as_slice();
        match record.kind {
            // A later entry replaces those at and after its index.
            ENTRY => last = Entry::decode(data)?,
            STATE => state = State::decode(data)?,
            SNAPSHOT => {
                // A snapshot from the leader replaces the whole log.
                let snapshot = Snapshot::decode(data)?;
                if snapshot.index > last.index || (1..snapshot.term).contains(&last.term) {
                    last = Entry::default();
                }
            }
            _ => {}
        }
    }
    if last.index <= state.commit {
        return Ok(state.commit);
    }
    let state = State { term: state.term.max(last.term), commit: last.index, ..state };
    let data = state.encode_to_vec();
    let record = Record { kind: STATE, crc: continue_crc(reader.crc, &data), data };
    // This also removes a torn record.
    segment.set_len(reader.end)?;
    segment.write_all_at(&frame(&record), reader.end)?;
    Ok(state.commit)
}

fn continue_crc(previous: u32, data: &[u8]) -> u32 {
    let mut digest = Digest::new_with_init_state(CrcAlgorithm::Crc32Iscsi, u64::from(!previous));
    digest.update(data);
    u32::try_from(digest.finalize()).expect("a CRC of 32 bits")
}

fn frame(record: &Record) -> Vec<u8> {
    let bytes = record.encode_to_vec();
    let length = bytes.len() as u64;
    let padding = length.next_multiple_of(WORD_BYTES) - length;
    let header = if padding == 0 { length } else { length | ((0x80 | padding) << 56) };
    let mut frame = [&header.to_le_bytes()[..], &bytes].concat();
    frame.extend((0..padding).map(|_| 0));
    frame
}

struct Reader<'a> {
    content: BufReader<&'a File>,
    size: u64,
    /// The offset after the last valid record.
    end: u64,
    crc: u32,
}

impl<'a> Reader<'a> {
    fn new(segment: &'a File) -> io::Result<Self> {
        let size = segment.metadata()?.len();
        Ok(Self { content: BufReader::new(segment), size, end: 0, crc: 0 })
    }

    /// `None` at the end of the log, which a power cut may have left in the middle of a record.
    fn next(&mut self) -> io::Result<Option<Record>> {
        let start = self.end + WORD_BYTES;
        if start > self.size {
            return Ok(None);
        }
        let mut header = [0; 8];
        self.content.read_exact(&mut header)?;
        let header = u64::from_le_bytes(header);
        let length = header & (u64::MAX >> 8);
        let padded = length.next_multiple_of(WORD_BYTES);
        if length == 0 || padded > self.size - start {
            return Ok(None);
        }
        let mut bytes = Vec::new();
        self.content.by_ref().take(padded).read_to_end(&mut bytes)?;
        let encoded = &bytes[..usize::try_from(length).map_err(io::Error::other)?];
        match Record::decode(encoded) {
            Ok(record)
                if record.kind == CRC || record.crc == continue_crc(self.crc, &record.data) =>
            {
                self.crc = record.crc;
                self.end = start + padded;
                Ok(Some(record))
            }
            _ if is_torn(start, &bytes) => Ok(None),
            _ => Err(io::Error::new(
                io::ErrorKind::InvalidData,
                format!("the write-ahead log is corrupt at byte {}", self.end),
            )),
        }
    }
}

/// Whether a sector of the record at `offset` was never written (`isTornEntry`). A segment is
/// preallocated with zeros.
fn is_torn(offset: u64, bytes: &[u8]) -> bool {
    let used = usize::try_from(offset % SECTOR_BYTES as u64).expect("less than a sector");
    let (first, rest) = bytes.split_at(bytes.len().min(SECTOR_BYTES - used));
    let mut sectors = std::iter::once(first).chain(rest.chunks(SECTOR_BYTES));
    sectors.any(|sector| sector.iter().all(|byte| *byte == 0))
}

#[cfg(test)]
mod tests {
    use std::io::{Seek as _, Write as _};

    use property::{assert_error, check, mutated_bytes};

    use super::*;

    fn entry(term: u64, index: u64) -> (i64, Vec<u8>) {
        // The payload is field 4, and spans several sectors.
        let payload = [&[0x22, 0x80, 0x10][..], &[7; 2048]].concat();
        (ENTRY, [Entry { term, index }.encode_to_vec(), payload].concat())
    }

    fn state(term: u64, commit: u64) -> (i64, Vec<u8>) {
        (STATE, State { term, vote: 1, commit }.encode_to_vec())
    }

    fn segment(records: &[(i64, Vec<u8>)]) -> Vec<u8> {
        let mut crc = 77;
        let mut bytes = frame(&Record { kind: CRC, crc, data: Vec::new() });
        for (kind, data) in records {
            crc = continue_crc(crc, data);
            bytes.extend(frame(&Record { kind: *kind, crc, data: data.clone() }));
        }
        bytes
    }

    /// Also checks that a second call finds the record of the first.
    fn committed(bytes: &[u8], first_index: u64) -> io::Result<u64> {
        let mut file = tempfile::tempfile()?;
        file.write_all(&[bytes, &[0; 4096]].concat())?;
        file.rewind()?;
        let index = commit_all(&file, first_index)?;
        let size = file.metadata()?.len();
        file.rewind()?;
        assert_eq!((commit_all(&file, first_index)?, file.metadata()?.len()), (index, size));
        Ok(index)
    }

    #[test]
    fn the_crc_is_castagnoli_and_continues_across_records() {
        assert_eq!(continue_crc(continue_crc(0, b"1234"), b"56789"), 0xE306_9283);
    }

    #[test]
    fn entries_after_the_recorded_commit_index_are_committed() {
        let log = segment(&[entry(2, 8), state(2, 7), entry(2, 9)]);
        assert_eq!(committed(&log, 8).ok(), Some(9));
        let replaced = segment(&[entry(2, 8), entry(2, 9), state(2, 7), entry(3, 8)]);
        assert_eq!(committed(&replaced, 8).ok(), Some(8));
        assert_eq!(committed(&segment(&[state(2, 5)]), 8).ok(), Some(7), "in the previous segment");
    }

    #[test]
    fn entries_that_a_snapshot_has_replaced_stay_uncommitted() {
        let log = |term| {
            let snapshot = (SNAPSHOT, Snapshot { index: 8, term }.encode_to_vec());
            segment(&[entry(2, 8), entry(2, 9), snapshot, state(term, 8)])
        };
        assert_eq!([2, 3].map(|term| committed(&log(term), 8).ok()), [Some(9), Some(8)]);
    }

    #[test]
    fn a_torn_record_ends_the_log_and_a_damaged_one_is_an_error() {
        let log = segment(&[state(2, 7), entry(2, 8), entry(2, 9)]);
        assert_eq!(committed(&log[..log.len() - 1500], 8).ok(), Some(8));
        let mut flipped = log;
        flipped[200] ^= 1;
        assert_error(committed(&flipped, 8), "log is corrupt");
    }

    #[test]
    fn a_damaged_log_commits_no_entry_that_it_lacks() {
        let log = segment(&[state(2, 7), entry(2, 8), entry(2, 9)]);
        check(200, mutated_bytes(log), |bytes| {
            assert!(committed(&bytes, 8).unwrap_or_default() <= 9);
        });
    }
}
