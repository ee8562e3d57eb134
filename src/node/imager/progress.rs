//! Derives the progress of a pull or a build from its output.

use std::collections::BTreeSet;

/// The progress so far.
///
/// Without a terminal, Docker prints `<id>: Pulling fs layer` for each layer, followed by `Pull
/// complete`, or just `Already exists` (`pkg/jsonmessage` in moby). Podman only reports the start
/// of each layer. Some builders print `NN%` themselves.
#[derive(Debug, Default)]
pub(super) struct Percent {
    layers: BTreeSet<String>,
    done: BTreeSet<String>,
    last: Option<u32>,
}

impl Percent {
    /// Returns the new percentage if `line` changes it.
    pub(super) fn update(&mut self, line: &str) -> Option<u32> {
        let now = self.of_layers(line).or_else(|| printed(line))?;
        (self.last != Some(now)).then(|| {
            self.last = Some(now);
            now
        })
    }

    fn of_layers(&mut self, line: &str) -> Option<u32> {
        let (layer, state) = line.split_once(": ")?;
        let is_layer = layer.len() == 12 && layer.chars().all(|digit| digit.is_ascii_hexdigit());
        if !is_layer {
            return None;
        }
        self.layers.insert(layer.to_owned());
        if matches!(state, "Pull complete" | "Already exists") {
            self.done.insert(layer.to_owned());
        }
        let percent = self.done.len() * 100 / self.layers.len();
        // Layers are announced one at a time, so the first would look like 100%.
        let is_known = !self.done.is_empty() && (self.layers.len() > 1 || self.last.is_some());
        is_known.then_some(u32::try_from(percent).unwrap_or(100))
    }
}

/// Parses the number before a percent sign.
fn printed(line: &str) -> Option<u32> {
    let (before, _) = line.split_once('%')?;
    let before = before.trim_end();
    let number =
        before.rsplit(|character: char| !character.is_ascii_digit() && character != '.').next()?;
    let whole = number.split('.').next()?.parse::<u32>().ok()?;
    (whole <= 100).then_some(whole)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_the_layers_of_a_pull() {
        let mut percent = Percent::default();
        let reported: Vec<_> = [
            "v1.11.5: Pulling from siderolabs/imager",
            "aaaaaaaaaaaa: Pulling fs layer",
            "bbbbbbbbbbbb: Pulling fs layer",
            "cccccccccccc: Already exists",
            "aaaaaaaaaaaa: Download complete",
            "aaaaaaaaaaaa: Pull complete",
            "bbbbbbbbbbbb: Pull complete",
            "Digest: sha256:0123",
        ]
        .iter()
        .filter_map(|line| percent.update(line))
        .collect();
        assert_eq!(reported, [33, 66, 100]);
    }

    #[test]
    fn parses_printed_percentages() {
        let mut percent = Percent::default();
        let reported: Vec<_> = ["writing 10.5 %", "writing 10.9%", "99% done", "1234%", "a % b"]
            .iter()
            .filter_map(|line| percent.update(line))
            .collect();
        assert_eq!(reported, [10, 99]);
    }
}
