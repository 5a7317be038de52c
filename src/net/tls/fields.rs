//! The fields of a certificate that the `openssl` crate does not show, read from its DER encoding.

const BOOLEAN: u8 = 0x01;
const OCTETS: u8 = 0x04;
const OBJECT_ID: u8 = 0x06;
const SEQUENCE: u8 = 0x30;
const FIRST_OPTION: u8 = 0xA0;
const EXTENSIONS: u8 = 0xA3;

/// Object identifiers (OIDs) in their DER encoding.
pub(super) mod id {
    pub const BASIC_CONSTRAINTS: &[u8] = &[0x55, 0x1D, 19];
    pub const NAME_CONSTRAINTS: &[u8] = &[0x55, 0x1D, 30];
    pub const POLICIES: &[u8] = &[0x55, 0x1D, 32];
    pub const ANY_POLICY: &[u8] = &[0x55, 0x1D, 32, 0];
    pub const POLICY_MAPPINGS: &[u8] = &[0x55, 0x1D, 33];
    pub const POLICY_CONSTRAINTS: &[u8] = &[0x55, 0x1D, 36];
    pub const INHIBIT_ANY_POLICY: &[u8] = &[0x55, 0x1D, 54];
    /// The OID prefix of the SHA-2 hashes. It is followed by 1, 2 or 3 for SHA-256, SHA-384 or SHA-512.
    pub const HASHES: &[u8] = &[0x60, 0x86, 0x48, 1, 0x65, 3, 4, 2];
}

/// A DER element: its tag and its content.
type Element<'d> = (u8, &'d [u8]);

/// The fields of a certificate that are read directly from its DER encoding. A malformed extension is treated as empty,
/// so it grants nothing.
#[derive(Debug)]
pub(super) struct Fields<'d> {
    pub issuer: &'d [u8],
    pub subject: &'d [u8],
    algorithm: &'d [u8],
    /// The OID and the value of each extension.
    extensions: Vec<(&'d [u8], &'d [u8])>,
}

impl<'d> Fields<'d> {
    /// Parses `certificate`. Returns `None` if it is not DER, or has an extension twice.
    pub fn read(certificate: &'d [u8]) -> Option<Self> {
        let signed = elements(sequence(certificate)?.first()?.1)?;
        let (is_version_3, rest) = match signed.as_slice() {
            [(FIRST_OPTION, version), rest @ ..] => (*version == [2, 1, 2], rest),
            rest => (false, rest),
        };
        let [_serial, (_, algorithm), (_, issuer), _validity, (_, subject), _key, optional @ ..] = rest else {
            return None;
        };

        let mut extensions = Vec::new();
        for (_, list) in optional.iter().filter(|(tag, _)| is_version_3 && *tag == EXTENSIONS) {
            for (_, extension) in sequence(list)? {
                // The flag "critical" may stand between the OID and the value.
                let [(OBJECT_ID, id), .., (OCTETS, value)] = elements(extension)?[..] else { return None };
                extensions.push((id, value));
            }
        }

        extensions.sort_unstable();
        let is_unique = extensions.windows(2).all(|pair| pair[0].0 != pair[1].0);
        is_unique.then_some(Fields { issuer, subject, algorithm, extensions })
    }

    pub fn has(&self, id: &[u8]) -> bool {
        self.extension(id).is_some()
    }

    /// Whether `basicConstraints` says `CA:TRUE`.
    pub fn is_authority(&self) -> bool {
        matches!(self.list(id::BASIC_CONSTRAINTS).first(), Some((BOOLEAN, [0xFF])))
    }

