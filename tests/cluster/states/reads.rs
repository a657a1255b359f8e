//! The reads that the oracle judges. `tests/tidy/openapi.rs` checks that no read of the API is missing.

/// Requests for each operation. `#` stands for the number of the newest cart, `@` for the log index of a recent
/// write, and `~` for that of any write, so that a node may have been restarted since.
pub(super) const READS: &[(&str, &str)] = &[
    ("listAccounts", "accounts?limit=2"),
    ("listAccounts", "accounts?metadata.tier=1"),
    ("listAccounts", "accounts?status=negative"),
    ("listAccounts", "accounts?status=frozen"),
    ("getAccount", "accounts/ann?"),
    ("getStatement", "accounts/shop/statement?limit=3"),
    (
        "listAccountTransfers",
        "accounts/ann/transfers?status=held&limit=1",
    ),
    (
        "listTransfers",
        "transfers?kind=hold&sort=-created_at&limit=1",
    ),
    (
        "listTransfers",
        "transfers?metadata.tier=1&inherit=true&sort=-created_at&limit=1",
    ),
    (
        "listTransfers",
        "transfers?ledger=usd&sort=-created_at&limit=1",
    ),
    ("listTransfers", DOWNLOAD),
    ("listTransactions", "transactions?sort=-created_at&limit=2"),
    ("listSteps", "transfers/cart#/steps?limit=1"),
    (
        "listAccountHistory",
        "accounts/ann/history?sort=-time&limit=2",
    ),
    ("listAccountHistory", "accounts/bob/history?limit=100"),
    (
        "listPaymentHistory",
        "transfers/cart#/history?sort=-time&limit=2",
    ),
    ("listPaymentHistory", "transfers/cart#/history?limit=100"),
    ("getTransfer", "transfers/cart#?"),
    ("getTransaction", "transactions/cart#?"),
    ("listLedgers", "ledgers?"),
    ("getLedger", "ledgers/usd?"),
    ("getClose", "ledgers/usd/close?"),
    ("getSums", "ledgers/usd/sums?prefix=s"),
    ("getTrialBalance", "ledgers/usd/trial-balance?"),
    ("getTurnover", "ledgers/usd/turnover?by=date&to=2020-01-02"),
    ("getIdempotencyKey", "idempotency/write-#-3?"),
    ("listKeys", "kv?limit=1"),
    ("getKey", "kv/k1?"),
    ("getKeyHistory", "kv-history/k1?"),
    ("getLease", "leases/7?"),
    ("watchKeys", "kv-watch?prev=true&since=@"),
    ("getFeed", "feed?since=@"),
    (
        "getStatement",
        "accounts/shop/statement?by=date&from=2020-01-01&to=2020-01-03&limit=3",
    ),
    (
        "getStatement",
        "accounts/shop/statement?by=date&from=2020-01-02&to=2020-01-03",
    ),
    ("listTransfers", "transfers?dispute=open&limit=1"),
    (
        "listTransfers",
        "transfers?dispute=won&sort=-created_at&limit=1",
    ),
    (
        "listTransactions",
        "transactions?dispute=any&sort=-created_at&limit=1",
    ),
    ("listTransfers", "transfers?dispute=open&at_index=@"),
    ("listTransfers", "transfers?status=held&at_index=@"),
    (
        "listAccountTransfers",
        "accounts/ann/transfers?status=held&at_index=@",
    ),
    (
        "listTransactions",
        "transactions?metadata.tier=1&sort=-created_at&limit=2&at_index=@",
    ),
    ("listAccounts", "accounts?limit=1&at_index=~"),
    ("listAccounts", "accounts?metadata.tier=1&at_index=~"),
    ("getAccount", "accounts/ann?at_index=~"),
    ("getSums", "ledgers/usd/sums?prefix=s&at_index=~"),
    ("getTrialBalance", "ledgers/usd/trial-balance?at_index=~"),
    ("listKeys", "kv?limit=1&at_index=~"),
    ("getKey", "kv/k1?at_index=~"),
];
pub(super) const DOWNLOAD: &str = "transfers?kind=hold";
