// Written by generate.py.

use quorate::*;

#[rustfmt::skip]
fn uses() {
    { use quorate::client::transactions::{Dispute, Fee, NewPosting, Remainder, Role, Side, Split, TransactionState, TransactionTerms, TransferKind, TransferQuery, TransferState, TransferStatus}; }
    method!([] [] client::Client [] [fn old_statement_by_date(self: &Self, account: &str, from: &str, to: &str, time_zone: Option<&str>) -> client::Rows<client::api::transfers::StatementLine>] { Self::statement_by_date(self, account, from, to, time_zone) });
    method!([] [] client::Client [] [fn old_on_warning(self: &Self, warn: fn(&str)) -> client::Client] { Self::on_warning(self, warn) });
    method!([] [] client::events::Events [] [fn old_with_closes(self: Self) -> client::events::Events] { Self::with_closes(self) });
    { fn fields(value: &client::transactions::Dispute) { if let client::transactions::Dispute::Open { .. } = value {  } } }
    { fn fields(value: &client::transactions::Dispute) { if let client::transactions::Dispute::Won { .. } = value {  } } }
    { fn fields(value: &client::transactions::Dispute) { if let client::transactions::Dispute::Other { .. } = value {  } } }
    { fn is() where client::transactions::Dispute: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    method!([] [] client::transactions::NewPosting [] [fn old_win_dispute(chargeback: &str) -> client::transactions::NewPosting] { Self::win_dispute(chargeback) });
    method!([] [] client::transactions::NewPosting [] [fn old_reversal(self: Self) -> client::transactions::NewPosting] { Self::reversal(self) });
    method!([] [] client::transactions::NewPosting [] [fn old_optional(self: Self) -> client::transactions::NewPosting] { Self::optional(self) });
    { fn fields(value: &client::transactions::TransferState) { if let client::transactions::TransferState { id: f0, kind: f1, of: f2, of_id: f3, name: f4, role: f5, part_of: f6, forced: f7, reversal: f8, dispute: f9, date: f10, refusal: f11, ledger: f12, debit_account: f13, credit_account: f14, minor_units: f15, refunded: f16, refundable: f17, remaining: f18, code: f19, metadata: f20, created_at: f21, created_index: f22, author: f23, expires_at: f24, seq: f25, linked: f26, balances_after: f27, missing_file: f28, .. } = value { let _: &String = f0; let _: &Option<client::transactions::TransferKind> = f1; let _: &Option<String> = f2; let _: &Option<String> = f3; let _: &Option<String> = f4; let _: &Option<client::transactions::Role> = f5; let _: &Option<String> = f6; let _: &bool = f7; let _: &bool = f8; let _: &Option<client::transactions::Dispute> = f9; let _: &Option<String> = f10; let _: &Option<String> = f11; let _: &Option<String> = f12; let _: &String = f13; let _: &String = f14; let _: &u128 = f15; let _: &Option<u128> = f16; let _: &Option<u128> = f17; let _: &Option<u128> = f18; let _: &u32 = f19; let _: &std::collections::BTreeMap<String, String> = f20; let _: &std::time::SystemTime = f21; let _: &u64 = f22; let _: &Option<String> = f23; let _: &Option<std::time::SystemTime> = f24; let _: &u32 = f25; let _: &bool = f26; let _: &Option<client::api::transfers::BalancesAfter> = f27; let _: &Option<String> = f28; } } }
    method!([] [] client::transactions::TransferQuery [] [fn old_chargebacks(self: Self) -> client::transactions::TransferQuery] { Self::chargebacks(self) });
    method!([] [] client::transactions::TransferQuery [] [fn old_dispute(self: Self, state: client::transactions::Dispute) -> client::transactions::TransferQuery] { Self::dispute(self, state) });
    method!([] [] client::transactions::TransferQuery [] [fn old_at_index(self: Self, index: u64) -> client::transactions::TransferQuery] { Self::at_index(self, index) });
}
