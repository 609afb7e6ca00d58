//! Detection of an import file's character encoding, and its conversion to UTF-8.

use super::source::BUFFER_BYTES;
use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8, UTF_16BE, UTF_16LE};
use std::io::{self, BufRead, BufReader, Read};
use witan_input::sniff::{self, Unicode};

/// Stands for a malformed sequence in the output. It is invalid in UTF-8, so its row is rejected; U+FFFD would be stored.
const MALFORMED: u8 = 0xff;

/// The encoding of a file.
#[derive(Clone, Copy, Debug)]
pub(super) struct Charset {
    pub(super) encoding: &'static Encoding,
    /// Whether UTF-8 is only assumed, since neither the file nor a flag names an encoding.
    pub(super) is_assumed: bool,
}

impl Charset {
    /// Detects the encoding from the first bytes, unless `named` gives it.
    pub(super) fn detect(head: &[u8], named: Option<&'static Encoding>) -> io::Result<Charset> {
        if let Some(description) = sniff::not_text(head) {
            return Err(io::Error::other(format!("the file is {description}")));
        }
        let (unicode, mark) = sniff::unicode(head);
        let detected = match unicode {
            Unicode::Utf8 => UTF_8,
            Unicode::Utf16Le => UTF_16LE,
            Unicode::Utf16Be => UTF_16BE,
        };
        let is_assumed = detected == UTF_8 && mark == 0;
        match named {
            None => Ok(Charset { encoding: detected, is_assumed }),
            // The label `utf-16` means little-endian to the library, but names no byte order to users.
            Some(named) if named == detected || (named == UTF_16LE && detected == UTF_16BE) => {
                Ok(Charset { encoding: detected, is_assumed: false })
            }
            Some(named) if mark > 0 => Err(io::Error::other(format!(
                "its byte order mark says {}, not {}: leave out --encoding",
                detected.name(),
                named.name()
            ))),
            Some(named) => Ok(Charset { encoding: named, is_assumed: false }),
        }
    }

    /// Returns `bytes` as UTF-8. Malformed sequences stay invalid, and a byte order mark stays as U+FEFF.
    pub(super) fn decode(self, bytes: Box<dyn BufRead>) -> Box<dyn BufRead> {
        if self.encoding == UTF_8 {
            return bytes;
        }
        let decoder = Some(self.encoding.new_decoder_without_bom_handling());
        Box::new(BufReader::with_capacity(BUFFER_BYTES, Transcoder { bytes, decoder }))
    }
}

/// Streaming converter. It needs an output buffer with space for a whole character, which [`BufReader`] provides.
struct Transcoder {
    bytes: Box<dyn BufRead>,
    /// `None` after the end of the input.
    decoder: Option<Decoder>,
}

impl Read for Transcoder {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while let Some(decoder) = &mut self.decoder {
            let input = self.bytes.fill_buf()?;
            let is_last = input.is_empty();
            // The last byte is reserved for `MALFORMED`.
            let Some((_, output)) = buffer.split_last_mut() else { break };
            let (result, consumed, mut written) =
                decoder.decode_to_utf8_without_replacement(input, output, is_last);
            self.bytes.consume(consumed);
            match (result, buffer.get_mut(written)) {
                (DecoderResult::Malformed(..), Some(next)) => {
                    *next = MALFORMED;
                    written += 1;
                }
                (DecoderResult::InputEmpty, _) if is_last => self.decoder = None,
                (DecoderResult::OutputFull, _) if written == 0 => {
                    return Err(io::ErrorKind::InvalidInput.into());
                }
                _ => {}
            }
            if written > 0 {
                return Ok(written);
            }
        }
        Ok(0)
    }
}
