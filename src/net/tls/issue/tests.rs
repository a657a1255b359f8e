use std::time::Instant;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::version::{TLS12, TLS13};
use tokio_rustls::rustls::{
    ClientConfig, HandshakeKind, ProtocolVersion, ServerConfig, SupportedProtocolVersion,
};
use x509_parser::prelude::{FromDer, X509Certificate};

use super::*;
use crate::tls::connector::{Outgoing, client};
use crate::tls::crypto::provider;
use crate::tls::files::authorities;
use crate::tls::names::Owner;
use crate::tls::node::{Accepted, Certified, Side, Warned};
use crate::tls::{Connector, NodeTls, TlsFiles, connector};

fn load(dir: &Path, issued: &Issued, id: u64) -> Result<NodeTls, String> {
    let files = TlsFiles {
        cert: issued.cert.clone(),
        key: issued.key.clone(),
        ca: dir.join("ca.pem"),
    };
    NodeTls::load(files, None, id, false)
}

/// Returns the two ends of a connection: that of the server, and that of the client.
async fn connection() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let connecting = TcpStream::connect(listener.local_addr().unwrap());
    let (accepted, connected) = tokio::join!(listener.accept(), connecting);
    (accepted.unwrap().0, connected.unwrap())
}

/// Connects to `server` with `connector`, which expects `name`. Returns the owner of the certificate that the server sees.
async fn meet(
    server: &NodeTls,
    side: Side,
    connector: &Connector,
    name: &str,
) -> Result<Option<Owner>, String> {
    let (accepted, connected) = both(server, side, connector, name).await;
    connected?;
    accepted.map(|certified| certified.map(|certified| certified.owner))
}

/// Connects as [`meet`] does. Returns the results of both sides.
async fn both(
    server: &NodeTls,
    side: Side,
    connector: &Connector,
    name: &str,
) -> (
    Result<Option<Certified>, String>,
    Result<Option<HandshakeKind>, String>,
) {
    let (accepted, stream) = connection().await;
    let accepting = async {
        match server.accept(accepted, side).await {
            Ok(Accepted::Encrypted(mut stream, node)) => {
                stream.write_all(b"x").await.unwrap();
                stream.flush().await.unwrap();
                Ok(node)
            }
            Ok(Accepted::Plain(_)) => panic!("it is encrypted"),
            Err(error) => Err(error.to_string()),
        }
    };
    let connecting = async {
        let mut stream = connector.connect(stream, name).await?;
        // With TLS 1.3, a client learns only from the first response whether the server accepts its
        // certificate.
        stream.read_u8().await?;
        Ok::<_, io::Error>(stream.get_ref().1.handshake_kind())
    };
    let (accepted, connected) = tokio::join!(accepting, connecting);
    (accepted, connected.map_err(|error| error.to_string()))
}

/// Returns a connector that trusts the authority in `ca` and uses only one version of TLS.
fn only(version: &'static SupportedProtocolVersion, ca: &Path, cert: Option<&Issued>) -> Connector {
    let config = client(authorities(ca, &fs::read(ca).unwrap()).unwrap(), &[version]);
    let config: ClientConfig = match cert {
        None => config.with_no_client_auth(),
        Some(Issued { cert, key }) => {
            let chain = certificates(cert, &fs::read(cert).unwrap()).unwrap();
            let key = private_key(key, &fs::read(key).unwrap()).unwrap();
            config.with_client_auth_cert(chain, key).unwrap()
        }
    };
    Connector::of(Outgoing {
        config: config.into(),
        expiry: None,
    })
}

