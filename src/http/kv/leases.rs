//! Decides which leases a client may use, and reads leases for it.
//!
//! A client that may write all keys may use all leases. Any other client may use its own, and those that have keys if all these keys are
//! in its scope. It could remove such keys anyway, and needs this to break a lock. A lease without an owner need not have keys.

use std::collections::BTreeSet;
use std::time::Instant;

use quorate_machine::{Attach, Fault, KeyCommand, Lease, OtherLeases, Owner, Sender, leading_text};
use quorate_raft::ReadLevel;
use quorate_storage::state::{At, FoundLease, View};

use crate::access::{Access, Caller, Scope};
use crate::app::Shared;
use crate::core::{ApiError, ClientRequest, Code, Cost, Permitted, Result, Shown};

/// Maximum size of the keys that a read of a lease returns, in bytes.
const LISTED_BYTES_MAX: usize = 16 << 20;
/// Size that each of these keys counts in addition, in bytes.
const KEY_BYTES: usize = 32;

/// Whether a read of a lease returns its keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keys {
    Listed,
    Omitted,
}

fn owner(caller: &Caller) -> Owner {
    Owner::named(caller.name().unwrap_or_default())
}

fn is_owner(view: &View, caller: &Caller, id: u64) -> Result<bool, Fault> {
    let lease = view.stored_lease(id)?.value;
    Ok(lease.is_some_and(|lease| lease.owner == Some(owner(caller))))
}

fn key_outside_scope() -> ApiError {
    // The name of the key must stay secret.
    ApiError::new(
        Code::Forbidden,
        "the lease has a key outside the scope of the token",
    )
}

/// Returns the lease `id` from the state of this node.
///
/// # Errors
/// If the sender may not read one of its keys. Its owner may still ask for the time that is left. Also if the keys are too many.
pub async fn find_lease(
    call: &ClientRequest,
    permit: Permitted<'_>,
    id: u64,
    keys: Keys,
) -> Result<(FoundLease, Shown)> {
    let cost = match keys {
        Keys::Listed => Cost::Long,
        Keys::Omitted => Cost::Short,
    };
    let caller = call.caller.clone();
    let (found, shown) = permit
        .single(cost, move |view| read_lease(view, &caller, id, keys))
        .await?;
    Ok((found?, shown))
}

fn read_lease(
    view: &View,
    caller: &Caller,
    id: u64,
    keys: Keys,
) -> Result<At<Result<FoundLease>>, Fault> {
    let may_read = |start: &str| caller.check_start(Scope::Keys, Access::Read, start).is_ok();
    if keys == Keys::Omitted && (may_read("") || is_owner(view, caller, id)?) {
        return Ok(view.scan_lease(id, &mut |_| false)?.map(Ok));
    }
    let (mut listed, mut bytes, mut is_in_scope) = (Vec::new(), 0, true);
    let found = view.scan_lease(id, &mut |key| {
        is_in_scope = may_read(leading_text(key));
        if keys == Keys::Listed {
            bytes += KEY_BYTES + key.len();
            listed.push(key.to_owned());
        }
        is_in_scope && bytes <= LISTED_BYTES_MAX
    })?;
    Ok(found.map(|mut found| {
        if !is_in_scope {
            return Err(key_outside_scope());
        }
        if bytes > LISTED_BYTES_MAX {
            let max = LISTED_BYTES_MAX >> 20;
            let detail = format!("a read of a lease can return {max} MiB of keys: list the keys by their prefix instead");
            return Err(ApiError::new(Code::TooManyItems, detail));
        }
        if let Some(lease) = &mut found.value {
            lease.keys = listed;
        }
        Ok(found)
    }))
}

/// Returns the sender of `command` for the state machine.
///
/// # Errors
/// If the command names a lease that the client may not use.
pub async fn sender(
    app: &Shared,
    call: &ClientRequest,
    command: &KeyCommand,
    deadline: Instant,
) -> Result<Sender> {
    let name = owner(&call.caller);
    let named = named_leases(command);
    if named.is_empty() || call.check_access(Scope::Keys, Access::Write, "").is_ok() {
        let may_use = OtherLeases::All;
        return Ok(Sender { name, may_use });
    }
    app.raft.read(ReadLevel::Leader, deadline).await?;
    let (reader, caller) = (app.state.reader(), call.caller.clone());
    // A revocation removes keys, so even the owner must have all of them in its scope.
    let removes_keys = matches!(command, KeyCommand::Revoke(_));
    reader
        .read(Cost::Short, move |view| {
            let mut checked = Vec::new();
            for id in named {
                let Some(lease) = view.stored_lease(id)?.value.filter(Lease::is_alive) else {
                    continue;
                };
                if lease.owner == Some(name) && !removes_keys {
                    continue;
                }
                let (mut has_keys, mut is_in_scope) = (false, true);
                let found = view
                    .scan_lease(id, &mut |key| {
                        has_keys = true;
                        is_in_scope = caller
                            .check_start(Scope::Keys, Access::Write, leading_text(key))
                            .is_ok();
                        is_in_scope
                    })?
                    .value;
                if found.value.is_none() {
                    continue;
                }
                if !is_in_scope {
                    return Err(key_outside_scope());
                }
                if !has_keys && lease.owner.is_some_and(|owner| owner != name) {
                    return Err(ApiError::new(
                        Code::Forbidden,
                        "the lease belongs to another token",
                    ));
                }
                checked.push(id);
            }
            let may_use = OtherLeases::Only(checked);
            Ok(Sender { name, may_use })
        })
        .await
}

/// Returns the existing leases that `command` would use.
fn named_leases(command: &KeyCommand) -> BTreeSet<u64> {
    if let KeyCommand::Renew(id) | KeyCommand::Revoke(id) = command {
        return BTreeSet::from([*id]);
    }
    let attached = command.ops().iter().filter_map(|op| match op.written() {
        Some((.., Attach::To(id @ 1..))) => Some(id),
        _ => None,
    });
    attached.collect()
}
