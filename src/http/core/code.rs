//! The table of error codes. Each row contains the name, HTTP status, retryability, title, cause and remedy of a code.

use axum::http::StatusCode;
pub use quorate_client::api::problem::Outcome;
use quorate_machine::Refusal;

/// A row of the table of error codes.
pub struct Row {
    status: StatusCode,
    name: &'static str,
    title: &'static str,
    /// The cause of the error, in complete sentences.
    pub cause: &'static str,
    /// The remedy for the error, in complete sentences.
    pub remedy: &'static str,
    retryable: bool,
}

macro_rules! codes {
    ($($variant:ident $name:literal $status:ident $retry:literal $title:literal $cause:literal $remedy:literal;)+) => {
        /// The stable error codes of the HTTP API. Programs should check the code of an error, and not its title or detail.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Code {
            $(#[doc = $title] $variant,)+
        }

        impl Code {
            /// All codes, in the order of the table.
            pub const ALL: &'static [Code] = &[$(Code::$variant),+];

            /// Returns the row of this code.
            pub fn row(self) -> Row {
                match self {
                    $(Code::$variant => Row {
                        status: StatusCode::$status,
                        name: $name,
                        title: $title,
                        cause: $cause,
                        remedy: $remedy,
                        retryable: $retry,
                    },)+
                }
            }
        }
    };
}