#[tokio::test]
async fn nodes_know_each_other_by_their_certificates() {
    let dir = tempfile::tempdir().unwrap();
    let authority = Authority::open(dir.path()).unwrap();
    let one = authority.issue(1, &["a.example".to_owned(), "10.0.0.1".to_owned()], 9);
    let one = load(dir.path(), &one.unwrap(), 1).unwrap();
    // The authority is the same after it was opened again.
    let authority = Authority::open(dir.path()).unwrap();
    let issued = authority.issue(2, &[], 9).unwrap();
    let wrong = load(dir.path(), &issued, 3).err().unwrap();
    assert!(wrong.contains("of node 2, not of node 3"), "{wrong}");
    let two = load(dir.path(), &issued, 2).unwrap();
    // A wrong host name changes nothing.
    assert!(authority.issue(2, &["a..b".to_owned()], 9).is_err());
    assert_eq!(two.reload(), Ok(false));

    let name = "node-1.quorate.internal";
    let seen = meet(&one, Side::Peers, two.connector(), name).await;
    assert_eq!(seen, Ok(Some(Owner::Node(2))));
    let other = meet(
        &one,
        Side::Peers,
        two.connector(),
        "node-3.quorate.internal",
    )
    .await;
    assert!(other.is_err());
    let ca = dir.path().join("ca.pem");
    let anyone = Connector::new(Some(&ca), None).unwrap();
    for host in ["a.example", "10.0.0.1"] {
        assert_eq!(meet(&one, Side::Clients, &anyone, host).await, Ok(None));
    }
    assert!(
        meet(&one, Side::Clients, &anyone, "b.example")
            .await
            .is_err()
    );
    // A user has a name, but is not a node.
    let cert = authority.issue_user("alice", 9).unwrap();
    assert!(authority.issue_user("a/../b", 9).is_err());
    let alice = Connector::new(Some(&ca), Some(&cert)).unwrap();
    let seen = meet(&one, Side::Clients, &alice, "a.example").await;
    assert_eq!(seen, Ok(Some(Owner::User("alice".to_owned()))));
    assert!(meet(&one, Side::Peers, &alice, "a.example").await.is_err());
    // Another certificate of the authority does not make its owner a node.
    let names = CertificateParams::new(vec!["a.example".to_owned()]).unwrap();
    let (signed, key) = authority.sign(names, DAY).unwrap();
    let user = dir.path().join("other.pem");
    write(&user, &(signed + &key), SECRET).unwrap();
    let user = Connector::new(Some(&ca), Some(&user)).unwrap();
    assert!(meet(&one, Side::Peers, &user, "a.example").await.is_err());
    // A client is not a node, and a node of another authority is a stranger.
    assert!(meet(&one, Side::Peers, &anyone, "a.example").await.is_err());
    let elsewhere = tempfile::tempdir().unwrap();
    let foreign = Authority::open(elsewhere.path()).unwrap().issue(2, &[], 9);
    let foreign = load(elsewhere.path(), &foreign.unwrap(), 2).unwrap();
    let seen = meet(&one, Side::Peers, foreign.connector(), name).await;
    assert!(seen.is_err());
}

#[tokio::test]
async fn only_clients_can_use_tls_1_2() {
    let dir = tempfile::tempdir().unwrap();
    let ca = dir.path().join("ca.pem");
    let authority = Authority::open(dir.path()).unwrap();
    let issued = authority.issue(1, &[], 9).unwrap();
    let node = load(dir.path(), &issued, 1).unwrap();
    let name = "node-1.quorate.internal";
    for (version, is_old) in [(&TLS12, true), (&TLS13, false)] {
        let client = only(version, &ca, None);
        assert_eq!(meet(&node, Side::Clients, &client, name).await, Ok(None));
        let peer = only(version, &ca, Some(&issued));
        let seen = meet(&node, Side::Peers, &peer, name).await;
        assert_eq!(seen.is_err(), is_old, "{seen:?}");
    }
}

#[tokio::test]
async fn a_client_reaches_a_load_balancer_that_has_only_tls_1_2() {
    let dir = tempfile::tempdir().unwrap();
    let authority = Authority::open(dir.path()).unwrap();
    let issued = authority.issue(1, &["a.example".to_owned()], 9).unwrap();
    let chain = certificates(&issued.cert, &fs::read(&issued.cert).unwrap());
    let key = private_key(&issued.key, &fs::read(&issued.key).unwrap());
    let old = ServerConfig::builder_with_provider(provider()).with_protocol_versions(&[&TLS12]);
    let old = old.unwrap().with_no_client_auth();
    let old = old.with_single_cert(chain.unwrap(), key.unwrap()).unwrap();

    let (accepted, stream) = connection().await;
    let accepting = TlsAcceptor::from(std::sync::Arc::new(old)).accept(accepted);
    let client = Connector::new(Some(&dir.path().join("ca.pem")), None).unwrap();
    let (connected, _accepted) = tokio::join!(client.connect(stream, "a.example"), accepting);
    let version = connected.unwrap().get_ref().1.protocol_version();
    assert_eq!(version, Some(ProtocolVersion::TLSv1_2));
}

