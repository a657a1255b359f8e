//! The commands that change a cluster: `quorate init`, `quorate leader`, `quorate upgrade`, `quorate node` and `quorate token`.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::builder::TypedValueParser;
use clap::error::ErrorKind;
use clap::{Arg, Args, Command, Subcommand};
use quorate_client::api::status::{Effect, Formation, MemberRole, MembersChanged};
use quorate_client::api::tokens::{self, Identity, NewToken, Permission, Tokens};
use quorate_client::cluster::{
    self, Formed, NewMember, Terms, add_ask, add_replica_ask, demote_ask, init_ask, move_ask,
    move_member_ask, promote_ask, remove_ask, replace_ask, upgrade_ask, view_ask,
};
use quorate_client::request::Repeat;
use quorate_client::{Answer, Ask, Client, Error, Level, authority, refuse_password};
use quorate_machine::text::Text;
use quorate_storage::directory::keep_private;
use serde::Serialize;
use serde_json::json;

use super::Global;
use super::arguments::check_once;
use super::audit::{OfflineChange, audited};
use super::format::{
    Column, Csv, Format, decode, optional, print_body, print_record, record_lines, seconds, show,
    tabulate,
};
use super::output::{Failure, Result, make_output_private, note, print};
use super::status::{View, best_view, wait_leader};

/// Form a cluster of running nodes.
#[derive(Debug, Args)]
#[command(after_help = "Example:
  quorate init --member 1=127.0.0.1:7101,http://127.0.0.1:7001 \\
               --member 2=127.0.0.1:7102,http://127.0.0.1:7002 \\
               --member 3=127.0.0.1:7103,http://127.0.0.1:7003

The first member forms the cluster, unless --endpoint names another one. The command waits for members that do not run yet. It can be
repeated: it succeeds if the cluster was formed with the same members.

If the nodes require tokens, the command also creates the first token, `admin`, and prints it. This needs the certificate of the user
admin (--cert), unless the nodes listen only on this machine. A file that gets the token becomes readable only for you:
  quorate init --member ... >admin.token")]
pub struct Init {
    /// A member: its id, peer address and client URL.
    #[arg(long = "member", required = true, value_name = "ID=PEER,URL", value_parser = MemberParser)]
    members: Vec<NewMember>,
}

/// Parses a member that is given as `ID=PEER,URL`. Error messages of the command line contain the argument, except if it
/// contains a password.
#[derive(Clone, Copy, Debug)]
pub struct MemberParser;

impl TypedValueParser for MemberParser {
    type Value = NewMember;

    fn parse_ref(
        &self,
        command: &Command,
        argument: Option<&Arg>,
        value: &OsStr,
    ) -> Result<NewMember, clap::Error> {
        refuse_password(&value.to_string_lossy())
            .map_err(|why| command.clone().error(ErrorKind::ValueValidation, why))?;
        member.parse_ref(command, argument, value)
    }
}

fn member(text: &str) -> Result<NewMember, String> {
    let parts = text
        .split_once('=')
        .and_then(|(id, rest)| Some((id, rest.split_once(',')?)));
    let Some((id, (peer_addr, client_url))) = parts else {
        return Err(
            "write the id, the peer address and the client URL, such as 1=127.0.0.1:7101,http://127.0.0.1:7001"
                .to_owned(),
        );
    };
    let id = id
        .parse()
        .map_err(|_| format!("{id:?} is not a node id: write a number such as 1"))?;
    authority(client_url)?;
    Ok(NewMember {
        id,
        peer_addr: peer_addr.to_owned(),
        client_url: client_url.to_owned(),
    })
}

