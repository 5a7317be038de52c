//! Handshakes with rustls as the peer. Certificates of all kinds are in `tests/reports/cases/certificates.py`.

use std::{io, sync::Arc};

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa, KeyPair,
    KeyUsagePurpose, date_time_ymd,
};
use rustls::{
    SupportedProtocolVersion,
    crypto::ring::sign::any_supported_type,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _},
    sign::{CertifiedKey, SingleCertAndKey},
    version::{TLS12, TLS13},
};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};

use super::*;

type Authority = CertifiedIssuer<'static, KeyPair>;
type Version = &'static SupportedProtocolVersion;

const NAME: &str = "peer.example.org";
const UNKNOWN: &str = "certificate signed by unknown authority";

fn authority(name: &str, issuer: Option<&Authority>, change: impl FnOnce(&mut CertificateParams)) -> Authority {
    let mut params = CertificateParams::default();
    let key = KeyPair::generate().unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.distinguished_name.push(DnType::CommonName, name);
    change(&mut params);

    match issuer {
        Some(issuer) => CertifiedIssuer::signed_by(params, key, issuer).unwrap(),
        None => CertifiedIssuer::self_signed(params, key).unwrap(),
    }
}

/// A chain and a key, as PEM.
struct Peer(String, String);

/// Creates a peer whose certificate is signed by the first of `issuers`. They are listed from the direct issuer
/// upwards, and the peer sends them all.
fn peer(issuers: &[&Authority], change: impl FnOnce(&mut CertificateParams)) -> Peer {
    let mut params = CertificateParams::new([NAME.to_owned()]).unwrap();
    let key = KeyPair::generate().unwrap();
    change(&mut params);

    let own = params.signed_by(&key, issuers[0]).unwrap().pem();
    Peer(issuers.iter().fold(own, |chain, issuer| chain + &issuer.pem()), key.serialize_pem())
}

impl Peer {
    /// Converts the chain and key for rustls, without checking that the key matches the certificate.
    fn for_rustls(&self) -> Arc<SingleCertAndKey> {
        let chain = CertificateDer::pem_slice_iter(self.0.as_bytes()).map(Result::unwrap).collect();
        let key = any_supported_type(&PrivateKeyDer::from_pem_slice(self.1.as_bytes()).unwrap()).unwrap();
        Arc::new(CertifiedKey::new(chain, key).into())
    }
}

fn expire(params: &mut CertificateParams) {
    params.not_after = date_time_ymd(2001, 1, 1);
}

fn versions() -> Versions {
    Versions::new(None, None).unwrap()
}

fn options<'a>() -> ServerOptions<'a> {
    ServerOptions {
        versions: versions(),
        cipher_suites: &[],
        curves: &[],
        prefer_server_order: true,
        alpn: alpn::NONE,
        clients: None,
    }
}

/// Runs our client's handshake with `server`, trusting the PEM `roots`. `None` skips verification.
async fn connect(server: &Peer, roots: Option<&str>, version: Version) -> io::Result<()> {
    #[expect(deprecated, reason = "the other end of a test needs no post-quantum algorithms")]
    let config = rustls::ServerConfig::builder_with_provider(rustls::crypto::ring::default_provider().into());
    let config = config.with_protocol_versions(&[version]).unwrap().with_no_client_auth();
    let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(config.with_cert_resolver(server.for_rustls())));

    let trust = roots.map_or(Trust::Anyone, |pem| Trust::Roots(Roots::from_pem(pem.as_bytes()).unwrap()));
    let client = Client { trust, identity: None, versions: versions(), alpn: alpn::NONE };

    let (near, far) = duplex(1 << 16);
    let name = ServerName::new(NAME).unwrap();
    tokio::join!(client.connect(&name, near), acceptor.accept(far)).0.map(drop)
}

/// Runs our server's handshake with `client`, trusting the PEM `roots`. `None` accepts any certificate.
async fn accept(client: &Peer, roots: Option<&str>, version: Version) -> io::Result<()> {
    let own_authority = authority("own", None, |_| {});
    let own = peer(&[&own_authority], |_| {});
    let roots = roots.map(|pem| Roots::from_pem(pem.as_bytes()).unwrap());
    let clients = Some(ClientCheck { is_required: true, roots, allowed_names: None });
    let identity = Identity::from_pem(own.0.as_bytes(), own.1.as_bytes()).unwrap();
    let server = Server::new(identity, ServerOptions { clients, ..options() }).unwrap();

    let mut trusted = rustls::RootCertStore::empty();
    trusted.add(own_authority.der().clone()).unwrap();
    #[expect(deprecated, reason = "the other end of a test needs no post-quantum algorithms")]
    let config = rustls::ClientConfig::builder_with_provider(rustls::crypto::ring::default_provider().into());
    let config = config.with_protocol_versions(&[version]).unwrap().with_root_certificates(trusted);
    let connector = tokio_rustls::TlsConnector::from(Arc::new(config.with_client_cert_resolver(client.for_rustls())));

    let (near, far) = duplex(1 << 16);
    tokio::join!(server.accept(near), connector.connect(NAME.try_into().unwrap(), far)).0.map(drop)
}