    pub fn policies(&self) -> Vec<&'d [u8]> {
        self.list(id::POLICIES).into_iter().filter_map(|(_, policy)| Some(element(policy)?.0.1)).collect()
    }

    /// Returns whether this certificate's `requireExplicitPolicy` constraint makes a certificate policy mandatory for
    /// the chain. The constraint applies only from a certain chain length, so the answer depends on `below`, the number
    /// of certificates under this one.
    pub fn requires_policy(&self, below: usize) -> bool {
        matches!(self.list(id::POLICY_CONSTRAINTS).first(), Some((0x80, [skipped])) if usize::from(*skipped) <= below)
    }

    /// Returns whether the parameters of the certificate's RSA-PSS signature name SHA-256, SHA-384 or SHA-512. Their
    /// default is SHA-1.
    pub fn is_pss_with_sha2(&self) -> bool {
        matches!(self.pss_hash(), Some([1..=3]))
    }

    /// Identifies the hash of the certificate's RSA-PSS signature. Returns the part of its OID after the SHA-2 prefix
    /// [`id::HASHES`], or `None` if the signature names no hash with that prefix.
    fn pss_hash(&self) -> Option<&'d [u8]> {
        let (_, parameters) = *elements(self.algorithm)?.get(1)?;
        let ((FIRST_OPTION, hash), _) = element(parameters)? else { return None };

        let (_, identifier) = *sequence(hash)?.first()?;
        identifier.strip_prefix(id::HASHES)
    }

    fn extension(&self, id: &[u8]) -> Option<&'d [u8]> {
        self.extensions.iter().find(|(own, _)| *own == id).map(|(_, value)| *value)
    }

    /// Returns the elements of the extension `id`. Empty if the extension is missing or is not a DER sequence.
    fn list(&self, id: &[u8]) -> Vec<Element<'d>> {
        self.extension(id).and_then(sequence).unwrap_or_default()
    }
}

/// Splits `data` into its first DER element and the bytes after it. `None` if it is malformed.
fn element(data: &[u8]) -> Option<(Element<'_>, &[u8])> {
    let [tag, first, rest @ ..] = data else { return None };
    let (length, rest) = match first {
        ..=0x7F => (usize::from(*first), rest),
        // The indefinite length is not DER.
        0x80 | 0x85.. => return None,
        _ => {
            let (bytes, rest) = rest.split_at_checked(usize::from(first & 0x7F))?;
            (bytes.iter().fold(0, |length, byte| length << 8 | usize::from(*byte)), rest)
        }
    };

    let (value, rest) = rest.split_at_checked(length)?;
    Some(((*tag, value), rest))
}

fn elements(mut data: &[u8]) -> Option<Vec<Element<'_>>> {
    let mut found = Vec::new();
    while !data.is_empty() {
        let (next, rest) = element(data)?;
        found.push(next);
        data = rest;
    }
    Some(found)
}

/// Returns the elements of the DER sequence `data`, or `None` if `data` is not exactly one sequence.
fn sequence(data: &[u8]) -> Option<Vec<Element<'_>>> {
    let ((SEQUENCE, content), []) = element(data)? else { return None };
    elements(content)
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::RngSeed};
    use rcgen::{CertificateParams, ExtendedKeyUsagePurpose, KeyPair, KeyUsagePurpose, SanType};

    use super::*;

    fn certificate() -> Vec<u8> {
        let mut params = CertificateParams::new(["host.example", "10.0.0.1", "::1"].map(str::to_owned)).unwrap();
        params.subject_alt_names.push(SanType::Rfc822Name("a@b.example".try_into().unwrap()));
        params.subject_alt_names.push(SanType::URI("spiffe://x/y".try_into().unwrap()));
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        params.self_signed(&KeyPair::generate().unwrap()).unwrap().der().to_vec()
    }

    #[test]
    fn names_and_constraints_are_read() {
        let der = certificate();
        let fields = Fields::read(&der).unwrap();
        assert!(fields.issuer == fields.subject && !fields.is_authority() && !fields.has(id::NAME_CONSTRAINTS));
    }

    #[test]
    fn a_truncated_certificate_is_rejected() {
        let der = certificate();
        assert!((0..der.len()).all(|length| Fields::read(&der[..length]).is_none()));
    }

    proptest! {
            #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 2000, ..ProptestConfig::default() })]

            #[test]
            fn no_certificate_panics(changes in proptest::collection::vec(any::<(prop::sample::Index, u8)>(), 1..5)) {
                let mut der = certificate();
                for (at, byte) in changes {
                    *at.get_mut(&mut der) = byte;
                }

                if let Some(fields) = Fields::read(&der) {
    let _ = fields.is_authority();
    let _ = fields.policies();
    let _ = fields.requires_policy(1);
                    let _ = fields.is_pss_with_sha2();
                }
            }
        }
}