impl Init {
    /// Sends the request to form the cluster, and prints the result.
    pub async fn run(self, global: &Global) -> Result {
        let mut endpoints = global.endpoints();
        if endpoints.is_empty() {
            endpoints.push(self.members[0].client_url.clone());
        }
        let mut options = global.options(Duration::from_secs(60));
        // The node that forms the cluster contacts the members one after another. If the time limit for one attempt
        // were shorter, the attempt could end before the last member answers.
        options.attempt = options.timeout;
        let patience = options.timeout / 4;
        let client = global.connect(&endpoints, options)?;
        warn_of_backups(&client, patience).await;
        let answer = global.ask_of(&client, &init_ask(&self.members)).await?;
        let Ok(body) = decode::<Formation>(&answer) else {
            // The cluster is formed, so the command must not fail.
            print_body(global.output, &answer);
            return Ok(());
        };
        let needs_token = body.requires_tokens;
        if global.output != Format::Table {
            print_body(global.output, &answer);
            if needs_token {
                note("the nodes require tokens: create the first one with `quorate token create`");
            }
            return Ok(());
        }
        let done = match body.result {
            Formed::Now => "is formed",
            Formed::Before => "was formed earlier",
        };
        let id = body.view.cluster_id.as_deref().unwrap_or("?");
        let members = match self.members.len() {
            1 => "1 member".to_owned(),
            count => format!("{count} members"),
        };
        match needs_token {
            // Only the token is printed on standard output, so that it can be stored in a file.
            true => {
                note(&format!("cluster {id} {done}: {members}"));
                create_first(global, &client).await
            }
            false => {
                print(&format!("cluster {id} {done}: {members}\n"));
                Ok(())
            }
        }
    }
}

/// Warns if a new node has found backups in its target, because the operator may want their data.
async fn warn_of_backups(client: &Client, patience: Duration) {
    // The request that forms the cluster reports a node that cannot be used.
    let ask = view_ask();
    let asking = client.ask_one(&client.endpoints()[0], &ask);
    if let Ok(Ok(answer)) = tokio::time::timeout(patience, asking).await
        && let Ok(cluster::View {
            backup: Some(backup),
            ..
        }) = decode::<cluster::View>(&answer)
        && !backup.earlier_clusters.is_empty()
        && let Some(warning) = backup.warning
    {
        note(&format!("warning: {warning}"));
    }
}

/// Show the leader, or transfer the leadership.
#[derive(Debug, Subcommand)]
pub enum Leader {
    /// Show the leader. During an election, wait for it.
    #[command(after_help = "Example:\n  quorate leader show")]
    Show,
    /// Make another voter the leader, and wait until it leads. It stays although another has a higher priority.
    #[command(
        after_help = "Examples:\n  quorate leader transfer\n  quorate leader transfer --to 2"
    )]
    Transfer {
        /// Id of the node [default: the best voter by health, then by priority, then by its log].
        #[arg(long, value_name = "NODE")]
        to: Option<u64>,
    },
}

impl Leader {
    /// Runs the command.
    pub async fn run(self, global: &Global) -> Result {
        match self {
            Leader::Show => show_leader(global).await,
            Leader::Transfer { to } => write(global, &move_ask(to)).await,
        }
    }
}

/// Finish an upgrade of the nodes.
#[derive(Debug, Subcommand)]
pub enum Upgrade {
    /// End the upgrade now, so that the cluster accepts the requests of the new version.
    #[command(after_help = "Example:
  quorate upgrade finish

Without this command, the cluster accepts these requests one day after its last node was upgraded. `quorate status` shows what it waits
for. Afterwards, no node can return to its old version.")]
    Finish,
}

impl Upgrade {
    /// Runs the command.
    pub async fn run(self, global: &Global) -> Result {
        let Upgrade::Finish = self;
        write(global, &upgrade_ask()).await
    }
}

/// Sends a write, and prints all fields of the response.
async fn write(global: &Global, ask: &Ask) -> Result {
    print_body(global.output, &global.ask(ask).await?);
    Ok(())
}

/// The output of `quorate leader show`.
#[derive(Serialize)]
struct LeaderReport {
    leader: Option<cluster::Leader>,
    term: Text<u64>,
}

async fn show_leader(global: &Global) -> Result {
    let view = wait_leader(global, &global.client()?).await?.cluster;
    let report = LeaderReport {
        leader: view.leader,
        term: Text(view.term),
    };
    show(global.output, &json!(report));
    Ok(())
}

/// Default timeout of a membership change. It is long, because a node must catch up before it gets a vote.
const TIMEOUT: Duration = Duration::from_secs(300);