#[tokio::test]
async fn an_expired_certificate_is_named_as_the_cause() {
    let dir = tempfile::tempdir().unwrap();
    let ca = dir.path().join("ca.pem");
    let authority = Authority::open(dir.path()).unwrap();
    let valid = load(dir.path(), &authority.issue(1, &[], 9).unwrap(), 1).unwrap();
    let expired = load(dir.path(), &authority.issue(2, &[], 0).unwrap(), 2).unwrap();
    let eve = authority.issue_user("eve", 0).unwrap();
    let eve = Connector::new(Some(&ca), Some(&eve)).unwrap();
    // A client that resumes a connection does not check the certificate of the node again.
    let anyone = || Connector::new(Some(&ca), None).unwrap();
    let (one, two) = ("node-1.quorate.internal", "node-2.quorate.internal");
    // A certificate is still valid in the second in which it expires.
    while meet(&expired, Side::Clients, &anyone(), two).await.is_ok() {}
    while meet(&valid, Side::Clients, &eve, one).await.is_ok() {}

    let assert_named = |why: String| {
        let is_named = why.contains("certificate expired on 20") && why.ends_with("UTC");
        assert!(is_named, "{why}");
    };
    let (_, connected) = both(&expired, Side::Clients, &anyone(), two).await;
    assert_named(connected.unwrap_err());
    let (accepted, _) = both(&valid, Side::Clients, &eve, one).await;
    assert_named(accepted.err().unwrap());
    assert!(eve.expired().is_some() && anyone().expired().is_none());

    // A client learns of the refusal only after its handshake, so a node looks at its own certificate as well.
    let (accepted, stream) = connection().await;
    let accepting = valid.accept(accepted, Side::Peers);
    let (connected, _) = tokio::join!(expired.connect(stream, 1), accepting);
    let why = connected.expect_err("the certificate of node 2 has expired");
    let why = why.to_string();
    assert!(
        why.contains("this node's certificate expired on 20"),
        "{why}"
    );
}

/// Creates a directory for certificates that are valid for seconds. It is in memory if possible, because a busy disk can take
/// longer than that to sync them.
fn unsynced_dir() -> tempfile::TempDir {
    let in_memory = tempfile::tempdir_in("/dev/shm");
    in_memory.or_else(|_| tempfile::tempdir()).unwrap()
}

