//! The client for S3: its settings from the environment, and its errors without secrets.

use std::collections::BTreeMap;
use std::error::Error as StdError;
use std::time::Duration;

use object_store::RetryConfig;
use object_store::aws::{AmazonS3, AmazonS3Builder};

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
/// The node repeats a failed step anyway, and must report an outage soon.
const RETRIES_MAX: usize = 4;
const RETRY_TIME_MAX: Duration = Duration::from_secs(40);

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
    pub fn client(&self, bucket: &str) -> Result<AmazonS3> {
        self.check().map_err(Error::Target)?;
        quorate_net::tls::install_provider();
        let mut endpoints = ENDPOINTS.iter().filter_map(|name| self.0.get(*name));
        let mut builder = AmazonS3Builder::new()
            .with_allow_http(
                endpoints
                    .next()
                    .is_some_and(|url| url.starts_with("http://")),
            )
            .with_retry(RetryConfig {
                max_retries: RETRIES_MAX,
                retry_timeout: RETRY_TIME_MAX,
                ..RetryConfig::default()
            });
        for (name, value) in &self.0 {
            if let Ok(key) = name.to_ascii_lowercase().parse() {
                builder = builder.with_config(key, value);
            }
        }
        let built = builder.with_bucket_name(bucket).build();
        built.map_err(|error| Error::Target(self.describe(&error)))
    }

    /// Refuses missing credentials, and values that the library cannot put into a request.
    pub fn check(&self) -> std::result::Result<(), String> {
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
        }
        let is_set = |names: &&[&str]| names.iter().all(|name| self.0.contains_key(*name));
        if !CREDENTIALS.iter().any(is_set) {
            return Err("set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY".to_owned());
        }
        Ok(())
    }

    /// Describes `error` with its root cause, and without secrets.
    pub fn describe(&self, error: &dyn StdError) -> String {
        let mut text = error.to_string();
        let causes = std::iter::successors(error.source(), |&cause| cause.source());
        if let Some(cause) = causes.last().map(ToString::to_string)
            && !text.contains(&cause)
        {
            text = format!("{text}: {cause}");
        }
        // The body of a refusal can repeat the signed request in any encoding. Only its code stays.
        if let Some((head, _)) = text.split_once('<') {
            let code = text
                .split("<Code>")
                .nth(1)
                .and_then(|rest| rest.split('<').next());
            text = format!("{head}{}", code.unwrap_or_default());
        }
        for (name, value) in &self.0 {
            if ["KEY", "TOKEN", "PROXY_URL"]
                .iter()
                .any(|part| name.contains(part))
            {
                text = text.replace(value, name);
            }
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