/// Add, replace and remove the members of the cluster.
#[derive(Debug, Subcommand)]
pub enum Node {
    /// List the members.
    #[command(after_help = "Example:\n  quorate node list")]
    List,
    /// Add a running node. It joins without a vote and begins to catch up.
    #[command(after_help = "Example:
  quorate serve --node-id 4 --data-dir data/node4 --listen 127.0.0.1:7004 --peer-listen 127.0.0.1:7104 &
  quorate node add 4=127.0.0.1:7104,http://127.0.0.1:7004

The node needs an empty data directory and an id above all that the cluster ever used; `quorate node list` shows the next one.
The command can be repeated.")]
    Add {
        /// Id, peer address and client URL of the node.
        #[arg(value_name = "ID=PEER,URL", value_parser = MemberParser)]
        member: NewMember,
        /// Add a permanent replica: it serves reads, never gets a vote, and never delays a write.
        #[arg(long)]
        replica: bool,
    },
    /// Change the addresses of members. They must already answer there.
    #[command(after_help = "Examples:
  quorate node move 4=10.0.0.4:7104,http://10.0.0.4:7004
  quorate node move --data-dir data/node1 \\
    1=10.0.0.1:7101,http://10.0.0.1:7001 \\
    2=10.0.0.2:7102,http://10.0.0.2:7002 \\
    3=10.0.0.3:7103,http://10.0.0.3:7003

The leader records the addresses. If all nodes have new addresses, no leader is elected: stop the nodes, run the second form for each
data directory, and start the nodes again. The first leader then records the addresses. The second form changes no data, vote or member.")]
    Move {
        /// Id, new peer address and new client URL of a member.
        #[arg(required = true, value_name = "ID=PEER,URL", value_parser = MemberParser)]
        members: Vec<NewMember>,
        /// Data directory of a stopped node. The command changes the addresses there instead of in the cluster.
        #[arg(long, value_name = "DIR")]
        data_dir: Option<PathBuf>,
    },
    /// Give a member a vote after it has caught up.
    #[command(after_help = "Example:\n  quorate node promote 4")]
    Promote {
        /// Id of the member.
        id: u64,
        #[command(flatten)]
        terms: VoteTerms,
    },
    /// Remove the vote of a member. The member still follows the leader.
    #[command(after_help = "Example:\n  quorate node demote 4")]
    Demote {
        /// Id of the member.
        id: u64,
        /// Make the change even if too few of the other voters are healthy.
        #[arg(long)]
        force: bool,
    },
    /// Remove a member for good. The node stops, and its id cannot be used again.
    #[command(after_help = "Example:\n  quorate node remove 4")]
    Remove {
        /// Id of the member.
        id: u64,
        /// Make the change even if too few of the other voters are healthy.
        #[arg(long)]
        force: bool,
    },
    /// Replace a member with a new node: add the node, wait until it has caught up, and exchange the two in one change.
    #[command(after_help = "Example:
  quorate serve --node-id 4 --data-dir data/node4 --listen 127.0.0.1:7004 --peer-listen 127.0.0.1:7104 &
  quorate node replace 2 --with 4=127.0.0.1:7104,http://127.0.0.1:7004

The number of voters never shrinks. A repetition continues where the command stopped. Ends with 10 if the new node was added but the
exchange failed.")]
    Replace {
        /// Id of the member that is removed for good.
        id: u64,
        /// The new node: its id, peer address and client URL.
        #[arg(long, value_name = "ID=PEER,URL", value_parser = MemberParser)]
        with: NewMember,
        #[command(flatten)]
        terms: VoteTerms,
    },
}

/// The conditions for a vote.
#[derive(Clone, Copy, Debug, Args)]
pub struct VoteTerms {
    /// Maximum number of log entries that the member may lag behind the leader [default: 1024].
    #[arg(long, value_name = "ENTRIES")]
    max_lag: Option<u32>,
    /// Make the change even if the member lags further behind, or too few of the new voters are healthy.
    #[arg(long)]
    force: bool,
}

impl From<VoteTerms> for Terms {
    fn from(terms: VoteTerms) -> Terms {
        Terms {
            lag_max: terms.max_lag,
            force: terms.force,
        }
    }
}

