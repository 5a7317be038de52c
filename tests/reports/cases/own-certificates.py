"""One's own certificate works for the web server and towards receivers, in every form that Go reads.

rustls/rustls #2364 (a client certificate of version 1, as `openssl x509 -req` makes before OpenSSL 3.2).
"""

from dataclasses import replace

from certs import (
    CA,
    NAMES,
    calling,
    file,
    issue,
    new_key,
    notify,
    openssl,
    serve,
    serving,
)
from lib import done

root = issue(None, CA)
plain, rsa = issue(root, NAMES), issue(root, NAMES, key="rsa:2048")
together = file("text before\n" + plain.key.read_text() + plain.pem.read_text())
usable = {
    "version 1": issue(root, key="rsa:2048"),
    **{f"a key of {key}": issue(root, NAMES, key=key) for key in ("rsa:1024", "P-384", "P-521", "ed25519")},
    "signed with SHA-1": issue(root, NAMES, options="-sha1"),
    "with an intermediate": issue(issue(root, CA), NAMES),
    "a key in PKCS #1": replace(rsa, key=file(openssl("pkey", "-traditional", "-in", rsa.key))),
    "a key after its parameters": issue(root, NAMES, key=file(openssl("ecparam", "-genkey", "-name", "secp384r1"))),
    "both in one file": replace(plain, chain=together, key=together),
    "Windows line ends": replace(plain, chain=file(plain.pem.read_text().replace("\n", "\r\n"))),
}
demanding = serving(plain, clients=root)
settings = {what: {"ca_file": root.pem, "cert_file": own.chain, "key_file": own.key} for what, own in usable.items()}
notify([(what, demanding, tls, None) for what, tls in settings.items()])
for what, own in usable.items():
    serve(what, own, calling(), None)

locked = file(openssl("pkey", "-aes128", "-passout", "pass:secret", "-in", plain.key))
for what, own, refusal in (
    ("another key", replace(plain, key=new_key("P-256")), "private key does not match public key"),
    ("a key with a password", replace(plain, key=locked), "remove it with `openssl pkey"),
    ("a key of Ed448", issue(root, NAMES, key="ed448"), "use RSA, Ed25519, or ECDSA"),
    ("a key on secp256k1", issue(root, NAMES, key="secp256k1"), "use RSA, Ed25519, or ECDSA"),
):
    serve(what, own, calling(), refusal)
done()
