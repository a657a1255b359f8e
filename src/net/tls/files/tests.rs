use super::*;
use crate::tls::issue::Authority;

/// Returns the text of a private key and that of a certificate.
fn pair() -> (String, String) {
    let dir = tempfile::tempdir().unwrap();
    let issued = Authority::open(dir.path()).unwrap().issue(1, &[], 9);
    let issued = issued.unwrap();
    let read = |path: &Path| fs::read_to_string(path).unwrap();
    (read(&issued.key), read(&issued.cert))
}

#[test]
fn pem_files_of_all_systems_are_read() {
    let (key, cert) = pair();
    let path = Path::new("file");
    let expected = certificates(path, cert.as_bytes()).unwrap();
    for change in [
        |text: &str| text.replace('\n', "\r\n"),
        |text: &str| format!("\u{feff}{text}"),
        |text: &str| format!("Bag Attributes\n    friendlyName: x\n{text}"),
    ] {
        private_key(path, change(&key).as_bytes()).unwrap();
        let read = certificates(path, change(&cert).as_bytes());
        assert_eq!(read.unwrap(), expected);
    }
}

#[test]
fn a_key_in_the_place_of_its_path_is_not_shown() {
    let (key, _) = pair();
    let refused = read(Path::new(&key)).unwrap_err();
    assert!(refused.starts_with("found the content"), "{refused}");
}

#[test]
fn an_unusable_file_is_refused_with_its_cause_and_without_its_content() {
    let (key, cert) = pair();
    let utf16: Vec<u8> = key.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let der = private_key(Path::new("file"), key.as_bytes()).unwrap();
    let old = "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n\nMIIB\n-----END RSA PRIVATE KEY-----\n";
    let cases: [(&str, Vec<u8>); 11] = [
        ("is empty", b" \n".to_vec()),
        ("lost its line breaks", key.replace('\n', "").into()),
        ("lost its line breaks", key.replace('\n', "\\n").into()),
        ("lost its line breaks", key.replace('\n', " ").into()),
        ("UTF-16", utf16),
        ("password", old.into()),
        (
            "password",
            key.replace("PRIVATE", "ENCRYPTED PRIVATE").into(),
        ),
        ("is not in PEM format", der.secret_der().to_vec()),
        ("damaged PRIVATE KEY", key[..key.len() / 2].into()),
        ("damaged PRIVATE KEY", key.replacen("M", "*", 1).into()),
        ("no PRIVATE KEY, only CERTIFICATE", cert.clone().into()),
    ];
    // Any eight characters of the key, as text or as the numbers of a byte array, would be a leak.
    let body = key.lines().nth(1).unwrap();
    let leaks: Vec<String> = (0..body.len() - 8)
        .flat_map(|at| {
            let part = &body[at..at + 8];
            let numbers: Vec<String> = part.bytes().map(|byte| byte.to_string()).collect();
            [part.to_owned(), numbers.join(", ")]
        })
        .collect();
    for (cause, pem) in cases {
        let refused = private_key(Path::new("node.key"), &pem).unwrap_err();
        assert!(refused.starts_with("node.key: "), "{refused}");
        assert!(refused.contains(cause), "{cause}: {refused}");
        assert!(
            !leaks.iter().any(|leak| refused.contains(leak)),
            "{refused}"
        );
    }
    let refused = certificates(Path::new("node.pem"), key.as_bytes()).unwrap_err();
    assert!(refused.ends_with("no CERTIFICATE, only PRIVATE KEY"));
    let line = cert.replace('\n', "");
    let refused = certificates(Path::new("node.pem"), line.as_bytes()).unwrap_err();
    assert!(refused.contains("lost its line breaks"), "{refused}");
}