impl Node {
    /// Runs the command.
    pub async fn run(self, global: &Global) -> Result {
        if let Node::Move { members, data_dir } = &self {
            check_once("node", members.iter().map(|member| member.id))?;
            if let Some(dir) = data_dir {
                return relocate(dir, members).await;
            }
        }
        let client = global.client()?;
        let mut options = global.options(TIMEOUT);
        // Changing the voters takes two log entries, and the new node may answer slowly. One attempt therefore gets at
        // least 10 s, if the timeout allows it.
        options.attempt = options
            .attempt
            .max(Duration::from_secs(10))
            .min(options.timeout);
        let client = client.with(options);
        let (ask, done) = match self {
            Node::List => return list(global, &client).await,
            Node::Add {
                member,
                replica: true,
            } => {
                let added = format!("node {} is a permanent replica", member.id);
                (add_replica_ask(&member), added)
            }
            Node::Add { member, .. } => {
                let answer = global.ask_of(&client, &add_ask(&member)).await?;
                // A node that was added earlier may have a vote by now.
                let added = added(member.id, &answer);
                show_change(global, &answer, &added);
                return Ok(());
            }
            Node::Move { members, .. } => {
                for member in &members {
                    let moved = format!(
                        "the peer address of node {} is {}",
                        member.id, member.peer_addr
                    );
                    change(global, &client, &move_member_ask(member), &moved).await?;
                }
                return Ok(());
            }
            Node::Promote { id, terms } => (
                promote_ask(id, terms.into()),
                format!("node {id} has a vote"),
            ),
            Node::Demote { id, force } => (demote_ask(id, force), format!("node {id} has no vote")),
            Node::Remove { id, force } => (remove_ask(id, force), removed(id)),
            Node::Replace { id, with, terms } => {
                let added = global.ask_of(&client, &add_ask(&with)).await;
                added.map_err(|why| why.within(&format!("adding node {}", with.id)))?;
                note(&format!(
                    "node {} is a member, and gets a vote when it has caught up",
                    with.id
                ));
                let ask = replace_ask(id, with.id, terms.into());
                let done = format!("node {} has a vote; {}", with.id, removed(id));
                let changed = change(global, &client, &ask, &done).await;
                return changed.map_err(|why| {
                    let what = format!(
                        "node {} was added, but does not replace node {id} yet",
                        with.id
                    );
                    why.within(&what).after_a_part()
                });
            }
        };
        change(global, &client, &ask, &done).await
    }
}

/// Changes the addresses of `members` in `dir`, the data directory of a stopped node.
async fn relocate(dir: &Path, members: &[NewMember]) -> Result {
    keep_private(dir);
    let node = crate::node::relocate(dir, members).await?;
    let ids: Vec<String> = members.iter().map(|member| member.id.to_string()).collect();
    let addresses =
        |member: &NewMember| format!("{}={},{}", member.id, member.peer_addr, member.client_url);
    let members = members.iter().map(addresses).collect();
    audited(dir, node, OfflineChange::Move { members });
    print(&format!(
        "node {node} knows the new addresses of {}\n",
        ids.join(", ")
    ));
    note("run this for the data directory of every node, then start the nodes");
    Ok(())
}

fn added(id: u64, answer: &Answer) -> String {
    let members = decode(answer).map(|body: MembersChanged| body.view.members);
    let member = members.iter().flatten().find(|member| member.id == id);
    let place = match member.map(MemberRole::of) {
        Some(MemberRole::Voter) => "member with a vote",
        Some(MemberRole::Replica) => "permanent replica",
        Some(MemberRole::Learner | MemberRole::Other) | None => "member without a vote",
    };
    format!("node {id} is a {place}")
}

fn removed(id: u64) -> String {
    format!("node {id} is removed for good, and its data directory can be deleted")
}

async fn list(global: &Global, client: &Client) -> Result {
    let view = best_view(global, client).await?;
    view.print(global);
    if let Some(next) = view.cluster.next_node_id
        && global.output == Format::Table
    {
        note(&format!("a new node needs an id of at least {next}"));
    }
    Ok(())
}

/// Sends `ask`, a request that changes the members. Then prints `done`, and the number of voters that the cluster can
/// still lose.
async fn change(global: &Global, client: &Client, ask: &Ask, done: &str) -> Result {
    let answer = global.ask_of(client, ask).await?;
    show_change(global, &answer, done);
    Ok(())
}

/// Prints `done`, which describes the member change in `answer`.
fn show_change(global: &Global, answer: &Answer, done: &str) {
    print_record(global.output, answer, |body: &MembersChanged| {
        if body.result == Effect::Unchanged {
            format!("{done} (as before)\n")
        } else {
            format!("{done}\n")
        }
    });
    if global.output == Format::Table
        && let Ok(view) = View::of(answer)
    {
        note(&view.tolerance());
    }
}

/// Name of the first token of a cluster.
const FIRST: &str = "admin";