codes! {
    MalformedJson "malformed_json" BAD_REQUEST false
        "The body is not JSON"
        "The body ends too early, continues after the value, or is not JSON."
        "Send one JSON object. The detail names the place where reading stopped.";
    MalformedRequest "malformed_request" BAD_REQUEST false
        "The request cannot be read"
        "The body ended early, or the request is not HTTP."
        "Check the client and any proxy between the client and this node.";
    UnknownField "unknown_field" BAD_REQUEST false
        "The body has a field this resource does not have"
        "The field is misspelt or belongs to another version. Unknown fields are refused, because a typo must not weaken \
         a request."
        "The detail lists the known fields.";
    DuplicateField "duplicate_field" BAD_REQUEST false
        "The body names a field twice"
        "One object has the same name twice, so the intended value is not clear."
        "Send each field once.";
    MissingField "missing_field" BAD_REQUEST false
        "The body lacks a field"
        "A required field is missing."
        "Add the field. \"errors\" lists every missing field.";
    UnknownParameter "unknown_parameter" BAD_REQUEST false
        "The query has a parameter this resource does not have"
        "The query parameter is misspelt, or this path does not take it."
        "The detail lists the known parameters.";
    DuplicateParameter "duplicate_parameter" BAD_REQUEST false
        "The query names a parameter twice"
        "The query has the same parameter twice, so the intended value is not clear."
        "Send each parameter once.";
    InvalidValue "invalid_value" BAD_REQUEST false
        "A value is not one of those allowed"
        "A parameter, header or field has a value with a wrong format or outside its limits."
        "\"errors\" names each place and its problem, and the allowed values if they can be listed.";
    InvalidCursor "invalid_cursor" BAD_REQUEST false
        "The cursor is not one of this list"
        "The cursor is damaged, or belongs to another list or to other filters."
        "Send next_cursor unchanged, with the filters of its page, or start without a cursor.";
    UnsupportedSort "unsupported_sort" BAD_REQUEST false
        "The list cannot be sorted so"
        "The list has no index in this order."
        "\"allowed\" lists the possible orders.";
    NotFound "not_found" NOT_FOUND false
        "There is no such path"
        "The path is misspelt, or belongs to another version of the API."
        "/openapi.json lists every path, and /errors lists every code.";
    LedgerNotFound "ledger_not_found" NOT_FOUND false
        "There is no such ledger"
        "No ledger has this id at the index in the answer."
        "Create the ledger. If it was created a moment ago, read at level leader.";
    CloseNotFound "close_not_found" NOT_FOUND false
        "There is no such file of a close"
        "No close of the ledger has left this day as the first open one, or that close has no digest."
        "Name the `before` of a close. If it has no digest, repeat the request for the last close.";
    AccountNotFound "account_not_found" NOT_FOUND false
        "There is no such account"
        "No account has this id at the index in the answer."
        "Create the account. If it was created a moment ago, read at level leader.";
    TransferNotFound "transfer_not_found" NOT_FOUND false
        "There is no such transfer"
        "No transfer has this id at the index in the answer. It was neither posted nor refused because of the ledger's state."
        "At level leader, this answer is final for all transfers that were answered before.";
    PeriodNotFound "period_not_found" NOT_FOUND false
        "There is no such period"
        "This node has not closed a period with this number."
        "GET /v1/periods lists the periods.";
    HistoryArchived "history_archived" GONE false
        "The transfers are in a file that the node cannot reach"
        "The answer needs a period file that was deleted, moved or damaged. \"file\" and \"hash\" name it, and \"from\" and \"to\" are its times."
        "Ask for earlier or later times, ask another node, or put the file into a folder of the setting history_dirs.";
    HistoryUnavailable "history_unavailable" SERVICE_UNAVAILABLE true
        "A period file cannot be read at the moment"
        "The answer needs a period file, and its folder hangs or fails. \"file\" names it, and the log of the node has the reason."
        "Send the request again, or ask another node.";
    HistoryCompacted "history_compacted" GONE false
        "The node no longer has these changes of keys"
        "The node no longer keeps changes that are so old. A watch or a read of the past needs \"oldest_index\" or a later index."
        "List the keys again, and watch them since the index of the list.";
    StateForgotten "state_forgotten" GONE false
        "The node no longer has this state of the ledger"
        "A node keeps earlier holds and metadata only in a limited part of its memory, and not across a restart."
        "Read the account again, and list the transfers at the index of that response.";
    KeyNotFound "key_not_found" NOT_FOUND false
        "There is no such key"
        "The key does not exist at the index in the answer."
        "Write the key. If it was written a moment ago, read at level leader.";
    LeaseNotFound "lease_not_found" NOT_FOUND false
        "There is no such lease"
        "The lease has ended, and its keys are removed. The lease that \"ttl\" creates for one key cannot take others."
        "Stop the work that depends on the lease, and create a new one.";
    MethodNotAllowed "method_not_allowed" METHOD_NOT_ALLOWED false
        "The path does not take this method"
        "The path exists and takes other methods."
        "The Allow header lists the methods. /openapi.json describes them.";
    NotAcceptable "not_acceptable" NOT_ACCEPTABLE false
        "The answer cannot be made in a media type that is accepted"
        "The Accept header excludes every media type of this path."
        "\"available\" lists the media types. Without an Accept header, the node sends the first one.";
    NotTheLeader "not_leader" MISDIRECTED_REQUEST true
        "This node is not the leader"
        "The request has route=local, and only the leader can serve it from its own state."
        "Send the request to the leader, or without route=local. The header Quorate-Leader-Url names the leader.";
    RequestTimeout "request_timeout" REQUEST_TIMEOUT true
        "The request did not arrive in time"
        "The connection is slow or broken, and the rest of the request did not arrive in time."
        "Send the request again, over a faster connection or in smaller parts.";
    ExistsWithDifferentFields "exists_with_different_fields" CONFLICT false
        "The id already exists with different values"
        "The id was used before, with other fields. \"fields\" lists the differences."
        "Choose another id for a new object. To repeat the earlier request, send the same fields.";
    AlreadyInitialized "already_initialized" CONFLICT false
        "This node belongs to a cluster already"
        "This node belongs to a cluster with other members than the listed ones."
        "No action is needed if the cluster is the intended one. GET /v1/cluster shows its members. A cluster is formed once.";
    NoHeir "no_heir" CONFLICT true
        "No other voter can take over now"
        "No other voter can become the leader, because all others lag or did not answer recently."
        "Wait until GET /v1/cluster on the leader shows a voter with a small lag_entries and last_ack_ms.";
    NodeIdUsed "node_id_used" CONFLICT false
        "The node id was used before"
        "A node id belongs to one data directory for ever. A node without its earlier votes could vote twice."
        "Start the node with an empty data directory and an id of at least next_node_id (GET /v1/cluster).";
    LastVoter "last_voter" CONFLICT false
        "No voter would be left"
        "The member is the only voter and would lose its vote."
        "Give another member a vote first.";
    MembershipChangeInProgress "membership_change_in_progress" CONFLICT true
        "The last change of members is not finished"
        "An earlier change of the members is not finished. If its leader died, the next leader finishes it."
        "Send the request again later. GET /v1/cluster shows the members.";
    PreconditionFailed "precondition_failed" PRECONDITION_FAILED false
        "The condition of the write does not hold"
        "Another client wrote the key after it was read, or the key exists or is missing against the condition."
        "\"current\" is the key's modification index now. Read the key again and send its new tag in If-Match.";
    IndexNotReached "index_not_reached" PRECONDITION_FAILED true
        "This node has not applied that much yet"
        "The client has seen a later state than this node has: its cursor, session or min_index comes from another node."
        "Send the request again, or read at level leader.";
    StalenessExceeded "staleness_bound_exceeded" PRECONDITION_FAILED true
        "This node's data is too old"
        "The age of this node's data is unknown or exceeds max_staleness. The node lags, or cannot reach the leader."
        "Send the request again, allow a larger max_staleness, or read at level leader.";
    HistoryChanged "history_changed" GONE false
        "The cluster has another history"
        "The session, the position or the cursor is from before a restore or a recovery, or of another cluster. Writes that \
         the client has seen may be missing."
        "Compare what you have stored with the cluster. Read the data again without the old session, position or cursor, and continue \
         with those of that answer.";
    BodyTooLarge "body_too_large" PAYLOAD_TOO_LARGE false
        "The body is too large"
        "The body, or the command made from it, exceeds the limit of this path."
        "\"limit\" is the maximum in bytes. Send smaller requests.";
    TooManyItems "too_many_items" PAYLOAD_TOO_LARGE false
        "The body has too many items"
        "The list in the body is too long for one command."
        "\"limit\" is the maximum number of items. Send several requests.";
    UriTooLong "uri_too_long" URI_TOO_LONG false
        "The path and query are too long"
        "Path and query have more bytes than this node reads."
        "Shorten them. The detail names the setting with the limit.";
    HeadTooLarge "head_too_large" REQUEST_HEADER_FIELDS_TOO_LARGE false
        "The head of the request is too large"
        "All headers together have more bytes than this node reads."
        "Shorten them. The detail names the setting with the limit.";
    Unauthenticated "unauthenticated" UNAUTHORIZED false
        "The request has no valid token"
        "This node requires a token. The request has none, or its token is unknown, was revoked or has expired."
        "Send the header Authorization: Bearer TOKEN. An administrator creates tokens with `quorate token create`.";
    Forbidden "forbidden" FORBIDDEN false
        "The token does not permit the request"
        "The token is valid, but lacks the scope that the detail names, or its scope is limited to other accounts or keys."
        "Use another token, or have an administrator create one with this scope.";
    TokenExists "token_exists" CONFLICT false
        "The name belongs to another token"
        "There is already a token with this name."
        "Choose another name, rotate the token to get a new secret, or revoke it first.";
    TokenNotFound "token_not_found" NOT_FOUND false
        "The token does not exist"
        "No token has this name. It may have been revoked."
        "GET /v1/tokens lists all tokens.";
    NoAdminToken "no_admin_token" UNPROCESSABLE_ENTITY false
        "No token could change tokens any more"
        "As soon as there are tokens, changes of tokens need one with the scope admin. After this change, none would have it."
        "Create a token with the scope admin first. To revoke all tokens, revoke that one last.";
    WrongHost "wrong_host" MISDIRECTED_REQUEST false
        "The Host header does not name this node"
        "The node requires no token, so a web page could use it through a host name of its own that points to this machine. The \
         node therefore serves only requests that name it by its IP address, localhost, a name without a dot, or the host of a \
         member."
        "Use one of these names, or send a token. With the setting insecure_no_auth, the node accepts every name.";
    TlsRequired "tls_required" UPGRADE_REQUIRED false
        "The connection is not encrypted"
        "The request came over a connection without TLS, but this node requires TLS."
        "Use https:// instead of http://, with the certificate authority of the cluster.";
    UnsupportedMediaType "unsupported_media_type" UNSUPPORTED_MEDIA_TYPE false
        "The body must be JSON"
        "The body is compressed, or a JSON body has no JSON media type. The type is required, because browsers send other \
         bodies to any site."
        "Send the body without Content-Encoding, and JSON with Content-Type: application/json.";
    RefusedLedgerNotFound "ledger_not_found" UNPROCESSABLE_ENTITY false
        "The ledger does not exist"
        "The account names a ledger that does not exist."
        "Create the ledger first.";
    AmountMustNotBeZero "amount_must_not_be_zero" UNPROCESSABLE_ENTITY false
        "The amount must be greater than 0"
        "The amount is 0, so the transfer would have no effect."
        "Send at least 1 minor unit. The id remains free.";
    AccountsMustDiffer "accounts_must_differ" UNPROCESSABLE_ENTITY false
        "Debit and credit account are one"
        "Debit and credit account are the same."
        "Name two accounts. The id remains free.";
    DebitAccountNotFound "debit_account_not_found" UNPROCESSABLE_ENTITY false
        "The debit account does not exist"
        "The debit account did not exist when the ledger decided on the transfer."
        "Create the account and send the transfer with a new id. The ledger keeps refusing this id.";
    CreditAccountNotFound "credit_account_not_found" UNPROCESSABLE_ENTITY false
        "The credit account does not exist"
        "The credit account did not exist when the ledger decided on the transfer."
        "Create the account and send the transfer with a new id. The ledger keeps refusing this id.";
    LedgerMismatch "ledger_mismatch" UNPROCESSABLE_ENTITY false
        "The accounts belong to two ledgers"
        "The two accounts belong to different ledgers, which can have different assets."
        "Move value between ledgers with a transaction that has one posting in each ledger.";
    AmountOverflow "amount_overflow" UNPROCESSABLE_ENTITY false
        "A balance would pass 2^128 - 1"
        "A sum of debits or credits would exceed 2^128 - 1."
        "Use another account or a coarser scale.";
    ExceedsCredits "exceeds_credits" UNPROCESSABLE_ENTITY false
        "Insufficient funds in the debit account"
        "The debit account has a limit, and the transfer would exceed it. The body has the account's sums at that moment."
        "Fund the account and send the transfer with a new id. The ledger keeps refusing this id.";
    ExceedsDebits "exceeds_debits" UNPROCESSABLE_ENTITY false
        "The credit account would be credited beyond its debits"
        "The credit account has a limit, and the transfer would exceed it. The body has the account's sums at that moment."
        "Send a smaller amount or change the account's debits first, with a new id. The ledger keeps refusing this id.";
    AccountClosed "account_closed" UNPROCESSABLE_ENTITY false
        "The account is closed"
        "A closed account takes part in no new transfer, hold or refund. Its open holds can still be captured or voided."
        "Reopen the account and send the transfer with a new id. The ledger keeps refusing this id.";
    AccountFrozen "account_frozen" UNPROCESSABLE_ENTITY false
        "The account is frozen"
        "A frozen side of an account takes part in no transfer, hold, capture or refund, unless it is forced."
        "Send the request again after the freeze. A hold, an adjustment or a capture needs a new id, and any other id stays free.";
    DateClosed "date_closed" UNPROCESSABLE_ENTITY false
        "The date is closed"
        "The ledger is closed up to the day `closed_before`. No transfer can get or lose an earlier date. One that has moved money on such \
         a day keeps all its metadata, apart from erasure."
        "Post a correction with an open date. The id stays free.";
    MetadataTooLarge "metadata_too_large" UNPROCESSABLE_ENTITY false
        "The metadata would be too large"
        "With the new pairs, the object would have more than 32 pairs or 16 KiB of metadata."
        "Remove other pairs: send null as their value.";
    DuplicateKey "duplicate_key" UNPROCESSABLE_ENTITY false
        "The transaction changes a key twice"
        "An operation writes a key that another one writes or removes."
        "Keep one operation for each key.";
    TxnTooLarge "txn_too_large" UNPROCESSABLE_ENTITY false
        "The transaction concerns too many keys"
        "A transaction can compare, read and remove 100,000 keys, can do 256 MiB of work on stored keys, and can return 2 MiB."
        "Use longer prefixes, or list the keys instead.";
    TooManyLeases "too_many_leases" UNPROCESSABLE_ENTITY false
        "The client has the maximum of 1,000,000 leases"
        "Each token can own 1,000,000 leases at a time. Clients without a token share this number."
        "End leases that are no longer needed, or give single keys a `ttl` instead.";
    WrongKind "wrong_kind" UNPROCESSABLE_ENTITY false
        "The step does not fit the earlier transfer"
        "Only a hold can be adjusted, captured or voided, only money that has moved can be refunded, and a refused transfer cannot be changed."
        "GET /v1/transfers/{id} shows what the earlier transfer did. The id remains free.";
    ExceedsRemaining "exceeds_remaining" UNPROCESSABLE_ENTITY false
        "Less is left of the earlier transfer"
        "A capture without \"excess\" must not exceed what is held, and all refunds of a transfer must not exceed its amount."
        "\"remaining\" is the amount that is left. Without an amount, a capture or a refund takes all of it. A capture needs a new id.";
    HoldEnded "hold_ended" UNPROCESSABLE_ENTITY false
        "The hold has ended"
        "The hold was captured or voided, or has expired. \"ended\" says which."
        "To pay nevertheless, capture an amount with \"excess\". The limits of the account then apply again.";
    DisputeEnded "dispute_ended" UNPROCESSABLE_ENTITY false
        "The dispute has ended"
        "A dispute ends once, as won or as lost. \"ended\" says which."
        "If it was marked as lost by mistake, withdraw the chargeback with \"reversal\": true and \"chargeback\": false.";
    NothingPosted "nothing_posted" UNPROCESSABLE_ENTITY false
        "No transfer of the batch was posted"
        "The ledger refused every transfer of the batch."
        "\"results\" has the code of each refusal.";
    BatchRefused "batch_refused" UNPROCESSABLE_ENTITY false
        "A part of the batch was refused"
        "The ledger refused some transfers of the batch. The others are posted."
        "\"results\" says which. Do not send the posted ones again under new ids.";
    ChainOpen "chain_open" UNPROCESSABLE_ENTITY false
        "The chain of linked transfers has no end"
        "The last transfer of the request is linked to a next one that is missing."
        "End the chain with a transfer that is not linked.";
    ChainFailed "chain_failed" UNPROCESSABLE_ENTITY false
        "Another transfer of the chain was refused"
        "Linked transfers are posted together or not at all, and another transfer of the chain was refused."
        "Check the result of the other transfer.";
    InvalidMembers "invalid_members" UNPROCESSABLE_ENTITY false
        "The list of members is wrong"
        "The list is empty, lacks this node, or has an id or an address twice."
        "List every member once, with the addresses at which other nodes reach it.";
    PeerUnreachable "peer_unreachable" UNPROCESSABLE_ENTITY true
        "A member cannot be reached"
        "A listed node does not run, cannot be reached at its peer address, or has another id."
        "Start the node, check its address, and send the request again.";
    PeerInOtherCluster "peer_in_other_cluster" UNPROCESSABLE_ENTITY false
        "A member belongs to another cluster"
        "A listed node has been part of another cluster."
        "Check the address. To use the node anyway, empty its data directory first.";
    IdempotencyKeyReused "idempotency_key_reused" UNPROCESSABLE_ENTITY false
        "The idempotency key was used for another request"
        "An earlier write with this idempotency key had another path or body."
        "Choose a new key for a new request. GET /v1/idempotency/{key} shows the result of the first one.";
    IdempotencyKeyNotFound "idempotency_key_not_found" NOT_FOUND false
        "Nothing is held under this idempotency key"
        "No write was done under this key, or its answer has expired. Answers are kept for at least a day of log time."
        "At level leader, this answer is final for all writes that were answered before. The write can be sent.";
    IdempotencyKeysFull "idempotency_keys_full" TOO_MANY_REQUESTS true
        "The maximum number of idempotency keys is in use"
        "The node holds the maximum number of idempotency keys, and none has expired."
        "Send the write later. If it carries an id that makes a repetition safe, send it without a key.";
    MemberNotFound "member_not_found" UNPROCESSABLE_ENTITY false
        "The node is no member of the cluster"
        "The named node is not a member of this cluster."
        "GET /v1/cluster lists the members.";
    NotAVoter "not_a_voter" UNPROCESSABLE_ENTITY false
        "The member has no vote"
        "Only a voter can lead or be replaced, and the named member has no vote."
        "GET /v1/cluster shows which members are voters.";
    PermanentReplica "permanent_replica" UNPROCESSABLE_ENTITY false
        "The member is a permanent replica"
        "The member was added as a replica. A replica never gets a vote, so that it cannot delay writes."
        "Remove the member, and add a new node without \"replica\".";
    MemberTooOld "member_too_old" UNPROCESSABLE_ENTITY false
        "A member does not know the change"
        "A member runs a version that does not know this kind of change and would stop."
        "Upgrade all nodes, and send the request again.";
    LearnerNotCaughtUp "learner_not_caught_up" UNPROCESSABLE_ENTITY true
        "The member lacks too much of the log"
        "The member does not answer, or lacks too much of the log. As a voter, it would delay the others."
        "Wait until GET /v1/cluster on the leader shows a small lag_entries, and send the request again.";
    QuorumWouldBeLost "quorum_would_be_lost" UNPROCESSABLE_ENTITY false
        "Too few voters would answer"
        "After the change, too few voters would answer, and the cluster could accept no writes."
        "Restart or replace the silent voters first. With \"force\", the change is made anyway.";
    Overloaded "overloaded" TOO_MANY_REQUESTS true
        "Too much is waiting"
        "More requests are waiting than this node accepts. The detail names the limit."
        "Wait as Retry-After says, then send the request again. Send less at once, or use larger batches.";
    BackupInProgress "backup_in_progress" TOO_MANY_REQUESTS true
        "This node is at a backup already"
        "A node makes one backup at a time, because each backup keeps old files on the disk."
        "Send the request again after the other backup has ended, or send it to another node.";
    BackupKeyMissing "backup_key_missing" CONFLICT false
        "This node cannot encrypt a backup"
        "The cluster encrypts its backups, so no node sends a plain one. This node lacks the key, or cannot read its key file."
        "Ask another node, or repair backup_key_file. If the key is lost, remove that setting and run `quorate backup forget`.";
    NoBackups "no_backups" CONFLICT false
        "The leader makes no continuous backups"
        "The leader has no backup target, or has not begun to use it."
        "Set backup_target on all nodes. `quorate backup save` needs no target.";
    Internal "internal" INTERNAL_SERVER_ERROR true
        "The node failed"
        "This node has a fault, such as a damaged or failing disk. The node's log has an entry with the request id."
        "Send the request to another node with the same id, and have an operator check this node.";
    NoLeader "no_leader" SERVICE_UNAVAILABLE true
        "No leader is known"
        "An election is in progress, or a majority of the nodes does not run or cannot be reached."
        "Send the request again. If the problem lasts, check /readyz of every node. Reads at level follower still work.";
    NotReady "not_ready" SERVICE_UNAVAILABLE true
        "The node is not ready"
        "The node is starting, does not belong to a cluster yet, or its disk does not respond."
        "Send the request to another node. /readyz names the missing condition.";
    UpgradePending "upgrade_pending" SERVICE_UNAVAILABLE false
        "The cluster is not completely upgraded"
        "The request is newer than the version of some nodes, or each node can still return to its old version. The detail \
         names the reason."
        "Upgrade all nodes. The cluster accepts the request a day later, or after the command `quorate upgrade finish`.";
    ShuttingDown "shutting_down" SERVICE_UNAVAILABLE true
        "The node is stopping"
        "An operator or a supervisor stops this node."
        "Send the request to another node, or to this one after its restart.";
    DiskFull "disk_full" INSUFFICIENT_STORAGE true
        "A disk has no room"
        "The disk of the leader, or the disks of a majority, are nearly full. The detail names them and their free space."
        "Free some space. The node then accepts writes again by itself. Reads still work, and also deletes if the detail \
         says so.";
    CommitTimeout "commit_timeout" GATEWAY_TIMEOUT true
        "The outcome is not known"
        "The write was proposed, and its result did not arrive. The deadline passed, or the leader stopped."
        "Send the request again with the same id, or read the address in \"check\". A request with an id is done once.";
    WriteTimeout "write_timeout" GATEWAY_TIMEOUT true
        "The deadline passed before the write was proposed"
        "The deadline passed while the write waited to be proposed."
        "Send the request again, with a longer timeout.";
    ReadTimeout "read_timeout" GATEWAY_TIMEOUT true
        "The read could not be confirmed before the deadline"
        "No majority confirmed the leader in time, or this node has not applied enough of the log yet."
        "Send the request again with a longer timeout. If older data is acceptable, read at level follower.";
}

