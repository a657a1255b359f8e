//! The client for S3: its settings from the environment, and its errors without secrets.

use std::collections::BTreeMap;
use std::error::Error as StdError;
use std::time::Duration;

use object_store::RetryConfig;
use object_store::aws::{AmazonS3, AmazonS3Builder, Checksum};
use reqwest::Certificate;

use super::transport::{Transport, is_true};
use crate::error::{Error, Result};
use crate::location::is_plain_name;

/// One of these variables must say where the credentials come from. The library would otherwise ask
/// the metadata service of EC2, and a forgotten key would look like a timeout.
const CREDENTIALS: [&[&str]; 5] = [
    &["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"],
    &["AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN"],
    &["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"],
    &[
        "AWS_CONTAINER_CREDENTIALS_FULL_URI",
        "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
    ],
    &["AWS_METADATA_ENDPOINT"],
];
const ENDPOINTS: [&str; 3] = ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT"];
/// A node must report an outage soon. A caller with more patience repeats the request.
const RETRIES_MAX: usize = 4;
const RETRY_TIME_MAX: Duration = Duration::from_secs(40);
/// Maximum number of words that an error takes from the message of the store.
const MESSAGE_WORDS_MAX: usize = 60;
/// A longer word of that message may be an encoded secret.
const WORD_LEN_MAX: usize = 32;

/// The variables whose names begin with `AWS_`. It has no `Debug`, because some are secret.
pub struct Environment(pub BTreeMap<String, String>);

impl Environment {
    pub fn of_process() -> Environment {
        let texts = std::env::vars_os()
            .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
        let ours = texts.filter(|(name, value)| name.starts_with("AWS_") && !value.is_empty());
        Environment(ours.collect())
    }

    /// Creates a client for `bucket`. It sends no request yet.
    pub fn client(&self, bucket: &str, checksum: Option<Checksum>) -> Result<AmazonS3> {
        self.check(bucket).map_err(Error::Target)?;
        let authorities = self.authorities().map_err(Error::Target)?;
        quorate_net::tls::install_provider();
        let mut builder = AmazonS3Builder::new()
            .with_http_connector(Transport { authorities })
            // Single deletions work with every store, and are fast enough for a daily clean-up.
            .with_disable_bulk_delete(true)
            .with_allow_http(
                self.endpoint()
                    .is_some_and(|url| url.starts_with("http://")),
            )
            .with_retry(RetryConfig {
                max_retries: RETRIES_MAX,
                retry_timeout: RETRY_TIME_MAX,
                ..RetryConfig::default()
            });
        if let Some(checksum) = checksum {
            builder = builder.with_checksum_algorithm(checksum);
        }
        for (name, value) in &self.0 {
            if let Ok(key) = name.to_ascii_lowercase().parse() {
                builder = builder.with_config(key, value);
            }
        }
        let built = builder.with_bucket_name(bucket).build();
        built.map_err(|error| Error::Target(self.describe(&error, bucket)))
    }

    fn endpoint(&self) -> Option<&String> {
        ENDPOINTS.iter().find_map(|name| self.0.get(*name))
    }

    fn authorities(&self) -> std::result::Result<Vec<Certificate>, String> {
        let Some(path) = self.0.get("AWS_CA_BUNDLE") else {
            return Ok(Vec::new());
        };
        let pem = std::fs::read(path).map_err(|error| format!("AWS_CA_BUNDLE: {path}: {error}"))?;
        let found = Certificate::from_pem_bundle(&pem)
            .ok()
            .filter(|all| !all.is_empty());
        found.ok_or_else(|| format!("AWS_CA_BUNDLE: {path} has no certificate in PEM"))
    }

    /// Refuses missing credentials, and values that the library cannot put into a request.
    pub fn check(&self, bucket: &str) -> std::result::Result<(), String> {
        for (name, value) in &self.0 {
            if value.contains(char::is_control) {
                return Err(format!(
                    "{name} has an invisible character, such as a line end"
                ));
            }
            if name.ends_with("_REGION") && !is_plain_name(value) {
                return Err(format!("{name} is not the name of a region"));
            }
            if ENDPOINTS.contains(&name.as_str()) && !is_endpoint(value) {
                return Err(format!(
                    "{name} must be http://HOST[:PORT] or https://HOST[:PORT], without a password"
                ));
            }
            if name == "AWS_VIRTUAL_HOSTED_STYLE_REQUEST"
                && is_true(value)
                && self.endpoint().is_some_and(|url| !url.contains(bucket))
            {
                return Err(format!(
                    "with {name}, the endpoint must name the bucket: https://{bucket}.HOST"
                ));
            }
        }
        let is_set = |names: &&[&str]| names.iter().all(|name| self.0.contains_key(*name));
        if !CREDENTIALS.iter().any(is_set) {
            return Err("set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY".to_owned());
        }
        Ok(())
    }

    /// Describes `error` with its root cause, and without secrets. `place` is the bucket with its
    /// folder, which can have the same name as the id of the key.
    pub fn describe(&self, error: &dyn StdError, place: &str) -> String {
        let mut text = error.to_string();
        let causes = std::iter::successors(error.source(), |&cause| cause.source());
        if let Some(cause) = causes.last().map(ToString::to_string)
            && !text.contains(&cause)
        {
            text = format!("{text}: {cause}");
        }
        for (name, value) in &self.0 {
            let is_secret = ["KEY", "TOKEN", "PROXY_URL"]
                .iter()
                .any(|part| name.contains(part));
            if is_secret && !(name == "AWS_ACCESS_KEY_ID" && place.contains(value)) {
                text = text.replace(value, name);
            }
        }
        // The body of a refusal can repeat the signed request in any encoding. Only its code and its
        // message stay.
        if let Some((head, _)) = text.split_once('<') {
            let element = |tag: &str| text.split(tag).nth(1)?.split('<').next();
            let words = element("<Message>").unwrap_or_default().split_whitespace();
            let words = words.map(|word| {
                if word.len() > WORD_LEN_MAX {
                    "..."
                } else {
                    word
                }
            });
            let message = words.take(MESSAGE_WORDS_MAX).collect::<Vec<_>>().join(" ");
            let told = format!("{head}{}: {message}", element("<Code>").unwrap_or_default());
            text = told.trim_end_matches([':', ' ']).to_owned();
        }
        text.replace(char::is_control, " ")
    }
}

fn is_endpoint(text: &str) -> bool {
    (text.starts_with("http://") || text.starts_with("https://"))
        && !text.contains(['@', '?', '#'])
        && text.parse::<http::Uri>().is_ok()
        && text.parse::<reqwest::Url>().is_ok()
}
