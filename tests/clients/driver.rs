//! Calls the Rust client for the tests in `rules.py`. `driver.py` describes the protocol.

use std::collections::HashMap;
use std::io::{self, Write as _};
use std::sync::Arc;
use std::time::Duration;

use quorate_client::events::Events;
use quorate_client::kv::{Condition, Delete, Put};
use quorate_client::transactions::{NewPosting, TransactionTerms};
use quorate_client::{Amount, Client, Error, Key, Level, Options};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::{Mutex, mpsc};

/// The number of the call, the handle of its object, its method, its arguments and its options.
#[derive(Deserialize)]
struct Call(u64, u64, String, Vec<Value>, CallOptions);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct CallOptions {
    timeout: Option<f64>,
    consistency: Option<String>,
    session: Option<String>,
    token_file: Option<String>,
    idempotency_key: Option<String>,
    #[serde(default)]
    if_absent: bool,
}

#[derive(Clone)]
enum Object {
    Client(Client),
    Watch(Arc<Mutex<Events>>),
}

enum Returned {
    Value(Value),
    Object(Object),
}

fn connect(endpoints: Value, options: CallOptions) -> Client {
    let urls: Vec<String> = match endpoints {
        Value::String(list) => list.split(',').map(str::to_owned).collect(),
        list => serde_json::from_value(list).expect("URLs"),
    };
    let timeout = Duration::from_secs_f64(options.timeout.expect("a timeout"));
    let is_follower = options.consistency.as_deref() == Some("follower");
    let level = if is_follower {
        Level::Follower
    } else {
        Level::Leader
    };
    let terms = Options {
        timeout,
        level,
        ..Options::default()
    };
    let client = Client::new(&urls, terms).expect("endpoints");
    if let Some(session) = options.session {
        client.resume(session.parse().expect("a session"));
    }
    match options.token_file {
        Some(file) => client.with_token_file(file).expect("a token"),
        None => client,
    }
}

async fn execute(object: Option<Object>, call: Call) -> Result<Returned, Error> {
    let Call(_, _, method, args, options) = call;
    let text = |place: usize| args[place].as_str().expect("a text");
    let value = match (object, method.as_str()) {
        (None, "connect") => {
            let client = connect(args[0].clone(), options);
            return Ok(Returned::Object(Object::Client(client)));
        }
        (Some(Object::Client(client)), "watch") => {
            let events = Arc::new(Mutex::new(client.watch(text(0), None)));
            return Ok(Returned::Object(Object::Watch(events)));
        }
        (Some(Object::Client(client)), "session") => {
            json!(client.session().map(|session| session.to_string()))
        }
        (Some(Object::Client(client)), "get") => {
            let found = client.get(text(0)).await?;
            json!(found.map(|read| json!({ "tag": read.tag.to_string() })))
        }
        (Some(Object::Client(client)), "put") => {
            let mut put = Put::new(text(0), text(1).to_owned());
            if options.if_absent {
                put.condition = Condition::Absent;
            }
            if let Some(key) = options.idempotency_key {
                put.idempotency_key = Key::Given(key);
            }
            json!(client.put(&put).await?.tag.to_string())
        }
        (Some(Object::Client(client)), "delete") => {
            client.delete(&Delete::new(text(0))).await?;
            Value::Null
        }
        (Some(Object::Client(client)), "transfer") => {
            let amount: Amount = text(3).parse()?;
            let posting = NewPosting::transfer(text(1), text(2), amount);
            let terms = TransactionTerms::new(text(0), posting);
            json!({ "created": client.post(&terms).await?.is_new() })
        }
        (Some(Object::Client(client)), "trial_balance") => {
            let found = client.trial_balance(text(0)).await?;
            json!(found.map(|read| json!({ "balanced": read.balanced })))
        }
        (Some(Object::Client(client)), "renew_lease") => {
            client.renew_lease(text(0).parse().expect("an id")).await?;
            Value::Null
        }
        (Some(Object::Watch(events)), "next") => {
            let event = events.lock().await.next().await?;
            json!({ "id": event.id, "key": event.data["key"] })
        }
        (Some(Object::Watch(_)), "stop") => Value::Null,
        _ => return Err(Error::Invalid(format!("the driver lacks {method}"))),
    };
    Ok(Returned::Value(value))
}

fn failure(error: &Error) -> Value {
    let (name, key) = match error {
        _ if error.is_unauthorized() => ("Unauthorized", None),
        Error::Rejection(_) => ("Refused", None),
        Error::Unavailable(_) => ("Unavailable", None),
        Error::Unknown(unknown) => ("Unknown", unknown.idempotency_key.as_ref()),
        Error::Protocol(_) | Error::Invalid(_) => ("Invalid", None),
    };
    json!({ "error": name, "message": error.to_string(), "code": error.code(), "idempotency_key": key })
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let (sender, mut lines) = mpsc::unbounded_channel();
    std::thread::spawn(move || {
        let mut lines = io::stdin().lines().map_while(Result::ok);
        lines.try_for_each(|line| sender.send(line))
    });
    let objects = Arc::new(Mutex::new(HashMap::new()));
    while let Some(line) = lines.recv().await {
        let call: Call = serde_json::from_str(&line).expect("a call");
        let (number, objects) = (call.0, objects.clone());
        let object = objects.lock().await.get(&call.1).cloned();
        tokio::spawn(async move {
            let result = match execute(object, call).await {
                Ok(Returned::Value(value)) => json!({ "value": value }),
                Ok(Returned::Object(object)) => {
                    objects.lock().await.insert(number, object);
                    json!({ "value": { "object": number } })
                }
                Err(error) => failure(&error),
            };
            writeln!(io::stdout(), "{}", json!([number, result])).expect("the test reads");
        });
    }
}