impl Code {
    /// Returns the error code for a command that the state machine refused. The code has the same name as the refusal. The table
    /// has two codes named `ledger_not_found`: the first is for reads, and the second for refused commands.
    pub fn of_refusal(refusal: &Refusal) -> Code {
        let mut codes = Code::ALL.iter().rev();
        let code = codes.find(|code| code.name() == refusal.code());
        *code.expect("the table has every refusal")
    }

    /// Returns the name of the code in JSON.
    pub fn name(self) -> &'static str {
        self.row().name
    }

    /// Returns the HTTP status of a response with this code.
    pub fn status(self) -> StatusCode {
        self.row().status
    }

    /// Returns a short, human-readable description of the error.
    pub fn title(self) -> &'static str {
        self.row().title
    }

    /// Returns whether the same request may succeed if it is sent again.
    pub fn retryable(self) -> bool {
        self.row().retryable
    }

    /// Returns the outcome of the requested change if a request fails with this code.
    pub fn outcome(self) -> Outcome {
        match self {
            // A node reads a transfer for its response after it has applied the write.
            Code::Internal | Code::CommitTimeout | Code::HistoryUnavailable => Outcome::Unknown,
            Code::BatchRefused => Outcome::PartlyApplied,
            _ => Outcome::NotApplied,
        }
    }

    /// Returns the value of the `WWW-Authenticate` header (RFC 6750). If the request has a token, the node adds the reason why the
    /// token is not enough.
    pub fn challenge(self, has_token: bool) -> Option<&'static str> {
        match self {
            Code::Unauthenticated if has_token => {
                Some("Bearer realm=\"quorate\", error=\"invalid_token\"")
            }
            Code::Unauthenticated => Some("Bearer realm=\"quorate\""),
            Code::Forbidden => Some("Bearer realm=\"quorate\", error=\"insufficient_scope\""),
            _ => None,
        }
    }

    /// Returns the value of the `Retry-After` header, in seconds. Every response with status 429, 503 or 507 has this header.
    pub fn retry_after(self) -> Option<u32> {
        matches!(
            self.status(),
            StatusCode::TOO_MANY_REQUESTS
                | StatusCode::SERVICE_UNAVAILABLE
                | StatusCode::INSUFFICIENT_STORAGE
        )
        .then_some(1)
    }
}
