//! Paths from strings, for resources that have no model yet.

use crate::{AttributeName, Nesting, Path, Problems, Segment};

const BLOCKS: [(&str, &str); 8] = [
    ("builder", "host"),
    ("final_snapshot", "recipients"),
    ("installer", "repository"),
    ("overlay", "image"),
    ("rehearsal", "node"),
    ("restore", "from"),
    ("retention", "days"),
    ("s3", "bucket"),
];
const LISTS: [&str; 4] = ["extension_images", "extensions", "kernel_args", "proxmox"];

impl Path {
    pub fn attribute(name: &str) -> Self {
        name.into()
    }
}

impl From<&str> for Path {
    fn from(name: &str) -> Self {
        match BLOCKS.into_iter().find(|(block, _)| *block == name) {
            Some((block, first)) => AttributeName::block(block, Nesting::Single, first).into(),
            None => AttributeName::new(name.to_owned().leak()).into(),
        }
    }
}

impl From<&[&str]> for Path {
    fn from(names: &[&str]) -> Self {
        let (path, rest) = match names {
            [] => return Self::NONE,
            [list, index, rest @ ..] if LISTS.contains(list) => {
                (Self::from(*list).index(index.parse().unwrap_or(0)), rest)
            }
            [map, key, rest @ ..] if BLOCKS.iter().all(|(block, _)| block != map) => {
                (Self::from(*map).key(*key), rest)
            }
            [name, rest @ ..] => (Self::from(*name), rest),
        };
        rest.iter().fold(path, |path, name| path.member(*name))
    }
}

impl<const N: usize> From<&[&str; N]> for Path {
    fn from(names: &[&str; N]) -> Self {
        names.as_slice().into()
    }
}

impl Problems {
    pub fn leave_out_named(&mut self, names: &[&str]) {
        let is_reported = |path: &Path| matches!(path.segments().first(), Some(Segment::Attribute(first)) if names.contains(&first.as_str()));
        self.0.retain(|problem| !is_reported(&problem.path));
    }
}