const TOKEN_COLUMNS: &[Column<tokens::Token>] = &[
    ("NAME", |token| token.name.clone()),
    ("SCOPES", |token| token.scopes.join(" ")),
    ("CREATED", |token| seconds(&token.created_at)),
    ("EXPIRES", |token| {
        optional(token.expires_at.as_deref().map(seconds))
    }),
];

/// A token in a CSV file. The columns must not depend on the first token, so the scopes share one,
/// and `expires_at` is never left out.
#[derive(Serialize)]
struct TokenRow {
    name: String,
    scopes: String,
    created_at: String,
    expires_at: Option<String>,
}

impl From<tokens::Token> for TokenRow {
    fn from(token: tokens::Token) -> TokenRow {
        TokenRow {
            name: token.name,
            scopes: token.scopes.join(" "),
            created_at: token.created_at,
            expires_at: token.expires_at,
        }
    }
}

/// Create, list, rotate and revoke the tokens of clients.
#[derive(Debug, Subcommand)]
pub enum Token {
    /// Create a token and print it. It cannot be shown again.
    #[command(after_help = "Examples:
  quorate token create shop --scope ledger:write:shop: --scope keys:read --valid-for 720h
  quorate token create staff:4711 --scope ledger:read --scope ledger:refund:shop: --valid-for 90d
  quorate token create prometheus --scope metrics >quorate.token   only you can read the file

Scopes:
  ledger:read, ledger:write     ledgers, accounts and transfers
  ledger:refund                 refunds and voids that give a payer the money back, and reads; needs a prefix
  ledger:force                  forced transfers and refunds, together with ledger:write
  ledger:freeze                 freezes of accounts; without a prefix, also the close of a ledger
  keys:read, keys:write         the key-value store
  cluster:read, cluster:write   status and members of the cluster
  backup                        backups and the applied log, and reads of all data
  metrics                       metrics of the nodes
  admin                         everything, including tokens

write includes refund and read. Text after a second colon limits a ledger or keys scope to accounts or keys with this prefix.")]
    Create {
        /// Name of the token, which becomes the author of its changes.
        name: String,
        /// A scope; can be repeated.
        #[arg(long = "scope", required = true, value_name = "SCOPE")]
        scopes: Vec<String>,
        /// Time after which the token expires, such as 12h or 30d [default: never].
        #[arg(long, value_name = "DURATION")]
        valid_for: Option<String>,
    },
    /// List the tokens, without their secrets.
    #[command(after_help = "Example:\n  quorate token list")]
    List,
    /// Show the name, the expiry and the permissions of the token in use.
    #[command(after_help = "Example:\n  quorate token whoami --token-file shop.token")]
    Whoami,
    /// Replace the secret of a token and print the new one.
    #[command(after_help = "Example:\n  quorate token rotate shop --overlap 24h >shop.token")]
    Rotate {
        /// Name of the token.
        name: String,
        /// Time for which the old secret remains valid, so that clients can switch [default: none].
        #[arg(long, value_name = "DURATION")]
        overlap: Option<String>,
        /// Time after which the token expires [default: unchanged].
        #[arg(long, value_name = "DURATION")]
        valid_for: Option<String>,
    },
    /// Revoke a token.
    #[command(after_help = "Example:\n  quorate token revoke shop")]
    Revoke {
        /// Name of the token.
        name: String,
    },
}

impl Token {
    /// Runs the command.
    pub async fn run(self, global: &Global) -> Result {
        match self {
            Token::Create {
                name,
                scopes,
                valid_for,
            } => print_secret(global, &create_ask(&name, &scopes, valid_for.as_deref())).await,
            Token::List => list_tokens(global).await,
            Token::Whoami => {
                let answer = global.ask(&Ask::get("/v1/whoami")).await?;
                print_record(global.output, &answer, identity_lines);
                Ok(())
            }
            Token::Rotate {
                name,
                overlap,
                valid_for,
            } => {
                let body = json!({ "overlap": overlap, "valid_for": valid_for });
                let target = format!("/v1/tokens/{name}/rotate");
                print_secret(global, &Ask::post(target, &body, Repeat::Never)).await
            }
            Token::Revoke { name } => {
                let ask = Ask::delete(format!("/v1/tokens/{name}"), Repeat::Never);
                write(global, &ask).await
            }
        }
    }
}

