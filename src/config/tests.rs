use super::*;

fn config(listen: &str, peer: &str) -> Config {
    Config::new(
        1,
        PathBuf::from("x"),
        listen.parse().unwrap(),
        peer.parse().unwrap(),
    )
}

#[test]
fn listening_beyond_this_machine_must_be_asked_for() {
    let local = "127.0.0.1:1";
    assert!(config(local, "[::1]:1").check().is_ok());
    for (listen, peer) in [
        ("0.0.0.0:2", local),
        (local, "10.0.0.1:1"),
        ("[::]:2", local),
    ] {
        let mut open = config(listen, peer);
        let refused = open.check().unwrap_err().to_string();
        assert!(refused.contains("--insecure-no-auth"), "{refused}");
        open.insecure_no_auth = true;
        assert!(open.check().is_ok());
    }
}

#[test]
fn an_open_listener_for_etcd_needs_encryption_and_tokens() {
    let mut open = config("127.0.0.1:1", "127.0.0.1:2");
    assert!(!open.access_rules().requires_tokens());
    open.etcd_listen = Some("0.0.0.0:3".parse().unwrap());
    let refused = open.check().unwrap_err().to_string();
    assert!(
        refused.starts_with("--etcd-listen 0.0.0.0:3 is reachable"),
        "{refused}"
    );
    assert!(open.access_rules().requires_tokens());
}

#[test]
fn only_the_operator_can_make_issued_tokens_optional() {
    let mut open = config("0.0.0.0:1", "127.0.0.1:2");
    open.insecure_no_auth = true;
    assert_eq!(open.access_rules().tokens, TokenRule::Never);
    open.raft.laboratory = Some(quorate_net::laboratory::Laboratory {
        address: open.peer_listen,
        node: 1,
    });
    assert_eq!(open.access_rules().tokens, TokenRule::OnceIssued);
}

#[test]
fn settings_that_contradict_each_other_are_refused() {
    let base = config("127.0.0.1:1", "127.0.0.1:2");
    let mut slow = base.clone();
    slow.raft.heartbeat = slow.raft.election_min;
    assert!(slow.check().is_err());
    let mut equal = base.clone();
    equal.raft.election_max = equal.raft.election_min;
    assert!(equal.check().is_err());
    let mut impatient = base.clone();
    impatient.raft.quorum_loss_probe = impatient.raft.election_max;
    let refused = impatient.check().unwrap_err().to_string();
    assert!(refused.contains("--quorum-loss-probe"), "{refused}");
    let mut narrow = base.clone();
    narrow.requests.page_bytes_max = narrow.requests.bodies_bytes_max + 1;
    let refused = narrow.check().unwrap_err().to_string();
    assert!(refused.contains("--page-bytes-max"), "{refused}");
    let nobody = Config { node_id: 0, ..base };
    assert!(nobody.check().is_err());
}

#[test]
fn the_check_refuses_what_a_starting_node_refuses() {
    let refused = |config: &Config| config.check().unwrap_err().to_string();
    let listen = |listen, peer| Config {
        insecure_no_auth: true,
        ..config(listen, peer)
    };
    for (one, other) in [
        ("127.0.0.1:7001", "127.0.0.1:7001"),
        ("0.0.0.0:7001", "127.0.0.1:7001"),
        ("127.0.0.1:7001", "[::]:7001"),
    ] {
        let why = refused(&listen(one, other));
        assert!(why.contains("different ports"), "{why}");
    }
    for (one, other) in [
        ("127.0.0.1:0", "127.0.0.1:0"),
        ("127.0.0.1:7001", "127.0.0.2:7001"),
        ("0.0.0.0:7001", "[::1]:7001"),
    ] {
        listen(one, other).check().unwrap();
    }
    let mut announced = config("127.0.0.1:7001", "127.0.0.1:7101");
    announced.advertise_client_url = Some("http://127.0.0.1:7001/quorate".to_owned());
    assert!(refused(&announced).contains("--advertise-client-url"));
    announced.advertise_client_url = None;
    announced.advertise_peer = Some("127.0.0.1".to_owned());
    assert!(refused(&announced).contains("HOST:PORT"));
}

#[test]
fn a_node_that_listens_everywhere_needs_an_address_to_announce() {
    let mut node = config("0.0.0.0:7001", "127.0.0.1:7101");
    let lacks = |node: &Config| {
        let checked = node.check_addresses();
        checked.is_err_and(|error| error.to_string().contains("--advertise-client-url"))
    };
    assert!(lacks(&node));
    node.join = Some("db-1,db-2".to_owned());
    assert!(!lacks(&node));
    node.node_id = 3;
    assert!(lacks(&node), "the list has no address for this node");
    node.node_id = 0;
    assert!(!lacks(&node), "it finds its entry when it starts");
}

#[test]
fn a_node_names_an_address_that_others_can_use() {
    let bound = |text: &str| text.parse::<SocketAddr>().unwrap();
    let mut open = config("0.0.0.0:1", "0.0.0.0:2");
    assert!(open.member(bound("0.0.0.0:1"), bound("0.0.0.0:2")).is_err());
    open.advertise_client_url = Some("http://a.example:1/".to_owned());
    open.advertise_peer = Some("a.example:2".to_owned());
    let member = open.member(bound("0.0.0.0:1"), bound("0.0.0.0:2")).unwrap();
    assert_eq!(member.client_url, "http://a.example:1");
    assert_eq!(member.peer_addr, "a.example:2");
    let local = config("127.0.0.1:0", "127.0.0.1:0");
    let member = local
        .member(bound("127.0.0.1:5"), bound("127.0.0.1:6"))
        .unwrap();
    assert_eq!(member.client_url, "http://127.0.0.1:5");
    assert_eq!(member.peer_addr, "127.0.0.1:6");
}

#[test]
fn a_node_with_a_certificate_may_listen_everywhere() {
    let mut certified = config("127.0.0.1:1", "0.0.0.0:2");
    certified.advertise_peer = Some("a.example:2".to_owned());
    assert!(certified.check().is_err());
    certified.tls.cert = "node-1.pem".into();
    let partly = certified.check().unwrap_err().to_string();
    assert!(
        partly.contains("--tls-key and --tls-ca together"),
        "{partly}"
    );
    certified.tls.key = "node-1.key".into();
    certified.tls.ca = "ca.pem".into();
    certified.check().unwrap();
    certified.tls_accept_plain = true;
    assert!(certified.check().is_err());
    certified.tls_accept_plain = false;
    let requires_tokens = |config: &Config| config.access_rules().requires_tokens();
    assert!(!requires_tokens(&certified));
    certified.listen = "0.0.0.0:1".parse().unwrap();
    certified.check().unwrap();
    assert!(requires_tokens(&certified));
    certified.insecure_no_auth = true;
    assert!(!requires_tokens(&certified));
    certified.require_tokens = true;
    assert!(requires_tokens(&certified));

    let (listen, peer) = ("127.0.0.1:1".parse().unwrap(), certified.peer_listen);
    let member = certified.member(listen, peer).unwrap();
    assert_eq!(member.client_url, "https://127.0.0.1:1");
    certified.advertise_client_url = Some("http://a.example:1".to_owned());
    assert!(certified.member(listen, peer).is_err());
    certified.tls = TlsFiles::default();
    certified.member(listen, peer).unwrap();
    certified.advertise_client_url = Some("https://a.example:1".to_owned());
    assert!(certified.member(listen, peer).is_err());
}
