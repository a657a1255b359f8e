//! Wrong settings are refused, and no text repeats a secret. These tests send no request.

use crate::Location;
use crate::store::s3::Environment;

pub(super) fn with_keys(name: &str, value: &str) -> Environment {
    let pairs = [
        ("AWS_ACCESS_KEY_ID", "hidden-id"),
        ("AWS_SECRET_ACCESS_KEY", "hidden-key"),
        (name, value),
    ];
    Environment(
        pairs
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .into(),
    )
}

#[test]
fn a_location_has_no_room_for_a_password() {
    for good in ["backups", "/mnt/a b", "s3://bucket", "s3://bucket/a/b.c"] {
        assert_eq!(good.parse::<Location>().unwrap().to_string(), good);
    }
    for bad in [
        "",
        "dir\r",
        "s3://",
        "s3://b/../c",
        "s3://id:hidden@b",
        "s3://b?key=hidden",
        "https://hidden",
    ] {
        assert!(!bad.parse::<Location>().unwrap_err().contains("hidden"));
    }
}

#[test]
fn wrong_variables_are_named_without_their_values() {
    assert_eq!(
        with_keys("AWS_ENDPOINT_URL", "http://127.0.0.1:9000").check("bucket"),
        Ok(())
    );
    assert!(
        Environment([].into())
            .check("bucket")
            .unwrap_err()
            .contains("AWS_ACCESS_KEY_ID")
    );
    for (name, value) in [
        ("AWS_ENDPOINT_URL", "http://id:hidden@127.0.0.1"),
        ("AWS_ENDPOINT_URL", "127.0.0.1:9000"),
        ("AWS_ENDPOINT_URL", "http://127.0.0.1:99999"),
        ("AWS_REGION", "a b"),
        ("AWS_SESSION_TOKEN", "hidden\r"),
    ] {
        let why = with_keys(name, value).check("bucket").unwrap_err();
        assert!(why.contains(name) && !why.contains(value), "{why}");
    }
}

#[test]
fn an_error_keeps_only_the_code_and_the_message_of_a_response() {
    let describe = |text: &str| {
        with_keys("AWS_SESSION_TOKEN", "hidden-token")
            .describe(&std::io::Error::other(text), "bucket")
    };
    let refusal = "403: <Error><Code>SignatureDoesNotMatch</Code><Bytes>68 69 64</Bytes></Error>";
    assert_eq!(describe(refusal), "403: SignatureDoesNotMatch");
    assert!(!describe("hidden-id hidden-key hidden-token").contains("hidden"));
    let encoded = "68".repeat(20);
    let refusal = format!("400: <Code>Bad</Code><Message>hidden-token is {encoded}</Message>");
    assert_eq!(describe(&refusal), "400: Bad: AWS_SESSION_TOKEN is ...");
}

#[test]
fn a_folder_keeps_its_name_if_the_key_has_the_same_id() {
    let error = std::io::Error::other("GET /bucket/quorate/head");
    let told = with_keys("AWS_ACCESS_KEY_ID", "quorate").describe(&error, "bucket/quorate");
    assert_eq!(told, error.to_string());
}

#[test]
fn an_endpoint_that_would_lose_the_bucket_is_refused() {
    let mut environment = with_keys("AWS_ENDPOINT_URL", "http://127.0.0.1/one");
    environment.0.insert(
        "AWS_VIRTUAL_HOSTED_STYLE_REQUEST".to_owned(),
        "true".to_owned(),
    );
    assert_eq!(environment.check("one"), Ok(()));
    assert!(
        environment
            .check("other")
            .unwrap_err()
            .contains("must name the bucket")
    );
}
