use quorate_machine::{AccountRef, Command, NewTransfer, testing};

use super::scopes::{SCOPES, scope_name};
use super::*;

#[test]
fn a_scope_includes_weaker_access() {
    let allows =
        |text: &str, scope, access, start| Grant::parse(text).unwrap().allows(scope, access, start);
    for text in scope_names() {
        for (name, scope, access) in SCOPES {
            let expected = text == name
                || text == "admin"
                || text.strip_suffix("write") == name.strip_suffix("read")
                    && text.ends_with("write")
                || (text, name) == ("ledger:freeze", "ledger:read")
                || (text, name) == ("ledger:write", "ledger:refund")
                || (text, name) == ("ledger:refund", "ledger:read")
                || text == "backup" && ["ledger:read", "keys:read"].contains(&name);
            assert_eq!(allows(text, scope, access, ""), expected, "{text} {name}");
        }
    }
    let shop = "ledger:write:shop:";
    assert!(allows(shop, Scope::Ledger, Access::Read, "shop:1"));
    assert!(allows(shop, Scope::Ledger, Access::Write, "shop:"));
    assert!(!allows(shop, Scope::Ledger, Access::Write, "shop"));
    assert!(!allows(shop, Scope::Keys, Access::Read, "shop:1"));
}

#[test]
fn an_unknown_scope_is_refused() {
    for wrong in [
        "",
        "ledger",
        "ledger:",
        "ledger:write:",
        "ledger:writer",
        "backup:x",
        "admin:x",
        "Admin",
    ] {
        assert!(Grant::parse(wrong).is_err(), "{wrong}");
    }
    assert_eq!(scope_name(Scope::Backup, Access::Read), "backup");
    assert_eq!(scope_name(Scope::Keys, Access::Write), "keys:write");
}

fn caller(scopes: &[&str]) -> Caller {
    let grants = scopes.iter().map(|text| Grant::parse(text).unwrap());
    Caller::with_grants("shop".into(), grants.collect())
}

#[test]
fn a_transfer_needs_both_accounts() {
    let transfer =
        |debit, credit| testing::transfer("t1", AccountRef::Id(debit), AccountRef::Id(credit), 5);
    let both = |debit, credit| {
        // The second transfer is checked as well as the first.
        Command::Transfers(vec![transfer("shop:1", "shop:2"), transfer(debit, credit)])
    };
    let shop = caller(&["ledger:write:shop:", "ledger:read"]);
    assert_eq!(shop.check_command(&both("shop:3", "shop:4")), Ok(()));
    for foreign in [both("shop:3", "bank"), both("bank", "shop:3")] {
        let refused = shop.check_command(&foreign).unwrap_err();
        assert_eq!(
            refused,
            "\"shop\" does not have the scope ledger:write for \"bank\""
        );
    }
    let and_fees = caller(&["ledger:write:shop:", "ledger:write:fees"]);
    assert_eq!(and_fees.check_command(&both("shop:3", "fees")), Ok(()));
}

#[test]
fn a_refusal_says_when_only_the_prefix_is_in_the_way() {
    let read_all = |scope| caller(&[scope]).check_start(Scope::Ledger, Access::Read, "");
    assert_eq!(
        read_all("ledger:read:shop:").unwrap_err(),
        "\"shop\" does not have the scope ledger:read. The request needs it without a prefix"
    );
    assert_eq!(
        read_all("keys:read:shop/").unwrap_err(),
        "\"shop\" does not have the scope ledger:read"
    );
}

#[test]
fn no_command_is_permitted_by_the_scope_for_refunds_alone() {
    let of = quorate_machine::Position {
        index: 1,
        record: 0,
    };
    let refund = NewTransfer {
        step: quorate_machine::Step::Refund { of },
        ..testing::transfer("r1", AccountRef::Id("shop"), AccountRef::Id("ann"), 5)
    };
    let refused = caller(&["ledger:refund"]).check_command(&Command::Transfers(vec![refund]));
    assert!(refused.is_err());
}

#[test]
fn a_command_with_an_idempotency_key_is_checked_like_any_other() {
    let put = |key| testing::put(key, b"");
    let keyed = |key| {
        Command::Keyed(quorate_machine::KeyedCommand {
            key: "k",
            fingerprint: [0; 32],
            command: Box::new(put(key)),
        })
    };
    let config = caller(&["keys:write:config/"]);
    assert!(config.check_command(&keyed("config/a")).is_ok());
    assert!(config.check_command(&keyed("other")).is_err());
    assert!(caller(&["keys:read"]).check_command(&put("a")).is_err());
    assert!(Caller::unchecked().check_command(&put("a")).is_ok());
    assert!(Caller::unknown().check_command(&put("a")).is_err());
}

#[test]
fn a_token_is_valid_until_it_or_its_secret_expires() {
    let ((first, mut old), (second, new)) = (new_secret(), new_secret());
    assert!(is_token(&first) && is_token(&second) && first != second);
    old.until_ns = Some(50);
    let token = AccessToken {
        scopes: vec!["keys:read".into(), "console:read".into()],
        created_ns: 1,
        expires_ns: Some(100),
        secrets: vec![old, new],
    };
    let tokens = Tokens::new(&AccessList {
        tokens: [("shop".to_owned(), token)].into(),
    });
    for (token, now, expected) in [
        (&first, 49, true),
        (&first, 50, false),
        (&second, 99, true),
        (&second, 100, false),
        (&"x".to_owned(), 1, false),
    ] {
        assert_eq!(tokens.by_secret(token, now).is_some(), expected, "{now}");
    }
    let shop = tokens.by_name("shop", 99).unwrap();
    assert_eq!(shop.name(), Some("shop"));
    assert!(shop.check_start(Scope::Keys, Access::Read, "").is_ok());
    assert!(shop.check_start(Scope::Cluster, Access::Read, "").is_err());
    assert!(tokens.by_name("shop", 100).is_none());
    assert!(tokens.by_name("other", 1).is_none());
}

#[test]
fn a_list_from_a_later_release_is_understood() {
    let text = r#"{"version":2,"tokens":{"a":{"scopes":["x:y"],"created_ns":1,"expires_ns":null,"secrets":[],"more":1}}}"#;
    let list: AccessList = serde_json::from_str(text).unwrap();
    assert!(!Tokens::new(&list).is_empty());
    // Nobody may create the first token again because the list is damaged.
    assert_eq!(AccessList::read(b"x"), None);
    assert!(!Tokens::unreadable().is_empty());
}
