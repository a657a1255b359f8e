//! Translates between the binary form of Protocol Buffers and their JSON form, by a table of etcd's messages.

use std::collections::HashMap;
use std::sync::LazyLock;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::value::RawValue;
use serde_json::{Map, Value};

/// One message a line. Fields count from 1, unless a field begins with its number. A field without a type is an integer or an enumeration.
/// `*` marks a repeated one.
const TABLE: &str = "\
Empty
Done header:Header
Header cluster_id member_id revision raft_term
KeyValue key:bytes create_revision mod_revision version value:bytes lease
Range key:bytes range_end:bytes limit revision sort_order sort_target serializable:bool keys_only:bool count_only:bool \
    min_mod_revision max_mod_revision min_create_revision max_create_revision
Ranged header:Header kvs:*KeyValue more:bool count
Put key:bytes value:bytes lease prev_kv:bool ignore_value:bool ignore_lease:bool
Stored header:Header prev_kv:KeyValue
Delete key:bytes range_end:bytes prev_kv:bool
Deleted header:Header deleted prev_kvs:*KeyValue
Compare result target key:bytes version create_revision mod_revision value:bytes lease 64=range_end:bytes
Request request_range:Range request_put:Put request_delete_range:Delete request_txn:Txn
Response response_range:Ranged response_put:Stored response_delete_range:Deleted response_txn:Executed
Txn compare:*Compare success:*Request failure:*Request
Executed header:Header succeeded:bool responses:*Response
Revision revision
Hashed header:Header hash compact_revision
Watch create_request:Create cancel_request:Cancel progress_request:Empty
Create key:bytes range_end:bytes start_revision progress_notify:bool filters:*int prev_kv:bool watch_id
Cancel watch_id
Event type kv:KeyValue prev_kv:KeyValue
Watched header:Header watch_id created:bool canceled:bool compact_revision cancel_reason:text 11=events:*Event
Grant TTL ID
Lease ID keys:bool
Granted header:Header ID TTL
Lived header:Header ID TTL grantedTTL keys:*bytes
Leases header:Header leases:*Lease
Member ID name:text peerURLs:*text clientURLs:*text isLearner:bool
Members header:Header members:*Member
Status header:Header version:text dbSize leader raftIndex raftTerm raftAppliedIndex 9=dbSizeInUse
AskAlarms action
Alarm memberID alarm
Alarms header:Header alarms:*Alarm
Move targetID
Login name:text password:text
Token header:Header token:text
Probe service:text
Serving status
Candidate name:bytes lease value:bytes
Locked header:Header key:bytes
Unlock key:bytes
Leader name:bytes key:bytes rev lease
Elected header:Header leader:Leader
Proclaim leader:Leader value:bytes
Leading header:Header kv:KeyValue";

/// Maximum depth of messages within each other.
const DEPTH_MAX: usize = 32;
/// Maximum number of fields in a request. Each takes much more memory than its bytes.
const FIELDS_MAX: usize = 20_000;
/// The names of the values of enumerations in answers. Each stands for 1.
const ONES: [&str; 2] = ["DELETE", "NOSPACE"];

/// Maximum length of a text in JSON that is parsed as a whole, in bytes. Its tree can be ten times as large.
const TREE_LEN_MAX: usize = 16 << 10;

const VARINT: u64 = 0;
const WITH_LENGTH: u64 = 2;

struct Field {
    number: u64,
    name: &'static str,
    kind: &'static str,
    is_repeated: bool,
}

static MESSAGES: LazyLock<HashMap<&str, Vec<Field>>> = LazyLock::new(|| {
    let field = |(word, next): (&'static str, u64)| {
        let (number, word) = word.split_once('=').unwrap_or(("", word));
        let (name, kind) = word.split_once(':').unwrap_or((word, "int"));
        Field {
            number: number.parse().unwrap_or(next),
            name,
            kind: kind.trim_start_matches('*'),
            is_repeated: kind.starts_with('*'),
        }
    };
    let message = |line: &'static str| {
        let mut words = line.split(' ');
        Some((words.next()?, words.zip(1..).map(field).collect()))
    };
    TABLE.lines().filter_map(message).collect()
});

fn take_number(rest: &mut &[u8]) -> Option<u64> {
    // Both formats have the same integers of variable length.
    let number;
    (number, *rest) = postcard::take_from_bytes(rest).ok()?;
    Some(number)
}

fn put_number(number: u64, out: &mut Vec<u8>) {
    out.extend_from_slice(
        postcard::to_slice(&number, &mut [0; 10]).expect("it has at most 10 bytes"),
    );
}

/// Decodes a `message` of the table. Unknown fields are ignored. Returns `None` if the bytes are not valid.
pub fn decode(message: &str, bytes: &[u8]) -> Option<Value> {
    decode_within(message, bytes, DEPTH_MAX, &mut { FIELDS_MAX })
}

/// Returns the text of the error for a message that [`decode`] refuses.
pub fn refusal() -> String {
    format!("the message is not valid, or has more than {FIELDS_MAX} fields or {DEPTH_MAX} levels")
}