/// Asserts the result of handshakes with `peer` as server and as client, in TLS 1.2 and 1.3. `refusal` is a part of the
/// expected error, or `None` for success.
async fn expect(peer: &Peer, roots: Option<&str>, refusal: Option<&str>) {
    for version in [&TLS12, &TLS13] {
        for result in [connect(peer, roots, version).await, accept(peer, roots, version).await] {
            match (result, refusal) {
                (Ok(()), None) => {}
                (Err(error), Some(part)) if error.to_string().contains(part) => {
                    assert_eq!(error.kind(), io::ErrorKind::InvalidData);
                }
                (result, _) => panic!("{version:?}: expected {refusal:?}, got {result:?}"),
            }
        }
    }
}

#[tokio::test]
async fn a_signature_made_with_another_key_is_refused_even_without_verification() {
    let root = authority("root", None, |_| {});
    let genuine = peer(&[&root], |_| {});
    let copied = Peer(genuine.0.clone(), KeyPair::generate().unwrap().serialize_pem());

    for roots in [Some(&*root.pem()), None] {
        expect(&genuine, roots, None).await;
        expect(&copied, roots, Some("not made with the key of its certificate")).await;
    }
}

#[tokio::test]
async fn every_root_of_a_name_is_tried_and_the_name_alone_is_not_enough() {
    let roots = [(); 3].map(|()| authority("root", None, |_| {}));
    let trusted = roots[0].pem() + &roots[1].pem();
    for (root, refusal) in roots.iter().zip([None, None, Some(UNKNOWN)]) {
        expect(&peer(&[root], |_| {}), Some(&trusted), refusal).await;
    }
}

#[tokio::test]
async fn every_link_of_a_chain_is_checked() {
    let root = authority("root", None, |_| {});
    let middle = authority("middle", Some(&root), |_| {});
    let genuine = peer(&[&middle], |_| {});
    expect(&genuine, Some(&root.pem()), None).await;
    expect(&genuine, Some(&middle.pem()), None).await;

    let impostor = authority("middle", None, |_| {});
    let forged = peer(&[&impostor], |_| {});
    let forged = Peer(forged.0.replace(&impostor.pem(), &middle.pem()), forged.1);
    expect(&forged, Some(&root.pem()), Some("signature failure")).await;

    let no_authority = authority("middle", Some(&root), |params| params.is_ca = IsCa::NoCa);
    expect(&peer(&[&no_authority], |_| {}), Some(&root.pem()), Some("not authorized to sign")).await;
}

#[tokio::test]
async fn every_copy_of_a_cross_signed_intermediate_is_tried() {
    let roots = ["old", "new", "other"].map(|name| authority(name, None, |_| {}));
    let key = KeyPair::generate().unwrap().serialize_pem();
    let copy = |root: &Authority, change: fn(&mut CertificateParams)| {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name.push(DnType::CommonName, "middle");
        change(&mut params);
        CertifiedIssuer::signed_by(params, KeyPair::from_pem(&key).unwrap(), root).unwrap()
    };

    let sent = peer(&[&copy(&roots[0], |_| {}), &copy(&roots[1], expire), &copy(&roots[1], |_| {})], |_| {});
    for (root, refusal) in roots.iter().zip([None, None, Some(UNKNOWN)]) {
        expect(&sent, Some(&root.pem()), refusal).await;
    }

    // These 30 have all signed each other, so they form more paths than could ever be tried.
    let first = copy(&roots[0], |_| {});
    let circle: Vec<Authority> = (0..30).map(|_| copy(&first, |_| {})).collect();
    expect(&peer(&circle.iter().collect::<Vec<_>>(), |_| {}), Some(&roots[2].pem()), Some("failed to verify")).await;
}

