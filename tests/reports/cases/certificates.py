"""The certificates of receivers and of clients are accepted and refused as Go's crypto/x509 does.

What private authorities make works: version 1, P-521, ECDSA with SHA-512, two authorities of one name.
"""

import time

from certs import (
    CA,
    NAME,
    NAMES,
    Differs,
    bundle,
    calling,
    issue,
    notify,
    serve,
    serving,
)
from lib import done

UNKNOWN, NO_AUTHORITY, EXPIRED = "signed by unknown authority", "not authorized to sign", "has expired"
root, rsa_root = issue(None, CA), issue(None, CA, key="rsa:2048")
middle, plain = issue(root, CA), issue(root, NAMES)
rows = []


def row(what, own, trusted=(root,), server=None, client=None, both=None, name=NAME):
    """The refusal of `own` as a server's certificate, as a client's, or as both."""
    rows.append((what, own, bundle(*trusted), both or server, both or client, name))


def under(what, authority, options="", **refusals):
    row(what, issue(authority, NAMES, options=options), [authority], **refusals)


def through(what, intermediate, *extensions, **refusals):
    row(what, issue(intermediate, NAMES, *extensions), **refusals)


# Keys and signatures
for key in ("rsa:1024", "rsa:2048", "P-256", "P-384", "P-521", "ed25519"):
    row(f"a key of {key}", issue(root, NAMES, key=key))
    under(f"an authority with {key}", issue(None, CA, key=key))
# Only Debian's build of Alertmanager accepts these two.
row("a key of rsa:768", issue(root, NAMES, key="rsa:768"), both=Differs("has only 768 bits"))
under("an authority with rsa:768", issue(None, CA, key="rsa:768"), both=Differs("has only 768 bits"))
for digest in ("sha384", "sha512"):
    under(f"ECDSA with {digest}", root, f"-{digest}")
    under(f"RSA with {digest}", rsa_root, f"-{digest}")
PSS = "-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:digest"
under("RSA-PSS", rsa_root, PSS)
under("RSA-PSS with SHA-1", rsa_root, f"{PSS} -sha1", both="reissue it with SHA-256")
for digest in ("md5", "sha1", "sha224"):
    under(f"RSA with {digest}", rsa_root, f"-{digest}", both="reissue it with SHA-256")
through("an intermediate signed with SHA-1", issue(root, CA, options="-sha1"), both="reissue it with SHA-256")
under("a root that signed itself with SHA-1", issue(None, CA, options="-sha1"))
through("an intermediate on secp256k1", issue(root, CA, key="secp256k1"), both="unsupported kind")

# Versions
row("version 1", issue(root, name=NAME), server="reissue it with subjectAltName=DNS:")
under("a root of version 1", issue(None))
through("an intermediate of version 1", issue(root), both=NO_AUTHORITY)
under("a trusted intermediate of version 1", issue(root))

# Trust
row("another authority", plain, [rsa_root], both=UNKNOWN)
twins = [issue(None, CA, name="twin") for _ in range(3)]
for number, twin in enumerate(twins):
    unlinked = issue(twin, NAMES, "authorityKeyIdentifier=none")
    row(f"authority {number} of one name, two trusted", unlinked, twins[:2], both=UNKNOWN if number == 2 else None)
row("the name of its authority", issue(twins[0], NAMES, "authorityKeyIdentifier=none", name="twin"), twins[:1])
by_serial = issue(twins[0], NAMES, "authorityKeyIdentifier=keyid,issuer:always")
row("a renewed root", by_serial, [issue(None, CA, key=twins[0].key, name="twin")])
through("an intermediate", middle)
under("a trusted intermediate", middle)
alone = issue(middle, NAMES)
alone.chain = alone.pem
row("a missing intermediate", alone, both=UNKNOWN)
old = issue(root, CA, name="renewed")
by_serial = issue(old, NAMES, "authorityKeyIdentifier=keyid,issuer:always")
by_serial.chain = bundle(by_serial, issue(root, CA, key=old.key, name="renewed"))
row("a renewed intermediate, named by its old serial number", by_serial, client=Differs(UNKNOWN))
row("trusted itself", plain, [plain])
for what, own in (("self-signed", issue(None, NAMES)), ("self-signed as an authority", issue(None, NAMES, CA))):
    row(f"{what} and trusted", own, [own])
    row(what, own, both=UNKNOWN)