fn create_ask(name: &str, scopes: &[String], valid_for: Option<&str>) -> Ask {
    let body = json!({ "name": name, "scopes": scopes, "valid_for": valid_for });
    Ask::post("/v1/tokens", &body, Repeat::Never)
}

/// Sends a request whose response contains a secret. As a table, prints only the secret, so that the output can be stored in a file.
async fn print_secret(global: &Global, ask: &Ask) -> Result {
    make_output_private()?;
    let answer = global.ask(ask).await?;
    print_record(global.output, &answer, secret_line);
    Ok(())
}

fn identity_lines(identity: &Identity) -> String {
    let scopes = identity
        .permissions
        .iter()
        .map(|Permission { scope, prefix }| {
            if prefix.is_empty() {
                scope.clone()
            } else {
                format!("{scope}:{prefix}")
            }
        });
    let nobody = "none: the request had no token, and needs none";
    record_lines(&[
        (
            "name",
            identity.name.as_deref().unwrap_or(nobody).to_owned(),
        ),
        (
            "expires",
            optional(identity.expires_at.as_deref().map(seconds)),
        ),
        ("permits", Vec::from_iter(scopes).join(" ")),
    ])
}

fn secret_line(token: &NewToken) -> String {
    format!("{}\n", token.secret)
}

async fn list_tokens(global: &Global) -> Result {
    let answer = global.ask(&Ask::read("/v1/tokens", Level::Leader)).await?;
    let tokens = || decode(&answer).map(|body: Tokens| body.tokens);
    match global.output {
        Format::Json | Format::Jsonl => print_body(global.output, &answer),
        Format::Csv | Format::Spreadsheet => {
            let rows = tokens()?.into_iter().map(TokenRow::from);
            let rows: Vec<_> = rows.map(|row| json!(row)).collect();
            print(&Csv::default().rows(&rows));
        }
        Format::Table => print(&tabulate(TOKEN_COLUMNS, &tokens()?)),
    }
    Ok(())
}

/// Creates the first token of a new cluster whose nodes require tokens, and prints it. If the cluster already has this token,
/// prints only a note.
async fn create_first(global: &Global, client: &Client) -> Result {
    make_output_private()?;
    let ask = create_ask(FIRST, &["admin".to_owned()], None);
    match global.try_ask(client, &ask).await {
        Ok(answer) => {
            note("the first token, which permits everything and cannot be shown again:");
            print_record(Format::Table, &answer, secret_line);
            Ok(())
        }
        Err(Error::Rejection(refused)) if refused.problem.code == "token_exists" => {
            note(&format!("the token {FIRST} was created earlier"));
            Ok(())
        }
        Err(error) => Err(Failure::of(error, client).within("the first token was not created")),
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use crate::cli::Cli;

    use super::*;

    #[test]
    fn a_member_is_an_id_an_address_and_a_url() {
        let expected = NewMember {
            id: 2,
            peer_addr: "127.0.0.1:7102".to_owned(),
            client_url: "http://127.0.0.1:7002".to_owned(),
        };
        assert_eq!(
            member("2=127.0.0.1:7102,http://127.0.0.1:7002"),
            Ok(expected)
        );
        for bad in ["2", "2=a", "x=a:1,http://a:1", "2=a:1,ftp://a:1"] {
            assert!(member(bad).is_err(), "{bad}");
        }
    }

    /// Returns the error of a command line. It runs no command, so no host name is looked up.
    fn refused(args: &[&str]) -> String {
        match Cli::try_parse_from([&["quorate"], args].concat()) {
            Err(error) => error.to_string(),
            Ok(cli) => format!("{:?}", cli.global.client().expect_err("it is refused")),
        }
    }

    #[test]
    fn a_password_in_a_url_is_refused_and_not_shown() {
        let url = "http://erika:secret,x@127.0.0.1:1";
        let member = format!("1=127.0.0.1:2,{url}");
        for args in [
            &["--endpoint", url, "status"][..],
            &["init", "--member", &member],
            &["node", "add", &member],
            &["node", "replace", "1", "--with", &member],
            &["node", "move", "--data-dir", "d", &member],
            &["restore", "f", "--data-dir", "d", "--member", &member],
        ] {
            let refused = refused(args);
            assert!(refused.contains("password"), "{refused}");
            assert!(!refused.contains("secret"), "{refused}");
        }
    }
}
