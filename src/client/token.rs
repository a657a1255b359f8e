//! The token of a client. A token from a file follows the changes of that file.

use std::fs::{self, File, Metadata};
use std::io::{self, Read as _};
use std::path::{self, Path, PathBuf};
use std::time::SystemTime;

use hyper::header::HeaderValue;
use parking_lot::Mutex;

/// The source of the header `Authorization`.
#[derive(Debug)]
pub(super) enum TokenSource {
    Fixed(HeaderValue),
    File {
        path: PathBuf,
        last: Mutex<(Version, HeaderValue)>,
    },
}

/// Changes with the content of a file.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Version {
    len: u64,
    created: Option<SystemTime>,
    modified: Option<SystemTime>,
}

impl From<&Metadata> for Version {
    fn from(metadata: &Metadata) -> Version {
        Version {
            len: metadata.len(),
            created: metadata.created().ok(),
            modified: metadata.modified().ok(),
        }
    }
}

impl TokenSource {
    pub(super) fn fixed(token: &str) -> Result<TokenSource, String> {
        to_header(token).map(TokenSource::Fixed)
    }

    pub(super) fn from_file(path: &Path) -> io::Result<TokenSource> {
        let (metadata, header) = read(path)?;
        // A pipe can be read only once.
        if !metadata.is_file() {
            return Ok(TokenSource::Fixed(header));
        }
        Ok(TokenSource::File {
            // The program may change its working directory.
            path: path::absolute(path)?,
            last: Mutex::new((Version::from(&metadata), header)),
        })
    }

    /// Returns the header without a look at the file.
    pub(super) fn last(&self) -> HeaderValue {
        match self {
            TokenSource::Fixed(header) => header.clone(),
            TokenSource::File { last, .. } => last.lock().1.clone(),
        }
    }

    /// Returns the header for a request.
    pub(super) fn present(&self) -> HeaderValue {
        if let TokenSource::File { path, last } = self
            && fs::metadata(path).is_ok_and(|now| Version::from(&now) != last.lock().0)
        {
            return self.read_again();
        }
        self.last()
    }

    /// Returns the header after reading the file, even if the file seems unchanged.
    pub(super) fn read_again(&self) -> HeaderValue {
        // While the file is being replaced, it can be missing or empty. The last token is then the best one.
        if let TokenSource::File { path, last } = self
            && let Ok((metadata, header)) = read(path)
        {
            *last.lock() = (Version::from(&metadata), header);
        }
        self.last()
    }
}

fn read(path: &Path) -> io::Result<(Metadata, HeaderValue)> {
    let mut file = File::open(path)?;
    let (metadata, mut text) = (file.metadata()?, String::new());
    file.read_to_string(&mut text)?;
    // Editors of Windows begin a file with a byte order mark.
    let token = text.trim_start_matches('\u{feff}').trim();
    if token.is_empty() {
        return Err(io::Error::other("is empty"));
    }
    Ok((metadata, to_header(token).map_err(io::Error::other)?))
}

fn to_header(token: &str) -> Result<HeaderValue, String> {
    let value = HeaderValue::from_str(&format!("Bearer {token}"));
    let mut value = value.map_err(|_| "the token has invalid characters".to_owned())?;
    // The value is then hidden in debug output.
    value.set_sensitive(true);
    Ok(value)
}
