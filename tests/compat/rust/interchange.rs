// Written by generate.py.

use quorate::*;

#[rustfmt::skip]
fn uses() {
    { use quorate::interchange::{Account, Amount, Format, Options, Problem, Remedy, Transfer, Unreadable, decode, journal, metadata_json, read, read_accounts, read_postings, record}; }
    { use quorate::interchange::journal::{CODE, COMMENT, CONVERSION, DATE, DESCRIPTION, ID, Journal, NAME, PREFIX, Posting, Unit, changes, date, field, full_name, is_conversion, name, short_id}; }
    { fn fields(value: &interchange::Amount) { if let interchange::Amount::Minor { 0: f0 } = value { let _: &u128 = f0; } } }
    method!([] [] interchange::Amount [] [fn old_places(self: &Self) -> u8] { Self::places(self) });
    method!([] [] interchange::Amount [] [fn old_minor(self: &Self, scale: u8) -> Result<u128, String>] { Self::minor(self, scale) });
    { fn is() where interchange::Amount: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + std::fmt::Display {} }
    { fn fields(value: &interchange::Account) { if let interchange::Account { line: f0, id: f1, ledger: f2, code: f3, debits_must_not_exceed_credits: f4, credits_must_not_exceed_debits: f5, metadata: f6 } = value { let _: &usize = f0; let _: &String = f1; let _: &String = f2; let _: &u32 = f3; let _: &bool = f4; let _: &bool = f5; let _: &std::collections::BTreeMap<String, String> = f6; } } }
    { fn is() where interchange::Account: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &interchange::Format) { if let interchange::Format::Csv {  } = value {  } } }
    { fn fields(value: &interchange::Format) { if let interchange::Format::Jsonl {  } = value {  } } }
    { fn is() where interchange::Format: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields<'a>(value: &interchange::Options<'a>) { if let interchange::Options { format: f0, encoding: f1, major_units: f2 } = value { let _: &Option<interchange::Format> = f0; let _: &Option<&'a str> = f1; let _: &bool = f2; } } }
    { fn is<'a>(value: interchange::Options<'a>) -> impl Send { value } }
    { fn is<'a>(value: interchange::Options<'a>) -> impl Sync { value } }
    { fn is<'a>(value: interchange::Options<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: interchange::Options<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: interchange::Options<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: interchange::Options<'a>) -> impl Clone { value } }
    { fn is<'a>(value: interchange::Options<'a>) -> impl Copy { value } }
    { fn is<'a>(value: interchange::Options<'a>) -> impl std::fmt::Debug { value } }
    { fn is<'a>(value: interchange::Options<'a>) -> impl Default { value } }
    { fn fields(value: &interchange::Problem) { if let interchange::Problem { line: f0, detail: f1, remedy: f2 } = value { let _: &usize = f0; let _: &String = f1; let _: &Option<interchange::Remedy> = f2; } } }
    method!([] [] interchange::Problem [] [fn old_new(line: usize, detail: impl std::convert::Into<String>) -> interchange::Problem] { Self::new(line, detail) });
    { fn is(value: interchange::Unreadable) -> impl std::convert::From<interchange::Problem> { value } }
    { fn is() where interchange::Problem: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + std::fmt::Display {} }
    { fn fields(value: &interchange::Remedy) { if let interchange::Remedy::Encoding { 0: f0 } = value { let _: &&'static str = f0; } } }
    { fn fields(value: &interchange::Remedy) { if let interchange::Remedy::MajorUnits {  } = value {  } } }
    { fn is() where interchange::Remedy: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &interchange::Transfer) { if let interchange::Transfer { line: f0, id: f1, debit_account: f2, credit_account: f3, amount: f4, code: f5, linked: f6, metadata: f7, ledger: f8, position: f9 } = value { let _: &usize = f0; let _: &String = f1; let _: &String = f2; let _: &String = f3; let _: &interchange::Amount = f4; let _: &u32 = f5; let _: &bool = f6; let _: &std::collections::BTreeMap<String, String> = f7; let _: &Option<String> = f8; let _: &Option<(u64, u32)> = f9; } } }
    { fn is() where interchange::Transfer: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &interchange::Unreadable) { if let interchange::Unreadable { problems: f0, count: f1 } = value { let _: &Vec<interchange::Problem> = f0; let _: &usize = f1; } } }
    method!([] [] interchange::Unreadable [] [fn old_add(self: &mut Self, problem: interchange::Problem)] { Self::add(self, problem) });
    { fn is() where interchange::Unreadable: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq + std::fmt::Display {} }
    { fn old_metadata_json(metadata: &std::collections::BTreeMap<String, String>) -> String { interchange::metadata_json(metadata) } }
    { fn old_decode<'a>(bytes: &'a [u8], label: Option<&str>) -> Result<std::borrow::Cow<'a, str>, interchange::Problem> { interchange::decode(bytes, label) } }
    { fn old_read(bytes: &[u8], options: &interchange::Options<'_>) -> Result<Vec<interchange::Transfer>, interchange::Unreadable> { interchange::read(bytes, options) } }
    { fn old_read_accounts(bytes: &[u8], options: &interchange::Options<'_>) -> Result<Vec<interchange::Account>, interchange::Unreadable> { interchange::read_accounts(bytes, options) } }
    { fn old_read_postings(bytes: &[u8], options: &interchange::Options<'_>) -> Result<Vec<interchange::journal::Posting>, interchange::Unreadable> { interchange::read_postings(bytes, options) } }
    { fn old_record<'a>(cells: impl std::iter::IntoIterator<Item = &'a str>) -> String { interchange::record(cells) } }
    let _: &str = interchange::journal::CONVERSION;
    let _: &str = interchange::journal::DATE;
    let _: &str = interchange::journal::DESCRIPTION;
    let _: &str = interchange::journal::CODE;
    let _: &str = interchange::journal::COMMENT;
    let _: &str = interchange::journal::ID;
    let _: &str = interchange::journal::NAME;
    { fn fields(value: &interchange::journal::Posting) { if let interchange::journal::Posting { line: f0, commodity: f1, amount: f2, .. } = value { let _: &usize = f0; let _: &String = f1; let _: &interchange::Amount = f2; } } }
    { fn is() where interchange::journal::Posting: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn old_date(text: &str) -> Option<String> { interchange::journal::date(text) } }
    { fn fields(value: &interchange::journal::Unit) { if let interchange::journal::Unit { ledger: f0, asset: f1, scale: f2 } = value { let _: &String = f0; let _: &String = f1; let _: &u8 = f2; } } }
    { fn is() where interchange::journal::Unit: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &interchange::journal::Journal) { if let interchange::journal::Journal { transactions: f0, names: f1 } = value { let _: &Vec<Vec<interchange::Transfer>> = f0; let _: &std::collections::BTreeMap<String, String> = f1; } } }
    method!([] [] interchange::journal::Journal [] [fn old_new(postings: &[interchange::journal::Posting], units: &std::collections::BTreeMap<String, interchange::journal::Unit>) -> Result<interchange::journal::Journal, interchange::Unreadable>] { Self::new(postings, units) });
    { fn is() where interchange::journal::Journal: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default {} }
    { fn old_name(transfers: &mut [interchange::Transfer], id: &str) { interchange::journal::name(transfers, id) } }
    { fn old_short_id<'a>(id: &'a str, asset: &str) -> &'a str { interchange::journal::short_id(id, asset) } }
    { fn old_full_name<'a>(id: &str, asset: &str, metadata: &'a std::collections::BTreeMap<String, String>) -> Option<&'a str> { interchange::journal::full_name(id, asset, metadata) } }
    { fn old_is_conversion(id: &str) -> bool { interchange::journal::is_conversion(id) } }
    { fn old_field<'a>(chain: &'a [interchange::Transfer], name: &str) -> &'a str { interchange::journal::field(chain, name) } }
    { fn old_changes(transfers: &[interchange::Transfer]) -> std::collections::BTreeMap<&str, i128> { interchange::journal::changes(transfers) } }
    let _: &str = interchange::journal::PREFIX;
}