#[test]
fn a_ca_file_may_have_anything_around_its_certificate() {
    let good = authority("root", None, |_| {}).pem();
    for before in [&b"# Z\xfcrich\n"[..], b"\xef\xbb\xbf", format!("{}\n", &good[..100]).as_bytes()] {
        for line_end in ["\n", "\r\n", " \t\n"] {
            let roots = Roots::from_pem(&[before, good.replace('\n', line_end).as_bytes()].concat());
            assert_eq!(format!("{roots:?}"), "Some(Roots(1))", "{before:?} {line_end:?}");
        }
    }
}

#[tokio::test]
async fn no_certificate_of_a_chain_may_have_expired() {
    for expired in 0..3 {
        let change = |level| if level == expired { expire } else { |_: &mut CertificateParams| {} };
        let root = authority("root", None, change(0));
        let middle = authority("middle", Some(&root), change(1));
        expect(&peer(&[&middle], change(2)), Some(&root.pem()), Some("has expired")).await;
    }
}

#[tokio::test]
async fn a_server_certificate_with_only_client_auth_is_refused() {
    let root = authority("root", None, |_| {});
    let client = peer(&[&root], |params| params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth]);
    accept(&client, Some(&root.pem()), &TLS13).await.unwrap();
    let error = connect(&client, Some(&root.pem()), &TLS13).await.unwrap_err();
    assert!(error.to_string().contains("extendedKeyUsage=serverAuth"), "{error}");
}

#[tokio::test]
async fn an_ecdsa_certificate_that_may_not_sign_needs_tls_1_3() {
    let server =
        peer(&[&authority("root", None, |_| {})], |params| params.key_usages = vec![KeyUsagePurpose::KeyAgreement]);
    connect(&server, None, &TLS13).await.unwrap();
    let error = connect(&server, None, &TLS12).await.unwrap_err();
    assert!(error.to_string().contains("lacks the key usage digitalSignature"), "{error}");
}

#[tokio::test]
async fn data_passes_a_narrow_pipe_and_the_answer_follows_a_half_close() {
    let own = peer(&[&authority("root", None, |_| {})], |_| {});
    let server = Server::new(Identity::from_pem(own.0.as_bytes(), own.1.as_bytes()).unwrap(), options()).unwrap();
    let client = Client { trust: Trust::Anyone, identity: None, versions: versions(), alpn: alpn::NONE };
    let (near, far) = duplex(1000);
    let sent: Vec<u8> = (0..=250).cycle().take(200_000).collect();

    let echo = async {
        let mut stream = server.accept(far).await.unwrap();
        let mut all = Vec::new();
        stream.read_to_end(&mut all).await.unwrap();
        stream.write_all(&all).await.unwrap();
    };

    let ask = async {
        let mut stream = client.connect(&ServerName::new(NAME).unwrap(), near).await.unwrap();
        let mut all = Vec::new();
        stream.write_all(&sent).await.unwrap();
        for _ in 0..2 {
            stream.shutdown().await.unwrap();
        }
        stream.read_to_end(&mut all).await.unwrap();
        all
    };

    assert!(tokio::join!(echo, ask).1 == sent);
}

#[test]
fn a_named_bundle_and_the_folders_both_count() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    std::fs::create_dir(path("folder")).unwrap();
    for name in ["bundle", "folder/one"] {
        std::fs::write(path(name), authority(name, None, |_| {}).pem()).unwrap();
    }
    std::os::unix::fs::symlink(path("folder/one"), path("folder/link")).unwrap();

    let roots = Roots::read(Some(&path("bundle")), Some(&format!("{}:{}", path("missing"), path("folder"))));
    assert_eq!(format!("{roots:?}"), "Roots(2)");
}

#[test]
fn settings_that_cannot_work_are_errors() {
    let own = peer(&[&authority("root", None, |_| {})], |_| {});
    let identity = Identity::from_pem(own.0.as_bytes(), own.1.as_bytes()).unwrap();
    let error = |options| Server::new(identity.clone(), options).unwrap_err();

    let unknown = ["FOO".to_owned()];
    let new = ["TLS_AES_128_GCM_SHA256".to_owned()];
    assert_eq!(error(ServerOptions { cipher_suites: &unknown, ..options() }), "unknown cipher: FOO");
    assert_eq!(error(ServerOptions { curves: &unknown, ..options() }), "unknown curve: FOO");

    let versions = Versions::parse(None, Some("TLS12")).unwrap();
    assert!(error(ServerOptions { cipher_suites: &new, versions, ..options() }).contains("only suites of TLS13"));
    assert!(Versions::parse(None, Some("TLS11")).unwrap_err().contains("set min_version too"));
    assert!(Versions::parse(Some("TLS10"), Some("TLS11")).is_ok());
}
