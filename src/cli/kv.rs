//! The command `quorate kv`, which reads and writes the key-value store.

use std::io::IsTerminal as _;

use clap::{Args, Subcommand};

use super::Global;
use super::arguments::content;
use super::feed;
use super::format::{Format, Length, STORED, footer, list};
use super::output::{Result, print, print_bytes, remark};
use crate::client::kv::{Condition, Delete, Put, Tag, path};
use crate::client::request::Key;

/// The key-value store.
#[derive(Debug, Subcommand)]
pub enum Kv {
    /// Print the value of a key. The formats json and csv include its mod_index.
    #[command(
        after_help = "Examples:\n  quorate kv get greeting\n  quorate kv get greeting -o json"
    )]
    Get {
        /// The key.
        key: String,
    },
    /// Write the value of a key.
    #[command(after_help = "Examples:
  quorate kv put greeting hello
  quorate kv put config @settings.json
  date | quorate kv put now -
  quorate kv put greeting hello --if-none-match '*'     only if the key does not exist
  quorate kv put note -- -x            a value that begins with a hyphen and is not a number")]
    Put {
        /// The key.
        key: String,
        /// The value, `@FILE` for the content of a file, or `-` for standard input.
        #[arg(allow_negative_numbers = true)]
        value: String,
        #[command(flatten)]
        when: When,
        /// Write only if the key does not exist.
        #[arg(long, value_name = "*", value_parser = ["*"], conflicts_with = "if_match")]
        if_none_match: Option<String>,
    },
    /// Compare and set: write the value of a key only if its mod_index is still the same.
    #[command(after_help = "Examples:
  quorate kv cas counter 40.0 8       only if the last write of the key has the mod_index 40.0
  quorate kv cas counter absent 1     only if the key does not exist

Every write gives the key a new mod_index. `kv put`, `kv list` and `kv get -o json` show it. Ends with 4 if the key has another one.")]
    Cas {
        /// The key.
        key: String,
        /// The mod_index, such as 40.0, or `absent`, or `present`.
        #[arg(value_name = "MOD_INDEX", value_parser = expected)]
        expected: Condition,
        /// The value, `@FILE` for the content of a file, or `-` for standard input.
        #[arg(allow_negative_numbers = true)]
        value: String,
        #[command(flatten)]
        once: Once,
    },
    /// Delete a key.
    #[command(
        visible_alias = "del",
        after_help = "Example:\n  quorate kv delete greeting --if-match 40.0"
    )]
    Delete {
        /// The key.
        key: String,
        #[command(flatten)]
        when: When,
    },
    /// List keys with their values, in byte order.
    #[command(after_help = "Example:\n  quorate kv list --prefix config/ -o jsonl")]
    List {
        /// Only keys that begin with this text.
        #[arg(long)]
        prefix: Option<String>,
        #[command(flatten)]
        amount: Length,
    },
    /// Print the changes of keys as they happen.
    #[command(
        after_help = "Examples:\n  quorate kv watch config/\n  quorate kv watch config/ --since 4213.7 -o jsonl"
    )]
    Watch {
        /// Only keys that begin with this text.
        prefix: Option<String>,
        /// Begin after this id of an event or log index [default: now].
        #[arg(long, value_name = "ID")]
        since: Option<String>,
    },
}

/// The condition of a write.
#[derive(Debug, Args)]
pub struct When {
    /// Write only if the key has this mod_index, such as 40.0, or * if it exists.
    #[arg(long, value_name = "MOD_INDEX", value_parser = matching)]
    if_match: Option<Condition>,
    #[command(flatten)]
    once: Once,
}

/// The idempotency key of a write.
#[derive(Debug, Args)]
pub struct Once {
    /// Execute the write once for this key. A repetition with the same key gets the first answer [default: a random key].
    #[arg(long, value_name = "KEY")]
    idempotency_key: Option<String>,
}

impl Once {
    fn key(self) -> Key {
        self.idempotency_key.map_or_else(Key::make, Key::Given)
    }
}

impl Kv {
    /// Runs the command.
    pub async fn run(self, global: &Global) -> Result {
        match self {
            Kv::Get { key } => get(global, &key).await,
            Kv::Put {
                key,
                value,
                when,
                if_none_match,
            } => {
                let condition = match if_none_match {
                    Some(_) => Condition::Absent,
                    None => when.if_match.unwrap_or_default(),
                };
                put(global, key, &value, condition, when.once).await
            }
            Kv::Cas {
                key,
                expected,
                value,
                once,
            } => put(global, key, &value, expected, once).await,
            Kv::Delete { key, when } => {
                let delete = Delete {
                    key,
                    condition: when.if_match.unwrap_or_default(),
                    idempotency_key: when.once.key(),
                };
                global.write(&delete.ask()?, &[]).await
            }
            Kv::Watch { prefix, since } => {
                let events = global
                    .client()?
                    .watch(&prefix.unwrap_or_default(), since.as_deref());
                feed::list(global, events).await
            }
            Kv::List { prefix, amount } => {
                let columns = [
                    ("KEY", "/key"),
                    ("MOD_INDEX", "/mod_index"),
                    ("WRITES", "/version"),
                    ("VALUE", "/value"),
                ];
                let ask = global.read("/v1/kv").param("prefix", prefix.as_deref());
                list(global, &ask, &columns, amount, None).await
            }
        }
    }
}

async fn get(global: &Global, key: &str) -> Result {
    let ask = global.read(&path(key)?);
    if global.output != Format::Table {
        let ask = ask.header("accept", "application/json");
        return global.show(&ask, &[]).await.map(drop);
    }
    let answer = global.ask(&ask).await?;
    print_bytes(&answer.body);
    // On a terminal, a line end keeps the next output from starting on the same line. In a file or a pipe, the output
    // is exactly the value.
    if std::io::stdout().is_terminal() && !answer.body.ends_with(b"\n") {
        print("\n");
    }
    if let Some(tag) = answer.header("etag") {
        remark(&format!("mod_index {}", tag.trim_matches('"')));
    }
    footer(&answer);
    Ok(())
}

async fn put(
    global: &Global,
    key: String,
    value: &str,
    condition: Condition,
    once: Once,
) -> Result {
    let put = Put {
        key,
        value: content(value)?,
        condition,
        idempotency_key: once.key(),
    };
    global.write(&put.ask()?, STORED).await
}

fn matching(text: &str) -> Result<Condition, String> {
    match text {
        "*" => Ok(Condition::Present),
        _ => text.parse::<Tag>().map(Condition::At),
    }
}

fn expected(text: &str) -> Result<Condition, String> {
    match text {
        "absent" => Ok(Condition::Absent),
        "present" => Ok(Condition::Present),
        _ => text.parse::<Tag>().map(Condition::At),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conditions_are_read_as_they_are_written() {
        assert_eq!(matching("*"), Ok(Condition::Present));
        assert_eq!(expected("absent"), Ok(Condition::Absent));
        let tag = Condition::At("40.0".parse().unwrap());
        assert_eq!(matching("\"40.0\""), Ok(tag.clone()));
        assert_eq!(expected("40.0"), Ok(tag));
        assert!(matching("absent").is_err());
        let value = expected("7").unwrap_err();
        assert!(value.contains("mod_index"), "{value}");
    }
}
