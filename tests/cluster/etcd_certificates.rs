//! A listener for clients of etcd with certificates like those of kubeadm: RSA, keys in PKCS #1,
//! and users with only a common name.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Instant;

use http_body_util::Full;
use hyper::Request;
use quorate_client::{Pool, SendError, authority};
use quorate_net::tls::Connector;
use quorate_net::tls::issue::Authority;
use quorate_test_support::cluster::{Cluster, PATIENCE};
use quorate_test_support::wait::wait_for;
use serde_json::{Value, json};
use tokio::runtime::Builder;

const NODES: [u64; 3] = [1, 2, 3];
const USER: &str = "kube-apiserver-etcd-client";

fn openssl(dir: &Path, args: &str) {
    let mut command = Command::new("openssl");
    let output = command.current_dir(dir).args(args.split(' ')).output();
    let output = output.expect("openssl is installed");
    assert!(output.status.success(), "{args}: {output:?}");
}

/// Issues `NAME.crt` with one more `extension`, and `NAME.pem`, which also contains the key. All
/// certificates have the same key, because RSA keys take long to generate.
fn issue(dir: &Path, name: &str, extension: &str) {
    let args = format!(
        "req -x509 -CA etcd-ca.crt -CAkey etcd-ca.key -key rsa.key -subj /CN={name} \
         -addext basicConstraints=CA:FALSE -addext {extension} -out {name}.crt"
    );
    openssl(dir, &args);
    let read = |file: &str| fs::read(dir.join(file)).expect("a file");
    let both = [read(&format!("{name}.crt")), read("rsa.key")].concat();
    fs::write(dir.join(format!("{name}.pem")), both).expect("a file");
}

/// Starts the nodes with new certificates in `dir`. Node `id` serves clients of etcd at the client
/// address of node `id + 3`.
fn start(dir: &Path) -> Cluster {
    openssl(dir, "genrsa -traditional -out rsa.key 2048");
    openssl(dir, "genrsa -traditional -out etcd-ca.key 2048");
    openssl(
        dir,
        "req -x509 -key etcd-ca.key -subj /CN=etcd-ca -out etcd-ca.crt",
    );
    issue(dir, "server", "subjectAltName=IP:127.0.0.1");
    let own = Authority::open(dir).expect("an authority");
    own.issue_user("admin", 99).expect("a certificate");
    let mut cluster = Cluster::empty_without_elections();
    let hosts = NODES.map(|id| format!("{id}={}", cluster.addr(id)));
    let path = |name: &str| dir.join(name).display().to_string();
    for id in NODES {
        own.issue(id, &["127.0.0.1".to_owned()], 99)
            .expect("a certificate");
        let settings = vec![
            ("QUORATE_JOIN", hosts.join(",")),
            ("QUORATE_TLS_CERT", path(&format!("node-{id}.pem"))),
            ("QUORATE_TLS_KEY", path(&format!("node-{id}.key"))),
            ("QUORATE_TLS_CA", path("ca.pem")),
            ("QUORATE_ETCD_LISTEN", cluster.addr(id + 3).to_string()),
            ("QUORATE_ETCD_TLS_CERT", path("server.crt")),
            ("QUORATE_ETCD_TLS_KEY", path("rsa.key")),
            ("QUORATE_ETCD_TLS_CA", path("etcd-ca.crt")),
        ];
        cluster.set(id, settings);
        cluster.join(id);
    }
    cluster
}

/// Sends `body` on a new connection, and returns the body of the response.
fn post(connector: &Connector, url: &str, path: &str, body: &Value) -> Result<Value, SendError> {
    let request = Request::post(path).header("content-type", "application/json");
    let request = request
        .body(Full::from(body.to_string()))
        .expect("a request");
    let runtime = Builder::new_current_thread().enable_all().build();
    let response = runtime.expect("a runtime").block_on(async {
        let (pool, address) = (
            Pool::new(Some(connector.clone())),
            authority(url).expect("a URL"),
        );
        pool.send(&address, request, Instant::now() + PATIENCE)
            .await
    })?;
    Ok(serde_json::from_slice(response.body()).expect("JSON"))
}

#[test]
fn a_common_name_has_the_scopes_of_its_token_on_every_node_and_nothing_more() {
    let dir = tempfile::tempdir().expect("a directory");
    let dir = dir.path();
    let cluster = start(dir);
    let native = format!("https://{}", cluster.addr(1));
    let urls = NODES.map(|id| format!("https://{}", cluster.addr(id + 3)));
    let connector = |ca: &str, name: Option<&str>| {
        let cert = name.map(|name| dir.join(format!("{name}.pem")));
        Connector::new(Some(&dir.join(ca)), cert.as_deref()).expect("certificates")
    };
    let admin = connector("ca.pem", Some("user-admin"));
    for (name, scope) in [("admin", "admin"), (USER, "keys:write:a")] {
        let token = json!({ "name": name, "scopes": [scope] });
        wait_for("a token", PATIENCE, || {
            let created = post(&admin, &native, "/v1/tokens", &token).ok()?;
            // An earlier attempt can have succeeded without a response.
            (created["secret"].is_string() || created["code"] == "token_exists").then_some(())
        });
    }
    // Clients of etcd repeat a call after the code 14, such as during an election.
    let put = |client: &Connector, url: &str, key: &str| {
        wait_for("the result of a write", PATIENCE, || {
            let response = post(client, url, "/v3/kv/put", &json!({ "key": key }));
            response.ok().filter(|response| response["code"] != 14)
        })
    };
    let (key_a, key_b) = ("YQ==", "Yg==");

    issue(dir, USER, "extendedKeyUsage=clientAuth");
    issue(dir, "admin", "subjectAltName=URI:quorate://user/admin");
    issue(dir, "node", "subjectAltName=DNS:node-2.quorate.internal");
    let user = connector("etcd-ca.crt", Some(USER));
    for url in &urls {
        let written = put(&user, url, key_a);
        assert!(written["header"]["revision"].is_string(), "{written}");
        assert_eq!(
            put(&user, url, key_b)["message"],
            "etcdserver: permission denied"
        );
        for name in [None, Some("admin"), Some("node")] {
            let refused = put(&connector("etcd-ca.crt", name), url, key_a);
            assert_eq!(
                refused["message"], "etcdserver: user name is empty",
                "{name:?}"
            );
        }
    }
    let members =
        |client: &Connector, url: &str| post(client, url, "/v3/cluster/member/list", &json!({}));
    let listed = members(&user, &urls[0]).expect("a response");
    assert_eq!(listed["members"][0]["clientURLs"], json!([urls[0]]));
    assert!(members(&user, &urls[0].replace("https", "http")).is_err());

    // Each listener refuses the certificates of the other authority.
    assert!(members(&connector("etcd-ca.crt", Some("user-admin")), &urls[0]).is_err());
    for name in [USER, "admin", "node"] {
        let refused = post(
            &connector("ca.pem", Some(name)),
            &native,
            "/v1/kv-txn",
            &json!({}),
        );
        assert!(refused.is_err(), "{name}: {refused:?}");
    }

    // Only the renewed certificate has this name.
    let by_name = urls[0].replace("127.0.0.1", "localhost");
    assert!(members(&user, &by_name).is_err());
    issue(dir, "server", "subjectAltName=DNS:localhost");
    wait_for("the renewed certificate", PATIENCE, || {
        members(&user, &by_name).ok()
    });
}
