use super::*;
use axum::http::Method;

use crate::core::request::tests::call;

fn range(query: &str, filters: &[&str]) -> (Range, bool) {
    let call = call(Method::GET, &format!("/v1/x?{query}"), &[], "");
    let mut params = call.params(&["limit", "cursor"]);
    let range = Range::read(Positions::default(), &mut params, "x", filters).unwrap();
    (range, params.problems.is_empty())
}

#[test]
fn the_link_to_the_next_page_is_ascii() {
    let uri = Uri::try_from("/v1/kv?prefix=\u{e4}%20x&cursor=1&limit=1").unwrap();
    assert_eq!(
        next_link(&uri, "2"),
        "</v1/kv?prefix=%C3%A4%20x&limit=1&cursor=2>; rel=\"next\""
    );
}

#[test]
fn a_cursor_continues_its_own_list_only() {
    let (first, _) = range("limit=2", &["f"]);
    let page = first.page(7, vec!["a", "b", "c"], |row| (*row).to_owned(), |row| row);
    assert_eq!((page.data, page.has_more), (vec!["a", "b"], true));
    let cursor = page.next_cursor.unwrap();
    let query = format!("cursor={cursor}");
    assert_eq!(range(&query, &["f"]).0.after.as_deref(), Some("b"));
    assert!(!range(&query, &["g"]).1);
    for at in 0..cursor.len() {
        let mut damaged = cursor.clone().into_bytes();
        damaged[at] = if damaged[at] == b'0' { b'1' } else { b'0' };
        let query = format!("cursor={}", String::from_utf8(damaged).unwrap());
        assert!(!range(&query, &["f"]).1, "digit {at}");
    }
    assert!(!range("cursor=", &[]).1);
    assert!(!range("cursor=zz", &[]).1);
}

#[test]
fn the_last_page_has_no_cursor() {
    let (all, _) = range("", &[]);
    let page = all.page(7, vec!["a"], |row| (*row).to_owned(), |row| row);
    assert_eq!((page.has_more, page.next_cursor), (false, None));
}

#[test]
fn a_limit_is_a_number_in_bounds() {
    assert_eq!(range("limit=1000", &[]).0.limit, 1000);
    assert_eq!(range("", &[]).0.limit, LIMIT_DEFAULT);
    for bad in [
        "0",
        "1001",
        "-1",
        "+1",
        "x",
        "",
        "1.0",
        "99999999999999999999",
    ] {
        assert!(!range(&format!("limit={bad}"), &[]).1, "{bad:?}");
    }
}
