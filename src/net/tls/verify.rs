//! Decides whether a peer's certificates are accepted.
//!
//! OpenSSL checks signatures, dates, critical extensions and name constraints. But of several issuers with the same
//! name it follows only the first, and its rules for issuers and key usages differ from Go's. So this module tries each
//! path itself, by Go's rules.

use std::{
    fmt::{self, Write as _},
    sync::{Arc, OnceLock},
};

use openssl::{
    error::ErrorStack,
    nid::Nid,
    ssl::{SslRef, SslVerifyMode},
    stack::Stack,
    x509::{
        GeneralName, X509, X509ExtendedKeyUsage, X509KeyUsage, X509Ref, X509StoreContext, X509StoreContextRef,
        X509VerifyResult,
        store::X509StoreBuilder,
        verify::{X509CheckFlags, X509VerifyFlags, X509VerifyParam},
    },
};

use super::{
    ClientCheck, Roots, ServerName,
    error::library_text,
    fields::{Fields, id},
    identity::check_key,
    name::AlternativeName,
};

/// The maximum number of characters that an error quotes from a certificate.
const QUOTED_CHARS_MAX: usize = 200;
/// The maximum number of signatures that are checked in the search for a path to a root, as in Go.
const SIGNATURES_MAX: usize = 100;

/// OpenSSL's error codes `X509_V_ERR_CERT_NOT_YET_VALID` and `X509_V_ERR_CERT_HAS_EXPIRED`.
const OUT_OF_DATE: [i32; 2] = [9, 10];

/// Why a certificate is not accepted.
#[derive(Clone, Debug)]
pub(super) struct Refusal {
    text: String,
    /// The OpenSSL error that selects the TLS alert for the peer. `None` sends "unknown certificate authority".
    code: Option<X509VerifyResult>,
}

impl Refusal {
    fn new(text: impl Into<String>) -> Self {
        Refusal { text: text.into(), code: None }
    }

    /// Creates the error for a certificate that is unfit for this use, whoever issued it. Examples are a wrong name, a
    /// wrong key usage and a weak key.
    fn of_use(text: String) -> Self {
        Refusal { text, code: Some(X509VerifyResult::APPLICATION_VERIFICATION) }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "tls: failed to verify certificate: x509: {}", self.text)
    }
}

impl From<ErrorStack> for Refusal {
    fn from(error: ErrorStack) -> Self {
        Refusal::new(library_text(&error))
    }
}

