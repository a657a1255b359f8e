//! The address of a target, as an operator writes it.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

/// The address of a target. It never contains a secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Location {
    /// A directory that exists.
    Directory(PathBuf),
    /// A bucket of S3 or of a compatible store.
    Bucket {
        /// Name of the bucket.
        name: String,
        /// Folder in the bucket, without a slash at its ends. It can be empty.
        prefix: String,
    },
}

impl FromStr for Location {
    type Err = String;

    /// An error does not repeat `text`, because a wrong address may contain a password.
    fn from_str(text: &str) -> Result<Location, String> {
        const EXPECTED: &str = "a backup target is a directory or s3://BUCKET/FOLDER";
        if text.is_empty() || text.trim() != text || text.contains(char::is_control) {
            return Err(format!("{EXPECTED}, without invisible characters"));
        }
        let path = match text.split_once("://") {
            None => return Ok(Location::Directory(text.into())),
            Some(("s3", path)) => path.trim_end_matches('/'),
            Some(_) => return Err(format!("{EXPECTED}; AWS_ENDPOINT_URL names another server")),
        };
        if !path.split('/').all(is_plain_name) {
            return Err(format!(
                "{EXPECTED}, with names of letters, digits and ._- only; credentials belong in \
                 AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
            ));
        }
        let (name, prefix) = path.split_once('/').unwrap_or((path, ""));
        Ok(Location::Bucket {
            name: name.to_owned(),
            prefix: prefix.to_owned(),
        })
    }
}

/// Returns whether `name` can be a part of a URL as it is.
pub fn is_plain_name(name: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    !matches!(name, "" | "." | "..") && name.bytes().all(is_plain)
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Location::Directory(path) => path.display().fmt(f),
            Location::Bucket { name, prefix } if prefix.is_empty() => write!(f, "s3://{name}"),
            Location::Bucket { name, prefix } => write!(f, "s3://{name}/{prefix}"),
        }
    }
}
