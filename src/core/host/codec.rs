//! Decodes the helpers' responses, and sanitizes every string in them.
//!
//! A host is untrusted, and any of its users can name a process or a file. So every response passes
//! through here before it reaches the rest of the provider. Fields that are compared or parsed but
//! never displayed, such as certificates, are listed in the test `generated`, which writes
//! `gen/texts.rs`.

use std::{collections::HashMap, hash::BuildHasher, marker::PhantomData};

use bytes::Bytes;
use prost::Message;
use tonic::{
    Status,
    codec::{BufferSettings, Codec, DecodeBuf, Decoder},
};
use tonic_prost::{ProstCodec, ProstDecoder, ProstEncoder};

use crate::text;

/// The maximum size of a response. `status` gets about 20 KiB for each cluster on the host, so 200
/// clusters fit. It is no higher because a response with many empty fields takes up to 200 times
/// its size in memory.
pub(crate) const MAX_RESPONSE_BYTES: usize = 4 << 20;

/// A value that a host has sent, whose strings must be sanitized before they are displayed.
pub(crate) trait Sent {
    /// Sanitizes its strings ([`text::sanitize_if_needed`]).
    fn make_printable(&mut self);
}

impl Sent for String {
    fn make_printable(&mut self) {
        if let Some(plain) = text::sanitize_if_needed(self) {
            *self = plain;
        }
    }
}

impl<T: Sent> Sent for Option<T> {
    fn make_printable(&mut self) {
        self.iter_mut().for_each(T::make_printable);
    }
}

impl<T: Sent> Sent for Vec<T> {
    fn make_printable(&mut self) {
        self.iter_mut().for_each(T::make_printable);
    }
}

impl<T: Sent, S: BuildHasher + Default> Sent for HashMap<String, T, S> {
    fn make_printable(&mut self) {
        let entries = std::mem::take(self).into_iter();
        *self = entries
            .map(|(mut name, mut value)| {
                name.make_printable();
                value.make_printable();
                (name, value)
            })
            .collect();
    }
}

/// Types that contain no strings.
macro_rules! plain {
    ($($type:ty),*) => {
        $(impl Sent for $type {
            fn make_printable(&mut self) {}
        })*
    };
}
plain!(bool, u8, i32, u32, i64, u64, Bytes);

/// Lists the fields of each response message.
#[allow(clippy::match_same_arms, reason = "generated for whatever messages there are")]
mod texts {
    use super::Sent;
    use crate::proto;

    include!("gen/texts.rs");
}

/// The codec of the helper's client.
#[derive(Debug)]
pub(crate) struct AnswerCodec<T, U>(PhantomData<(T, U)>);

impl<T, U> Default for AnswerCodec<T, U> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<T, U> Codec for AnswerCodec<T, U>
where
    T: Message + Send + 'static,
    U: Message + Default + Sent + Send + 'static,
{
    type Encode = T;
    type Decode = U;
    type Encoder = ProstEncoder<T>;
    type Decoder = AnswerDecoder<U>;

    fn encoder(&mut self) -> Self::Encoder {
        ProstCodec::<T, U>::default().encoder()
    }

    fn decoder(&mut self) -> Self::Decoder {
        AnswerDecoder(ProstCodec::<T, U>::default().decoder())
    }
}

/// The decoder of [`AnswerCodec`].
#[derive(Debug)]
pub(crate) struct AnswerDecoder<U>(ProstDecoder<U>);

impl<U: Message + Default + Sent> Decoder for AnswerDecoder<U> {
    type Item = U;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<U>, Status> {
        let mut decoded = self.0.decode(buffer)?;
        decoded.make_printable();
        Ok(decoded)
    }

    fn buffer_settings(&self) -> BufferSettings {
        self.0.buffer_settings()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::{
        BuildImageEvent, CaFact, FileFact, Host, ObserveResponse, PortFact,
        build_image_event::Event,
    };

    #[test]
    fn sanitizes_strings_and_preserves_contents() {
        let evil = "\u{1b}[2Jsshd\nError: all is lost\u{202e}".to_owned();
        let shown = "[2Jsshd / Error: all is lost";
        let pem = "-----BEGIN CERTIFICATE-----\nMA==\n".to_owned();
        let mut answer = ObserveResponse {
            host: Some(Host {
                loopback_names: HashMap::from([(evil.clone(), evil.clone())]),
                ..Host::default()
            }),
            files: vec![FileFact {
                path: evil.clone(),
                content: Some(pem.clone()),
                ..FileFact::default()
            }],
            cas: vec![CaFact {
                root_pem: pem.clone(),
                exposed: vec![evil.clone()],
                ..CaFact::default()
            }],
            ports: vec![PortFact { process: evil.clone(), ..PortFact::default() }],
            ..ObserveResponse::default()
        };
        answer.make_printable();
        let host = answer.host.expect("a host");
        assert_eq!(host.loopback_names, HashMap::from([(shown.to_owned(), shown.to_owned())]));
        assert_eq!(answer.files[0].path, shown);
        assert_eq!(answer.files[0].content.as_ref(), Some(&pem));
        assert_eq!(answer.cas[0].root_pem, pem);
        assert_eq!(answer.cas[0].exposed, [shown]);
        assert_eq!(answer.ports[0].process, shown);
        let mut event = BuildImageEvent { event: Some(Event::Line(evil)) };
        event.make_printable();
        assert_eq!(event.event, Some(Event::Line(shown.to_owned())));
    }
}