/// A function that accepts or refuses a TLS peer's certificate chain. The peer's own certificate comes first in the
/// slice, followed by any further certificates that the peer sent.
type Check = dyn Fn(&[Certificate<'_>]) -> Result<(), Refusal> + Send + Sync;

/// Checks the peer's certificates for one TLS handshake, and keeps the verdict so that it can be read afterwards.
#[derive(Clone)]
pub(super) struct Verifier {
    check: Arc<Check>,
    /// The result of checking the peer's certificates during the handshake, set once the check has run. It holds `None`
    /// if the check could not decide yet, and must be repeated after the handshake.
    early: Arc<OnceLock<Option<Result<(), Refusal>>>>,
}

impl Verifier {
    /// Installs `check` as the verify callback of `ssl`. It thus runs during the handshake, and a refused peer gets an
    /// alert with the reason.
    pub fn install(
        ssl: &mut SslRef,
        mode: SslVerifyMode,
        check: impl Fn(&[Certificate<'_>]) -> Result<(), Refusal> + Send + Sync + 'static,
    ) -> Self {
        let verifier = Verifier { check: Arc::new(check), early: Arc::default() };

        let shared = verifier.clone();
        ssl.set_verify_callback(mode, move |_, context| {
            let early = shared.early.get_or_init(|| shared.judge_early(context));
            match early {
                None | Some(Ok(())) => context.set_error(X509VerifyResult::OK),
                Some(Err(Refusal { code: Some(code), .. })) => context.set_error(*code),
                Some(Err(_)) => {}
            }
            !matches!(early, Some(Err(_)))
        });

        verifier
    }

    /// Returns why the peer's certificate was rejected during the handshake, or `None` if it was not rejected.
    pub fn refusal(&self) -> Option<Refusal> {
        self.early.get()?.clone()?.err()
    }

    /// Returns whether the peer's certificates are accepted, after OpenSSL has completed the handshake. If the check
    /// during the handshake could not decide, it is run again now.
    pub fn conclude(&self, ssl: &SslRef) -> Result<(), Refusal> {
        match (self.early.get().cloned().flatten(), ssl.peer_certificate()) {
            (Some(verdict), _) => verdict,
            (None, Some(own)) => self.judge([&*own].into_iter().chain(ssl.peer_cert_chain().into_iter().flatten())),
            // If a certificate is required, OpenSSL has already refused a client without one.
            (None, None) if ssl.is_server() => Ok(()),
            (None, None) => Err(no_certificate()),
        }
    }

    /// Checks the peer's certificates during the handshake. Returns `None` if the decision has to wait until the
    /// handshake is over, because only then can a server see all certificates that its client sent.
    fn judge_early(&self, context: &X509StoreContextRef) -> Option<Result<(), Refusal>> {
        let ssl = X509StoreContext::ssl_idx().ok().and_then(|index| context.ex_data(index));
        if let Some(sent) = ssl.filter(|ssl| !ssl.is_server()).and_then(SslRef::peer_cert_chain) {
            return Some(self.judge(sent.iter()));
        }

        // Until the handshake is over, a server sees only one of the paths that its client sent.
        let path = context.chain()?;
        let verdict = self.judge(path.iter());
        let is_final = verdict.is_ok() || path.len() == 1;
        is_final.then_some(verdict)
    }

    fn judge<'c>(&self, sent: impl Iterator<Item = &'c X509Ref>) -> Result<(), Refusal> {
        let encoded = sent.map(|x509| Ok((x509, x509.to_der()?))).collect::<Result<Vec<_>, ErrorStack>>()?;
        let mut read = encoded.iter().map(|(x509, der)| Certificate::new((*x509).to_owned(), der));
        let own = read.next().ok_or_else(no_certificate)??;

        let verdict = (self.check)(&[own].into_iter().chain(read.flatten()).collect::<Vec<_>>());
        // An error left in the thread's queue would end the handshake.
        drop(ErrorStack::get());
        verdict
    }
}

pub(super) struct Certificate<'d> {
    x509: X509,
    der: &'d [u8],
    fields: Fields<'d>,
    names: Option<Stack<GeneralName>>,
}

impl<'d> Certificate<'d> {
    fn new(x509: X509, der: &'d [u8]) -> Result<Self, Refusal> {
        let fields = Fields::read(der).ok_or_else(|| Refusal::new("malformed certificate"))?;
        Ok(Certificate { names: x509.subject_alt_names(), x509, der, fields })
    }

    fn alternative_names(&self) -> Vec<AlternativeName<'_>> {
        self.names.iter().flatten().filter_map(AlternativeName::of).collect()
    }

    fn name(&self) -> String {
        common_name(&self.x509)
    }
}

/// Checks that a server's `chain` is valid for `name` and leads to one of `roots`.
pub(super) fn server(chain: &[Certificate<'_>], roots: &Roots, name: &ServerName) -> Result<(), Refusal> {
    let names = first(chain)?.alternative_names();
    if names.is_empty() {
        return Err(Refusal::of_use(format!(
            "certificate has no subject alternative names, and its Common Name does not count: reissue it with \
             subjectAltName={}:{name}",
            if name.host().is_some() { "DNS" } else { "IP" }
        )));
    }
    if !names.iter().any(|own| name.matches(own)) {
        return Err(Refusal::of_use(format!("certificate is valid for {}, not {name}", listed(&names))));
    }

    trusted(chain, roots, (X509ExtendedKeyUsage::SSL_SERVER, "serverAuth"))
}

/// Checks a client's `chain` against the roots and the allowed names in `check`.
pub(super) fn client(chain: &[Certificate<'_>], check: &ClientCheck) -> Result<(), Refusal> {
    if let Some(roots) = &check.roots {
        trusted(chain, roots, (X509ExtendedKeyUsage::SSL_CLIENT, "clientAuth"))?;
    }

    let names = first(chain)?.alternative_names();
    let has_one_of = |allowed: &[String]| names.iter().any(|name| allowed.contains(&name.to_string()));
    if check.allowed_names.as_deref().is_none_or(has_one_of) {
        return Ok(());
    }
    Err(Refusal::of_use(format!("could not find allowed SANs in client cert, found: [{}]", listed(&names))))
}

/// An extended key usage that a certificate must allow, such as server authentication, and its name for error messages.
type Usage = (X509ExtendedKeyUsage, &'static str);

/// Checks that the first certificate of `chain` is one of `roots` or has a valid path to one, and that it allows
/// `usage`.
fn trusted(chain: &[Certificate<'_>], roots: &Roots, usage: Usage) -> Result<(), Refusal> {
    let own = first(chain)?;
    check_strength(own)?;
    if roots.named(own.fields.subject).any(|root| root == own.der) {
        return validate(&[own]).and_then(|()| check_usage(own, usage));
    }

    let mut search = Search { sent: chain, roots, usage, signatures: 0, first_refusal: None };
    if search.reaches_root(&[own]) {
        return Ok(());
    }
    Err(search.first_refusal.unwrap_or_else(|| Refusal::new("certificate signed by unknown authority")))
}

/// A depth-first search for a valid path from the peer's certificate to a root.
struct Search<'a> {
    sent: &'a [Certificate<'a>],
    roots: &'a Roots,
    usage: Usage,
    signatures: usize,
    first_refusal: Option<Refusal>,
}

impl<'a> Search<'a> {
    fn reaches_root(&mut self, path: &[&'a Certificate<'a>]) -> bool {
        let Some(&top) = path.last() else { return false };

        let roots = self.roots.named(top.fields.issuer);
        for root in roots.flat_map(|der| Certificate::new(X509::from_der(der)?, der)) {
            if self.has_signed(&root, top) {
                let Err(refusal) = check_path(path, &root, self.usage) else { return true };
                self.first_refusal.get_or_insert(refusal);
            }
        }

        let is_named = |other: &&Certificate<'_>| {
            other.x509.subject_name().try_cmp(top.x509.issuer_name()).is_ok_and(|order| order.is_eq())
        };
        let named: Vec<_> =
            self.sent.iter().filter(is_named).filter(|other| path.iter().all(|used| used.der != other.der)).collect();
        let issuers: Vec<_> = named.iter().filter(|other| self.has_signed(other, top)).collect();
        if issuers.is_empty() && !named.is_empty() {
            self.first_refusal.get_or_insert_with(|| {
                Refusal::new(format!("certificate {}: certificate signature failure", top.name()))
            });
        }

        issuers.into_iter().any(|issuer| self.reaches_root(&[path, &[*issuer]].concat()))
    }

    fn has_signed(&mut self, issuer: &Certificate<'_>, subject: &Certificate<'_>) -> bool {
        self.signatures += 1;
        self.signatures <= SIGNATURES_MAX
            && issuer.x509.public_key().and_then(|key| subject.x509.verify(&key)).unwrap_or(false)
    }
}

/// Checks the certificate chain `path` and its `root` by Go's rules, including that they allow the key `usage`. The
/// caller has verified that each certificate is signed by the next, and the last one by `root`.
fn check_path(path: &[&Certificate<'_>], root: &Certificate<'_>, usage: Usage) -> Result<(), Refusal> {
    let whole = [path, &[root]].concat();
    for certificate in path {
        check_algorithm(certificate)?;
    }
    for (between, issuer) in whole.iter().skip(1).enumerate() {
        check_issuer(issuer, between, between + 1 == path.len())?;
    }

    // Only the certificates that name constraints cover go to OpenSSL as a chain, and the others one by one. In a chain
    // it would refuse a CA that was renewed under another serial number, or a version 1 CA that is not self-signed.
    let constrained = whole.iter().rposition(|certificate| certificate.fields.has(id::NAME_CONSTRAINTS)).unwrap_or(0);
    let (together, apart) = whole.split_at(constrained + 1);
    validate(together)?;
    for alone in apart.chunks(1) {
        validate(alone)?;
    }

    for certificate in &whole {
        check_usage(certificate, usage)?;
    }
    check_policy(path)
}

/// Lets OpenSSL validate `path`, with its last certificate as the trust anchor.
fn validate(path: &[&Certificate<'_>]) -> Result<(), Refusal> {
    let own = path.first().ok_or_else(no_certificate)?;
    let (top, below) = path.split_last().ok_or_else(no_certificate)?;

    let mut store = X509StoreBuilder::new()?;
    store.add_cert(top.x509.clone())?;
    let mut settings = X509VerifyParam::new()?;
    settings.set_flags(X509VerifyFlags::PARTIAL_CHAIN)?;
    // Name constraints do not apply to the Common Name, which never counts as a host.
    settings.set_hostflags(X509CheckFlags::NEVER_CHECK_SUBJECT);
    store.set_param(&settings)?;

    let mut between = Stack::new()?;
    for certificate in below.iter().skip(1) {
        between.push(certificate.x509.clone())?;
    }

    X509StoreContext::new()?.init(&store.build(), &own.x509, &between, |context| {
        if context.verify_cert()? {
            return Ok(Ok(()));
        }
        Ok(Err(library_refusal(context.error(), context.current_cert().unwrap_or(&own.x509))))
    })?
}

/// Converts OpenSSL's verification error `code` for the certificate `at_fault` into a readable refusal.
fn library_refusal(code: X509VerifyResult, at_fault: &X509Ref) -> Refusal {
    let name = common_name(at_fault);
    let text = if OUT_OF_DATE.contains(&code.as_raw()) {
        let mut text = format!("certificate has expired or is not yet valid: {name}");
        // Fails for a malformed date, where `format!` would panic.
        let _ = write!(text, " is valid from {} until {}", at_fault.not_before(), at_fault.not_after());
        text
    } else {
        format!("certificate {name}: {}", code.error_string())
    };

    Refusal { text, code: Some(code) }
}

fn check_algorithm(certificate: &Certificate<'_>) -> Result<(), Refusal> {
    const ED25519: Nid = Nid::from_raw(1087);

    let algorithm = certificate.x509.signature_algorithm().object().nid();
    match algorithm {
        Nid::SHA256WITHRSAENCRYPTION
        | Nid::SHA384WITHRSAENCRYPTION
        | Nid::SHA512WITHRSAENCRYPTION
        | Nid::ECDSA_WITH_SHA256
        | Nid::ECDSA_WITH_SHA384
        | Nid::ECDSA_WITH_SHA512
        | ED25519 => Ok(()),
        Nid::RSASSAPSS if certificate.fields.is_pss_with_sha2() => Ok(()),
        _ => Err(Refusal::new(format!(
            "certificate {} is signed with an insecure or unsupported algorithm ({}): reissue it with SHA-256",
            certificate.name(),
            algorithm.long_name().unwrap_or("unknown")
        ))),
    }
}

/// Checks that `issuer` may sign certificates. `between` is the number of intermediates between it and the peer's own
/// certificate.
fn check_issuer(issuer: &Certificate<'_>, between: usize, is_root: bool) -> Result<(), Refusal> {
    let refuse = |why: &str| Err(Refusal::new(format!("certificate {} {why}", issuer.name())));

    // A certificate before version 3 cannot declare itself a CA, so it counts as one only if it is a trusted root.
    let is_authority = if issuer.x509.version() == 2 { issuer.fields.is_authority() } else { is_root };
    if !is_authority {
        return refuse("is not authorized to sign other certificates: reissue it with basicConstraints=CA:TRUE");
    }
    if issuer.x509.key_usage().is_some_and(|usage| !usage.contains(X509KeyUsage::KEY_CERT_SIGN)) {
        return refuse("is not authorized to sign other certificates: reissue it with keyUsage=keyCertSign");
    }
    if issuer.x509.pathlen().is_some_and(|max| usize::try_from(max).is_ok_and(|max| between > max)) {
        return refuse("has too many intermediates for its path length constraint");
    }

    check_strength(issuer)
}

fn check_strength(certificate: &Certificate<'_>) -> Result<(), Refusal> {
    let key = certificate.x509.public_key()?;
    check_key(&key).map_err(|why| Refusal::of_use(format!("the key of certificate {} {why}", certificate.name())))
}

fn check_usage(certificate: &Certificate<'_>, (usage, name): Usage) -> Result<(), Refusal> {
    if certificate.x509.extended_key_usage().is_none_or(|own| own.intersects(usage | X509ExtendedKeyUsage::ANYEKU)) {
        return Ok(());
    }
    Err(Refusal::of_use(format!(
        "certificate {} specifies an incompatible key usage: reissue it with extendedKeyUsage={name}",
        certificate.name()
    )))
}

/// Checks that all certificates of `path` share a certificate policy, if one of them requires that. Unlike Go, it
/// follows no policy mappings.
fn check_policy(path: &[&Certificate<'_>]) -> Result<(), Refusal> {
    if !path.iter().enumerate().any(|(below, certificate)| certificate.fields.requires_policy(below)) {
        return Ok(());
    }

    let somewhere = |id| path.iter().any(|certificate| certificate.fields.has(id));
    let any_counts = !somewhere(id::INHIBIT_ANY_POLICY);
    let lists: Vec<Vec<&[u8]>> = path.iter().map(|certificate| certificate.fields.policies()).collect();
    let is_shared = |policy: &[u8]| {
        lists.iter().all(|list| list.iter().any(|own| if *own == id::ANY_POLICY { any_counts } else { *own == policy }))
    };
    if !somewhere(id::POLICY_MAPPINGS) && lists.iter().flatten().any(|policy| is_shared(policy)) {
        return Ok(());
    }

    Err(Refusal::new(
        "an authority requires a certificate policy, and the chain shares none without mappings: add the authority \
         that issued the certificate to the CA file",
    ))
}

fn first<'c, 'd>(chain: &'c [Certificate<'d>]) -> Result<&'c Certificate<'d>, Refusal> {
    chain.first().ok_or_else(no_certificate)
}

fn no_certificate() -> Refusal {
    Refusal::new("no certificate")
}

fn common_name(certificate: &X509Ref) -> String {
    let name = certificate.subject_name().entries_by_nid(Nid::COMMONNAME).next();
    let name = name.map(|entry| String::from_utf8_lossy(entry.data().as_slice())).unwrap_or_default();
    format!("\"{}\"", quoted(&name))
}

fn listed(names: &[AlternativeName<'_>]) -> String {
    quoted(&names.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "))
}

fn quoted(text: &str) -> String {
    text.escape_debug().take(QUOTED_CHARS_MAX).collect()
}