fn decode_within(message: &str, mut rest: &[u8], depth: usize, left: &mut usize) -> Option<Value> {
    let mut object = Map::new();
    while !rest.is_empty() {
        let tag = take_number(&mut rest)?;
        let len = match tag & 7 {
            VARINT => rest.iter().position(|byte| *byte < 0x80)? + 1,
            WITH_LENGTH => usize::try_from(take_number(&mut rest)?).ok()?,
            1 => 8,
            5 => 4,
            _ => return None,
        };
        let mut bytes = rest.split_off(..len)?;
        let Some(field) = MESSAGES[message]
            .iter()
            .find(|field| field.number == tag >> 3)
        else {
            continue;
        };
        // Repeated integers can be packed into one field.
        let is_packed = field.is_repeated && field.kind == "int";
        while !(is_packed && bytes.is_empty()) {
            *left = left.checked_sub(1)?;
            let value = match (field.kind, tag & 7) {
                ("int", wire) if wire == VARINT || is_packed => {
                    take_number(&mut bytes)?.cast_signed().into()
                }
                ("bool", VARINT) => (take_number(&mut bytes)? != 0).into(),
                ("int" | "bool", _) => return None,
                ("bytes", WITH_LENGTH) => BASE64_STANDARD.encode(bytes).into(),
                ("text", WITH_LENGTH) => std::str::from_utf8(bytes).ok()?.into(),
                (inner, WITH_LENGTH) => decode_within(inner, bytes, depth.checked_sub(1)?, left)?,
                _ => return None,
            };
            let slot = object.entry(field.name).or_insert(Value::Array(Vec::new()));
            match slot.as_array_mut().filter(|_| field.is_repeated) {
                Some(all) => all.push(value),
                None => *slot = value,
            }
            if !is_packed {
                break;
            }
        }
    }
    Some(object.into())
}

/// Encodes `object`, an answer of the gateway, as a `message` of the table.
pub fn encode(message: &str, object: &Value) -> Vec<u8> {
    let mut out = Vec::new();
    for field in &MESSAGES[message] {
        let values = match &object[field.name] {
            Value::Null => &[],
            Value::Array(all) => &all[..],
            one => std::slice::from_ref(one),
        };
        for value in values {
            field.put(value, &mut out);
        }
    }
    out
}

/// Does the same as [`encode`] with an answer as text, and appends the result to `out`.
pub fn transcode(message: &str, text: &[u8], out: &mut Vec<u8>) -> serde_json::Result<()> {
    if text.len() <= TREE_LEN_MAX {
        out.extend(encode(message, &serde_json::from_slice(text)?));
        return Ok(());
    }
    let object: HashMap<&str, Option<&RawValue>> = serde_json::from_slice(text)?;
    for field in &MESSAGES[message] {
        let values: Vec<&RawValue> = match object.get(field.name).copied().flatten() {
            Some(all) if field.is_repeated => serde_json::from_str(all.get())?,
            one => Vec::from_iter(one),
        };
        for value in values {
            if MESSAGES.contains_key(field.kind) {
                let mut inner = Vec::new();
                transcode(field.kind, value.get().as_bytes(), &mut inner)?;
                field.put_bytes(&inner, out);
            } else {
                field.put(&serde_json::from_str(value.get())?, out);
            }
        }
    }
    Ok(())
}

impl Field {
    fn put(&self, value: &Value, out: &mut Vec<u8>) {
        let text = value.as_str().unwrap_or_default();
        match self.kind {
            "int" | "bool" => {
                let is_one = *value == true || ONES.contains(&text);
                let number = text
                    .parse()
                    .or_else(|_| text.parse().map(i64::cast_unsigned));
                put_number(self.number << 3 | VARINT, out);
                put_number(number.unwrap_or(is_one.into()), out);
            }
            "bytes" => self.put_bytes(&BASE64_STANDARD.decode(text).unwrap_or_default(), out),
            "text" => self.put_bytes(text.as_bytes(), out),
            inner => self.put_bytes(&encode(inner, value), out),
        }
    }

    fn put_bytes(&self, bytes: &[u8], out: &mut Vec<u8>) {
        put_number(self.number << 3 | WITH_LENGTH, out);
        put_number(bytes.len() as u64, out);
        out.extend_from_slice(bytes);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_table_has_every_message_that_it_names() {
        for field in MESSAGES.values().flatten() {
            let is_plain = ["int", "bool", "bytes", "text"].contains(&field.kind);
            assert!(
                !field.name.is_empty() && (is_plain || MESSAGES.contains_key(field.kind)),
                "{}",
                field.name
            );
        }
    }

    #[test]
    fn messages_have_the_bytes_of_the_protocol() {
        let create = b"\x0a\x01a\x2a\x02\x00\x01\x28\x01\x30\x01\x78\x05";
        let wanted = json!({ "key": "YQ==", "filters": [0, 1, 1], "prev_kv": true });
        assert_eq!(decode("Create", create), Some(wanted));
        let watched = json!({ "watch_id": "-1", "events": [{ "type": "DELETE" }] });
        assert_eq!(
            encode("Watched", &watched),
            b"\x10\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\x5a\x02\x08\x01"
        );
    }

    #[test]
    fn broken_deep_and_huge_requests_are_refused() {
        for broken in [
            &b"\x0a\x02a"[..],
            b"\x08\x01",
            b"\x1a\x00",
            b"\x18\x80",
            b"\x0b",
        ] {
            assert_eq!(decode("Range", broken), None, "{broken:?}");
        }
        let nest = |inner, _| json!({ "success": [{ "request_txn": inner }] });
        let deep = |count| decode("Txn", &encode("Txn", &(0..count).fold(json!({}), nest)));
        assert!(deep(DEPTH_MAX / 2).is_some() && deep(DEPTH_MAX).is_none());
        assert_eq!(decode("Txn", &b"\x0a\x00".repeat(FIELDS_MAX + 1)), None);
    }
}
