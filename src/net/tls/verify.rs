//! Decides whether a peer's certificates are accepted.
//!
//! OpenSSL checks signatures, dates, critical extensions and name constraints. But it tries only one root of a name, and
//! has its own ideas of who may issue and of key usages. So the root is chosen here, each in turn, and Go's rules apply.

use std::{
    fmt::{self, Write as _},
    sync::{Arc, OnceLock},
};

use openssl::{
    error::ErrorStack,
    nid::Nid,
    ssl::{SslRef, SslVerifyMode},
    stack::{Stack, StackRef},
    x509::{X509, X509Ref, X509StoreContext, X509VerifyResult, store::X509StoreBuilder, verify::X509VerifyFlags},
};

use super::{
    ClientCheck, Roots, ServerName,
    error::library_text,
    fields::{AlternativeName, Fields, id},
    identity::check_key,
};

/// Limit of what an error quotes from a certificate.
const QUOTED_CHARS_MAX: usize = 200;
/// `X509_V_ERR_CERT_NOT_YET_VALID` and `X509_V_ERR_CERT_HAS_EXPIRED`.
const OUT_OF_DATE: [i32; 2] = [9, 10];

/// Why a certificate is not accepted.
#[derive(Debug)]
pub(super) struct Refusal {
    text: String,
    /// Chooses the alert that the peer gets. `None`: "unknown certificate authority".
    code: Option<X509VerifyResult>,
}

impl Refusal {
    fn new(text: impl Into<String>) -> Self {
        Refusal { text: text.into(), code: None }
    }

    /// For a fault that has nothing to do with the authority.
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

/// The result of the check in one handshake.
pub(super) struct Verdict(Arc<OnceLock<Result<(), Refusal>>>);

impl Verdict {
    /// Lets `check` decide in the handshake of `ssl`. It gets the peer's certificate, followed by its issuers.
    pub fn ask(
        ssl: &mut SslRef,
        mode: SslVerifyMode,
        check: impl Fn(&[Certificate<'_>]) -> Result<(), Refusal> + Send + Sync + 'static,
    ) -> Self {
        let verdict = Arc::new(OnceLock::new());
        let shared = Arc::clone(&verdict);
        // The context has no roots, so the first call comes when OpenSSL has put what the peer sent in order.
        ssl.set_verify_callback(mode, move |_, context| {
            let verdict = shared.get_or_init(|| {
                let sent = context.chain().into_iter().flat_map(StackRef::iter);
                let encoded = sent.map(|x509| Ok((x509, x509.to_der()?))).collect::<Result<Vec<_>, ErrorStack>>()?;
                let chain = encoded.iter().map(|(x509, der)| Certificate::new((*x509).to_owned(), der));
                check(&chain.collect::<Result<Vec<_>, _>>()?)
            });
            // An error left in the thread's queue would end the handshake.
            drop(ErrorStack::get());
            match verdict {
                Ok(()) => context.set_error(X509VerifyResult::OK),
                Err(Refusal { code: Some(code), .. }) => context.set_error(*code),
                Err(_) => {}
            }
            verdict.is_ok()
        });
        Verdict(verdict)
    }

    /// `None` if the peer has sent no certificate.
    pub fn get(&self) -> Option<&Result<(), Refusal>> {
        self.0.get()
    }
}

pub(super) struct Certificate<'d> {
    x509: X509,
    der: &'d [u8],
    fields: Fields<'d>,
}

impl<'d> Certificate<'d> {
    fn new(x509: X509, der: &'d [u8]) -> Result<Self, Refusal> {
        let fields = Fields::read(der).ok_or_else(|| Refusal::new("malformed certificate"))?;
        Ok(Certificate { x509, der, fields })
    }

