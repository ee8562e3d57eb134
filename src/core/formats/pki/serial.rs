//! The serial number of a certificate, by which etcd revokes it.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{digest::sha256, name::NodeKey};

/// The provider chooses numbers of 64 bits, and step-ca random ones of 128 bits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "Stored", try_from = "Stored")]
pub struct Serial(u128);

/// JSON has no numbers of 128 bits.
#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Stored {
    Number(u64),
    Hex(String),
}

impl Serial {
    /// Parses 16 or 32 hexadecimal digits, such as the ID of a resource.
    pub fn parse(text: &str) -> Option<Self> {
        let is_hex = text.bytes().all(|byte| byte.is_ascii_hexdigit());
        let number = u128::from_str_radix(text, 16).ok()?;
        (is_hex && matches!(text.len(), 16 | 32)).then_some(Self(number))
    }

    /// From the bytes of a DER integer; `None` if it has more than 128 bits.
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let append = |number: u128, byte: &u8| Some(number.checked_mul(256)? + u128::from(*byte));
        bytes.iter().try_fold(0, append).map(Self)
    }

    /// The number in big-endian order.
    pub fn to_bytes(self) -> Vec<u8> {
        self.0.to_be_bytes().into_iter().skip_while(|byte| *byte == 0).collect()
    }

    /// A number for a node of the resource `id`. Its upper half names both, so that a host cannot
    /// pass off another holder's number as its own.
    pub fn for_node(id: &str, node: &NodeKey, random: u32) -> Self {
        let digest = sha256(format!("{id} {node}").as_bytes());
        let holder = u32::from_str_radix(&digest[..8], 16).expect("a digest is hexadecimal");
        Self(u128::from(holder.max(1)) << 32 | u128::from(random))
    }

    /// Whether [`Self::for_node`] has chosen it for this node.
    pub fn is_for_node(self, id: &str, node: &NodeKey) -> bool {
        self.0 >> 32 == Self::for_node(id, node, 0).0 >> 32
    }

    /// Whether step-ca has chosen it, so that the next renewal gets another one.
    pub fn is_random(self) -> bool {
        self.0 > u128::from(u64::MAX)
    }
}

impl From<u64> for Serial {
    fn from(number: u64) -> Self {
        Self(number.into())
    }
}

impl From<Serial> for Stored {
    fn from(serial: Serial) -> Self {
        u64::try_from(serial.0).map_or_else(|_| Self::Hex(serial.to_string()), Self::Number)
    }
}

impl TryFrom<Stored> for Serial {
    type Error = &'static str;

    fn try_from(stored: Stored) -> Result<Self, Self::Error> {
        match stored {
            Stored::Number(number) => Ok(number.into()),
            Stored::Hex(text) => Self::parse(&text).ok_or("not a serial number"),
        }
    }
}

impl fmt::Display for Serial {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let digits = if self.is_random() { 32 } else { 16 };
        write!(formatter, "{:0digits$x}", self.0)
    }
}

/// The bare number, because the names of access records in a bucket contain a digest of this form.
impl fmt::Debug for Serial {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, formatter)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_sizes_round_trip_in_every_form() {
        for (text, json) in [
            ("00000000000000ff", "255"),
            ("f0000000000000000000000000000001", "\"f0000000000000000000000000000001\""),
        ] {
            let serial = Serial::parse(text).expect("a serial number");
            assert_eq!(serial.to_string(), text);
            assert_eq!(serde_json::to_string(&serial).expect("JSON"), json);
            assert_eq!(serde_json::from_str::<Serial>(json).expect("JSON"), serial);
            assert_eq!(Serial::from_bytes(&[vec![0], serial.to_bytes()].concat()), Some(serial));
        }
        assert_eq!(Serial::from_bytes(&[1; 17]), None);
    }

    #[test]
    fn a_number_belongs_to_one_node_of_one_resource() {
        let [one, two] = ["1", "2"].map(|key| NodeKey::parse(key).expect("a key"));
        let serial = Serial::for_node("a", &one, 7);
        assert!(serial.is_for_node("a", &one) && !serial.is_random());
        assert!(!serial.is_for_node("a", &two) && !serial.is_for_node("b", &one));
    }
}
