//! The command `quorate kv`, which reads and writes the key-value store.

use std::io::IsTerminal as _;

use clap::{Args, Subcommand};
use quorate_client::api::kv::{Record, Stored, TxnBody};
use quorate_client::kv::{Condition, Delete, Put, Tag, history_path, path};
use quorate_client::request::{Ask, Key, Repeat};
use serde_json::value::RawValue;

use super::arguments::content;
use super::format::{Column, Format, decode, footer, print_body, print_record, record_lines, show};
use super::list::{Length, list};
use super::output::{Exit, Failure, Result, print, print_bytes, remark};
use super::{Global, feed};

/// Read and write the key-value store.
#[derive(Debug, Args)]
pub struct Kv {
    /// Take and print all keys with \xHH for any byte, and \\ for a backslash. Keys that are not UTF-8 are left out otherwise.
    #[arg(long, global = true)]
    escaped: bool,
    #[command(subcommand)]
    command: KvCommand,
}

#[derive(Debug, Subcommand)]
enum KvCommand {
    /// Print the value of a key. The formats json and csv include its mod_index.
    #[command(
        after_help = "Examples:\n  quorate kv get greeting\n  quorate kv get greeting -o json"
    )]
    Get {
        /// The key.
        key: String,
        #[command(flatten)]
        past: AtIndex,
    },
    /// Write the value of a key.
    #[command(after_help = "Examples:
  quorate kv put greeting hello
  quorate kv put config @settings.json
  date | quorate kv put now -
  quorate kv put session/7 alice --ttl 30m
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
        /// Remove the key after this time, unless it is written again.
        #[arg(long, value_name = "DURATION")]
        ttl: Option<String>,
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
        #[command(flatten)]
        past: AtIndex,
    },
    /// Compare, read and change several keys at once.
    #[command(after_help = r#"Example:
  quorate kv txn '{"compare":[{"key":"a","exists":false}],"success":[{"op":"put","key":"a","value":"1"},{"op":"delete","key":"b"}]}'

Ends with 4 if a condition does not hold. The operations in "failure" are then executed instead."#)]
    Txn {
        /// The transaction as JSON, `@FILE` for the content of a file, or `-` for standard input.
        json: String,
        #[command(flatten)]
        once: Once,
    },
    /// List the last changes of a key with their times and tokens, the newest first.
    #[command(after_help = "Example:\n  quorate kv log greeting")]
    Log {
        /// The key.
        key: String,
        /// The maximum number of changes, up to 1000 [default: 100].
        #[arg(long, value_name = "N")]
        limit: Option<String>,
    },
    /// Print the changes of keys as they happen.
    #[command(
        after_help = "Examples:\n  quorate kv watch config/\n  quorate kv watch config/ --since 4213.7 -o jsonl\n  quorate kv watch config/ --exec 'systemctl reload shop'"
    )]
    Watch {
        /// Only keys that begin with this text.
        prefix: Option<String>,
        /// Begin after this id of an event, or at the `since` of a list [default: now].
        #[arg(long, value_name = "ID")]
        since: Option<String>,
        /// Run this shell command for each change, with QUORATE_EVENT and QUORATE_KEY, and with the value as its input.
        #[arg(long, value_name = "COMMAND")]
        exec: Option<String>,
    },
}

/// The state that a read shows.
#[derive(Debug, Args)]
pub struct AtIndex {
    /// Show the state after the log entry at this index.
    #[arg(long, value_name = "INDEX")]
    at_index: Option<String>,
}