# Who may issue
through("issued by a server", plain, both=NO_AUTHORITY)
under("issued by a trusted server", plain, both=NO_AUTHORITY)
under("a root with CA:FALSE", issue(None, "basicConstraints=CA:FALSE"), both=NO_AUTHORITY)
under("a root with only a key usage", issue(None, "keyUsage=keyCertSign"), both=NO_AUTHORITY)
under("a root without keyCertSign", issue(None, CA, "keyUsage=digitalSignature"), both=NO_AUTHORITY)
short = issue(None, f"{CA},pathlen:0")
under("a path within its limit", short)
through("a path beyond its limit", issue(short, CA), trusted=[short], both="path length")
for domain, refusal in (("example.org", None), ("example.net", "permitted subtree violation")):
    limit = f"nameConstraints=critical,permitted;DNS:{domain}"
    under(f"a root for {domain}", issue(None, CA, limit), both=refusal)
    through(f"an intermediate for {domain}", issue(root, CA, limit), both=refusal)
strict = issue(root, CA, "policyConstraints=requireExplicitPolicy:0", "certificatePolicies=1.2.3.4")
through("a required policy", strict, "certificatePolicies=1.2.3.4")
through("another than the required policy", strict, "certificatePolicies=1.2.3.5", both="requires a certificate policy")
mapping = issue(strict, CA, "certificatePolicies=1.2.3.4", "policyMappings=1.2.3.4:1.2.3.5")
through("a mapped policy", mapping, "certificatePolicies=1.2.3.5", both=Differs("requires a certificate policy"))

# Dates
expired = issue(root, NAMES, days=0)
row("expired", expired, both=EXPIRED)
row("expired and trusted itself", expired, [expired], both=EXPIRED)
through("an expired intermediate", issue(root, CA, days=0), both=EXPIRED)
under("an expired root", issue(None, CA, days=0), both=EXPIRED)
before = issue(None, CA, name="again", days=0)
row("an expired root beside its renewal", issue(before, NAMES), [before, issue(None, CA, key=before.key, name="again")])

# Usages
row("for servers", issue(root, NAMES, "extendedKeyUsage=serverAuth"), client="extendedKeyUsage=clientAuth")
row("for clients", issue(root, NAMES, "extendedKeyUsage=clientAuth"), server="extendedKeyUsage=serverAuth")
row("for any usage", issue(root, NAMES, "extendedKeyUsage=anyExtendedKeyUsage"))
through("an intermediate for mail", issue(root, CA, "extendedKeyUsage=emailProtection"), both="incompatible key usage")
under("a root for mail", issue(None, CA, "extendedKeyUsage=emailProtection"), both="incompatible key usage")
row("a key usage without signatures", issue(root, NAMES, "keyUsage=critical,keyEncipherment", key="rsa:2048"))
row("a Netscape type for mail", issue(root, NAMES, "nsCertType=email"))
row("an unknown extension", issue(root, NAMES, "1.2.3.4=ASN1:NULL"))
row("an unknown critical extension", issue(root, NAMES, "1.2.3.4=critical,ASN1:NULL"), both="unhandled critical")

# Names
row("another name", plain, name="other.example.org", server=f"valid for {NAME}, 127.0.0.1, not other.example.org")
row("an address", plain, name="127.0.0.1")
row("another address", plain, name="127.0.0.2", server="not 127.0.0.2")
row("a name with a final dot", plain, name=f"{NAME.upper()}.")
row("only a Common Name", issue(root, "basicConstraints=CA:FALSE", name=NAME), server="Common Name does not count")
for pattern, name, refusal in (
    ("*.example.org", NAME, None),
    ("*.internal", "a.internal", None),
    ("*.my_team.example.org", "a_b.my_team.example.org", None),
    ("*.example.org", f"a.{NAME}", "is valid for"),
    ("p*.example.org", NAME, "is valid for"),
):
    row(f"{pattern} for {name}", issue(root, f"subjectAltName=DNS:{pattern}"), name=name, server=refusal)

time.sleep(1.1)
notify([(what, serving(own), {"ca_file": ca, "server_name": name}, no) for what, own, ca, no, _, name in rows])
for what, own, ca, _, refusal, _ in rows:
    demand = {"client_auth_type": "RequireAndVerifyClientCert", "client_ca_file": ca}
    serve(f"a client with {what}", plain, calling(own), refusal, **demand)
done()