    fn name(&self) -> String {
        common_name(&self.x509)
    }
}

/// The check of a server's certificate.
pub(super) fn server(chain: &[Certificate<'_>], roots: &Roots, name: &ServerName) -> Result<(), Refusal> {
    let names = first(chain)?.fields.alternative_names();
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
    trusted(chain, roots, (id::SERVER_AUTH, "serverAuth"))
}

/// The check of a client's certificate.
pub(super) fn client(chain: &[Certificate<'_>], check: &ClientCheck) -> Result<(), Refusal> {
    if let Some(roots) = &check.roots {
        trusted(chain, roots, (id::CLIENT_AUTH, "clientAuth"))?;
    }
    let names = first(chain)?.fields.alternative_names();
    if check.allowed_names.is_empty() || names.iter().any(|name| check.allowed_names.contains(&name.to_string())) {
        return Ok(());
    }
    Err(Refusal::of_use(format!("could not find allowed SANs in client cert, found: [{}]", listed(&names))))
}

/// An extended key usage: identifier and name.
type Usage = (&'static [u8], &'static str);

/// Whether the first certificate is a root, or some part of the chain leads to one.
fn trusted(chain: &[Certificate<'_>], roots: &Roots, usage: Usage) -> Result<(), Refusal> {
    let own = first(chain)?;
    check_strength(own)?;
    if roots.named(own.fields.subject).any(|root| root == own.der) {
        return validate(&[own]).and_then(|()| check_usage(own, usage));
    }
    let mut first_refusal = None;
    for (at, top) in chain.iter().enumerate() {
        for der in roots.named(top.fields.issuer) {
            let Ok(x509) = X509::from_der(der) else { continue };
            if !x509.public_key().and_then(|key| top.x509.verify(&key)).unwrap_or(false) {
                continue;
            }
            match check_path(&chain[..=at], &Certificate::new(x509, der)?, usage) {
                Ok(()) => return Ok(()),
                Err(refusal) => first_refusal.get_or_insert(refusal),
            };
        }
    }
    Err(first_refusal.unwrap_or_else(|| Refusal::new("certificate signed by unknown authority")))
}

/// `root` has signed the last certificate of `path`.
fn check_path(path: &[Certificate<'_>], root: &Certificate<'_>, usage: Usage) -> Result<(), Refusal> {
    let whole: Vec<&Certificate<'_>> = path.iter().chain([root]).collect();
    path.iter().try_for_each(check_algorithm)?;
    for (between, issuer) in whole.iter().skip(1).enumerate() {
        check_issuer(issuer, between, between + 1 == path.len())?;
    }
    if root.fields.has(id::NAME_CONSTRAINTS) {
        validate(&whole)?;
    } else {
        // Apart, because OpenSSL would refuse a root that was renewed under another serial number, or has version 1 and
        // an issuer of its own.
        validate(&whole[..path.len()])?;
        validate(&[root])?;
    }
    whole.iter().try_for_each(|certificate| check_usage(certificate, usage))?;
    check_policy(path)
}

/// OpenSSL's validation of a path whose last certificate is trusted.
fn validate(path: &[&Certificate<'_>]) -> Result<(), Refusal> {
    let (Some(own), Some((top, below))) = (path.first(), path.split_last()) else { return Err(no_certificate()) };
    let mut store = X509StoreBuilder::new()?;
    store.add_cert(top.x509.clone())?;
    store.set_flags(X509VerifyFlags::PARTIAL_CHAIN)?;
    let mut between = Stack::new()?;
    below.iter().skip(1).try_for_each(|certificate| between.push(certificate.x509.clone()))?;
    X509StoreContext::new()?.init(&store.build(), &own.x509, &between, |context| {
        if context.verify_cert()? {
            return Ok(Ok(()));
        }
        let (code, at_fault) = (context.error(), context.current_cert().unwrap_or(&own.x509));
        let name = common_name(at_fault);
        let text = if OUT_OF_DATE.contains(&code.as_raw()) {
            let mut text = format!("certificate has expired or is not yet valid: {name}");
            // Fails for a malformed date, where `format!` would panic.
            let _ = write!(text, " is valid from {} until {}", at_fault.not_before(), at_fault.not_after());
            text
        } else {
            format!("certificate {name}: {}", code.error_string())
        };
        Ok(Err(Refusal { text, code: Some(code) }))
    })?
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

/// `between`: the number of certificates between this one and the peer's own.
fn check_issuer(issuer: &Certificate<'_>, between: usize, is_root: bool) -> Result<(), Refusal> {
    let refuse = |why: &str| Err(Refusal::new(format!("certificate {} {why}", issuer.name())));
    // A certificate before version 3 cannot say that it is an authority. Only trust makes it one.
    let is_authority = if issuer.fields.is_version_3 { issuer.fields.is_authority() } else { is_root };
    if !is_authority {
        return refuse("is not authorized to sign other certificates: reissue it with basicConstraints=CA:TRUE");
    }
    if !issuer.fields.may_sign_certificates() {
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
    if certificate.fields.allows(usage) {
        return Ok(());
    }
    Err(Refusal::of_use(format!(
        "certificate {} specifies an incompatible key usage: reissue it with extendedKeyUsage={name}",
        certificate.name()
    )))
}

/// Where an authority demands a policy, all certificates must share one. Unlike Go, this follows no policy mappings.
fn check_policy(path: &[Certificate<'_>]) -> Result<(), Refusal> {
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