impl AtIndex {
    fn of(&self, ask: Ask) -> Ask {
        ask.param("at_index", self.at_index.as_deref())
    }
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

/// Columns of `quorate kv list`.
const COLUMNS: &[Column<Record>] = &[
    ("KEY", |row| row.key.clone()),
    ("MOD_INDEX", |row| row.mod_index.to_string()),
    ("VERSION", |row| row.version.to_string()),
    ("VALUE", |row| row.encoded().to_owned()),
];

impl Kv {
    /// Runs the command.
    pub async fn run(self, global: &Global) -> Result {
        let in_form = |ask: Ask| ask.escaping_keys(self.escaped);
        match self.command {
            KvCommand::Get { key, past } => {
                get(global, past.of(in_form(global.read(&path(&key)?)))).await
            }
            KvCommand::Put {
                key,
                value,
                when,
                if_none_match,
                ttl,
            } => {
                let condition = match if_none_match {
                    Some(_) => Condition::Absent,
                    None => when.if_match.unwrap_or_default(),
                };
                let ask = put_ask(key, &value, condition, when.once)?;
                put(global, &in_form(ask).param("ttl", ttl.as_deref())).await
            }
            KvCommand::Cas {
                key,
                expected,
                value,
                once,
            } => put(global, &in_form(put_ask(key, &value, expected, once)?)).await,
            KvCommand::Delete { key, when } => {
                let delete = Delete {
                    key,
                    condition: when.if_match.unwrap_or_default(),
                    idempotency_key: when.once.key(),
                };
                print_body(global.output, &global.ask(&in_form(delete.ask()?)).await?);
                Ok(())
            }
            KvCommand::Txn { json, once } => txn(global, &in_form(txn_ask(&json, once)?)).await,
            KvCommand::Log { key, limit } => {
                let path = history_path(&key)?;
                let ask = in_form(global.read(&path)).with_details();
                feed::key_log(global, &ask.param("limit", limit.as_deref())).await
            }
            KvCommand::Watch {
                prefix,
                since,
                exec,
            } => {
                let mut client = global.client()?;
                if self.escaped {
                    client = client.with_escaped_keys();
                }
                let events = client.watch(&prefix.unwrap_or_default(), since.as_deref());
                match exec {
                    Some(command) => feed::exec(global, events, &command).await,
                    None => feed::list(global, events).await,
                }
            }
            KvCommand::List {
                prefix,
                amount,
                past,
            } => {
                let ask = in_form(global.read("/v1/kv")).param("prefix", prefix.as_deref());
                list(global, &past.of(ask), COLUMNS, amount).await
            }
        }
    }
}

fn txn_ask(json: &str, once: Once) -> Result<Ask> {
    // The text stays as it is, so that the node notices a field that is given twice.
    let body = content(json)?;
    let body: &RawValue = serde_json::from_slice(&body)
        .map_err(|error| Failure::usage(format!("the transaction is not JSON: {error}")))?;
    Ok(Ask::post("/v1/kv-txn", &body, Repeat::ByKey(once.key())))
}

async fn txn(global: &Global, ask: &Ask) -> Result {
    let answer = global.ask(ask).await?;
    show(
        if global.output == Format::Table {
            Format::Json
        } else {
            global.output
        },
        &answer.json(),
    );
    if decode::<TxnBody>(&answer).is_ok_and(|body| body.succeeded) {
        Ok(())
    } else {
        Err(Failure::new(Exit::Conflict, "a condition does not hold"))
    }
}

async fn get(global: &Global, ask: Ask) -> Result {
    if global.output != Format::Table {
        let ask = ask.header("accept", "application/json");
        let answer = global.ask(&ask).await?;
        print_body(global.output, &answer);
        footer(&answer);
        return Ok(());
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

fn put_ask(key: String, value: &str, condition: Condition, once: Once) -> Result<Ask> {
    let put = Put {
        key,
        value: content(value)?,
        condition,
        idempotency_key: once.key(),
    };
    Ok(put.ask()?)
}

async fn put(global: &Global, ask: &Ask) -> Result {
    let answer = global.ask(ask).await?;
    print_record(global.output, &answer, |stored: &Stored| {
        record_lines(&[
            ("mod_index", stored.tag.to_string()),
            ("version", stored.version.to_string()),
        ])
    });
    Ok(())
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