#[tokio::test]
async fn neither_an_open_nor_a_resumed_connection_of_a_user_outlives_the_certificate() {
    let dir = unsynced_dir();
    let ca = dir.path().join("ca.pem");
    let authority = Authority::open(dir.path()).unwrap();
    let node = load(dir.path(), &authority.issue(1, &[], 9).unwrap(), 1).unwrap();
    let eve = authority.issue_user_for("eve", Duration::from_secs(5));
    let eve = Connector::new(Some(&ca), Some(&eve.unwrap())).unwrap();
    let connect = || both(&node, Side::Clients, &eve, "node-1.quorate.internal");
    let open = connect().await.0.unwrap().unwrap();
    assert_eq!(connect().await.1, Ok(Some(HandshakeKind::Resumed)));
    let refused = async {
        loop {
            if let (Err(why), _) = connect().await {
                return why;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    let refused = tokio::time::timeout(Duration::from_secs(30), refused).await;
    let refused = refused.expect("the connection is refused");
    assert!(refused.contains("certificate expired on 20"), "{refused}");
    assert!(open.has_ended());
}

#[tokio::test]
async fn nodes_resume_their_connections_after_their_certificates_have_expired() {
    let dir = unsynced_dir();
    let authority = Authority::open(dir.path()).unwrap();
    let [one, two] = [1, 2].map(|id| {
        let issued = authority.issue_for(id, &[], Duration::from_secs(5));
        load(dir.path(), &issued.unwrap(), id).unwrap()
    });
    let connect = async || {
        let (accepted, stream) = connection().await;
        let accepting = async {
            match one.accept(accepted, Side::Peers).await.unwrap() {
                Accepted::Encrypted(mut stream, node) => {
                    stream.write_all(b"x").await.unwrap();
                    stream.flush().await.unwrap();
                    (stream, node.unwrap())
                }
                Accepted::Plain(_) => panic!("it is encrypted"),
            }
        };
        let connecting = async {
            let mut stream = two.connect(stream, 1).await.unwrap();
            // The data for the next connection arrives before the first response.
            stream.read_u8().await.unwrap();
            stream.get_ref().1.handshake_kind()
        };
        let ((_stream, node), kind) = tokio::join!(accepting, connecting);
        (node, kind)
    };
    let (open, kind) = connect().await;
    assert_eq!(kind, Some(HandshakeKind::Full));
    while two.connector().expired().is_none() {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert_eq!(connect().await.1, Some(HandshakeKind::Resumed));
    assert!(!open.has_ended(), "the connection of a node never ends");
}

#[test]
fn an_authority_among_others_signs_in_its_own_name() {
    let (old, new) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    for dir in [&old, &new] {
        Authority::open(dir.path()).unwrap();
    }
    let read = |dir: &tempfile::TempDir| fs::read_to_string(dir.path().join("ca.pem")).unwrap();
    let (first, second) = (read(&old), read(&new));
    let ca = new.path().join("ca.pem");
    write(&ca, &(first.clone() + &second), PUBLIC).unwrap();
    let authority = Authority::open(new.path()).unwrap();
    let issued = authority.issue(1, &[], 9).unwrap();
    let names = |pem: &str| {
        let der = certificates(&ca, pem.as_bytes()).unwrap().remove(0);
        let (_, parsed) = X509Certificate::from_der(&der).unwrap();
        (parsed.issuer().to_string(), parsed.subject().to_string())
    };
    let (issuer, _) = names(&fs::read_to_string(issued.cert).unwrap());
    assert_eq!(issuer, names(&second).1);
    assert_ne!(issuer, names(&first).1);
    // The certificate for the key is missing.
    write(&ca, &first, PUBLIC).unwrap();
    let refused = Authority::open(new.path()).err().unwrap();
    assert!(refused.contains("no certificate for the key"), "{refused}");
}

#[test]
fn the_first_certificate_that_expires_counts() {
    let dir = tempfile::tempdir().unwrap();
    let authority = Authority::open(dir.path()).unwrap();
    let long = load(dir.path(), &authority.issue(1, &[], 9999).unwrap(), 1).unwrap();
    let days = long.valid_for().as_secs() / (24 * 3600);
    assert_eq!((days, long.warning()), (3649, None));
    for (days, said) in [
        (15, None),
        (13, Some("expires on 20")),
        (0, Some("expired on 20")),
    ] {
        let node = load(dir.path(), &authority.issue(1, &[], days).unwrap(), 1).unwrap();
        let warning = node.warning();
        assert_eq!(warning.is_some(), said.is_some(), "{days}: {warning:?}");
        let warning = warning.unwrap_or_default();
        assert!(warning.contains(said.unwrap_or_default()), "{warning}");
    }
}

#[test]
fn an_intermediate_certificate_that_expires_first_counts() {
    let (long, short) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    create(short.path(), DAY * 5).unwrap();
    let authority = Authority::open(long.path()).unwrap();
    let issued = authority.issue(1, &[], 99).unwrap();
    let chain =
        [&issued.cert, &short.path().join("ca.pem")].map(|file| fs::read_to_string(file).unwrap());
    write(&issued.cert, &chain.concat(), PUBLIC).unwrap();
    let node = load(long.path(), &issued, 1).unwrap();
    assert_eq!(node.valid_for().as_secs() / (24 * 3600), 4);
}

#[test]
fn a_warning_is_repeated_once_a_day_and_logged_at_once_if_it_changes() {
    let (mut warned, start) = (Warned::default(), Instant::now());
    let hour = Duration::from_secs(3600);
    let due = [
        ("a", 0),
        ("a", 1),
        ("b", 2),
        ("b", 25),
        ("b", 26),
        ("b", 27),
    ]
    .map(|(warning, hours)| warned.is_due(warning, start + hour * hours));
    assert_eq!(due, [true, false, true, false, true, false]);
}

#[test]
fn only_the_authority_that_issued_the_certificate_counts() {
    let (long, short) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    create(short.path(), DAY * 5).unwrap();
    let issue = |dir: &Path| Authority::open(dir).unwrap().issue(1, &[], 99).unwrap();
    let issued = [issue(long.path()), issue(short.path())];
    // Each node trusts both authorities.
    let [first, second] =
        [&long, &short].map(|dir| fs::read_to_string(dir.path().join("ca.pem")).unwrap());
    for dir in [&long, &short] {
        let both = first.clone() + &second;
        write(&dir.path().join("ca.pem"), &both, PUBLIC).unwrap();
    }
    assert_eq!(load(long.path(), &issued[0], 1).unwrap().warning(), None);
    let warning = load(short.path(), &issued[1], 1).unwrap().warning();
    let warning = warning.expect("the authority ends soon");
    assert!(warning.contains("ca.pem expires on 20"), "{warning}");
    assert!(warning.contains("create a new authority"), "{warning}");
}

#[test]
fn a_dot_at_the_end_of_a_host_does_not_get_into_the_certificate() {
    let dir = tempfile::tempdir().unwrap();
    let authority = Authority::open(dir.path()).unwrap();
    let issue = |host: &str| {
        let issued = authority.issue(1, &[host.to_owned()], 9).unwrap();
        let pem = fs::read(&issued.cert).unwrap();
        let der = certificates(&issued.cert, &pem).unwrap().remove(0);
        let (_, parsed) = X509Certificate::from_der(&der).unwrap();
        let names = parsed.subject_alternative_name().unwrap().unwrap();
        format!("{:?}", names.value.general_names)
    };
    assert_eq!(issue("a.example."), issue("a.example"));
}

#[test]
fn a_new_certificate_is_used_without_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let authority = Authority::open(dir.path()).unwrap();
    let node = load(dir.path(), &authority.issue(1, &[], 9).unwrap(), 1).unwrap();
    let days = || node.valid_for().as_secs() / (24 * 3600);
    assert_eq!((node.reload(), days()), (Ok(false), 8));
    authority.issue(1, &[], 99).unwrap();
    assert_eq!((node.reload(), days()), (Ok(true), 98));
    // A damaged file changes nothing.
    fs::write(dir.path().join("node-1.pem"), "x").unwrap();
    assert!(node.reload().is_err());
    assert_eq!(days(), 98);
}

#[tokio::test]
async fn a_connection_without_tls_is_recognized() {
    let dir = tempfile::tempdir().unwrap();
    let authority = Authority::open(dir.path()).unwrap();
    let node = load(dir.path(), &authority.issue(1, &[], 9).unwrap(), 1).unwrap();
    let (accepted, mut client) = connection().await;
    client.write_all(b"GET / HTTP/1.1\r\n").await.unwrap();
    let accepted = node.accept(accepted, Side::Clients).await.unwrap();
    assert!(matches!(accepted, Accepted::Plain(_)));

    let (mut server, stream) = connection().await;
    let response = b"HTTP/1.1 400 Bad Request\r\n\r\n";
    server.write_all(response).await.unwrap();
    let connecting = node.connector().connect(stream, "node-2.quorate.internal");
    assert!(connector::is_plain(&connecting.await.err().unwrap()));
}

#[tokio::test]
async fn the_listener_for_etcd_follows_its_own_files() {
    let dirs = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let issue = |dir: &tempfile::TempDir, days| {
        let authority = Authority::open(dir.path()).unwrap();
        let Issued { cert, key } = authority.issue(1, &[], days).unwrap();
        let ca = dir.path().join("ca.pem");
        TlsFiles { cert, key, ca }
    };
    let (own, etcd, other) = (issue(&dirs[0], 99), issue(&dirs[1], 9), issue(&dirs[2], 99));
    let node = NodeTls::load(own.clone(), Some(etcd.clone()), 1, false).unwrap();
    assert!(
        node.warning()
            .unwrap()
            .contains(etcd.cert.to_str().unwrap())
    );
    issue(&dirs[1], 99);
    assert_eq!((node.reload(), node.warning()), (Ok(true), None));

    let mut params = CertificateParams::default();
    params.distinguished_name = named("app");
    let authority = Authority::open(dirs[1].path()).unwrap();
    let (cert, pair) = authority.sign(params, DAY).unwrap();
    let user = dirs[1].path().join("app.pem");
    fs::write(&user, cert + &pair).unwrap();
    let name = names::of_node(1);
    let stranger = Connector::new(Some(&own.ca), Some(&user)).unwrap();
    for side in [Side::Clients, Side::Peers] {
        assert!(meet(&node, side, &stranger, &name).await.is_err());
    }
    let connector = Connector::new(Some(&etcd.ca), Some(&user)).unwrap();
    let (accepted, _) = both(&node, Side::Etcd, &connector, &name).await;
    let certified = accepted.unwrap().unwrap();

    fs::copy(&own.ca, &etcd.ca).unwrap();
    assert!(node.reload().unwrap_err().contains("the same authority"));
    assert!(!certified.has_ended());
    fs::copy(&other.ca, &etcd.ca).unwrap();
    assert_eq!(node.reload(), Ok(true));
    assert!(certified.has_ended());
}

#[test]
fn one_set_of_files_is_renewed_while_the_other_is_invalid_or_missing() {
    for (renewed, broken) in [(0, 1), (1, 0)] {
        let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let issue = |set: usize, days| {
            let authority = Authority::open(dirs[set].path()).unwrap();
            let Issued { cert, key } = authority.issue(1, &[], days).unwrap();
            let ca = dirs[set].path().join("ca.pem");
            TlsFiles { cert, key, ca }
        };
        let files = [issue(0, 99), issue(1, 99)];
        let [own, etcd] = files.clone();
        let node = NodeTls::load(own, Some(etcd), 1, false).unwrap();

        fs::write(&files[broken].cert, "invalid").unwrap();
        issue(renewed, 9);
        assert!(node.reload().is_err());
        assert!(node.warning().is_some());

        fs::remove_file(&files[broken].cert).unwrap();
        issue(renewed, 99);
        assert!(node.reload().is_err());
        assert_eq!(node.warning(), None);
    }
}
