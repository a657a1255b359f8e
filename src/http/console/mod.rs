//! The console at `/console`, and the description of the API at `/docs`: static files for the browser. The program contains the
//! files, and a page loads nothing from other sites.
//!
//! The pages call the same API as every other client. They contain no data, so everyone may load them.
//!
//! | file in `static` | content |
//! |---|---|
//! | `app.js` | the frame of the console, with the choice of the page and of the node |
//! | `api.js`, `watch.js` | requests to the nodes; the regular requests for the state of the cluster |
//! | `loader.js` | the data of a view, which is read again until it is current |
//! | `form.js` | the forms, which show what they send, and what others have changed meanwhile |
//! | `writes.js` | all changes, each of which keeps its id until its outcome is known |
//! | `identity.js` | the name and the scopes of the token, which decide the actions that the pages offer |
//! | `clients.js`, `faults.js` | the clients of the playground; the faults of the laboratory |
//! | `signal.js` | lets the pages follow this data |
//! | `parts.js`, `chart.js` | elements that several pages use |
//! | `ledger/` | balances, accounts, payments and months; `page.js` chooses among them |
//! | `editor.js` | the editor of the page Keys, with its unsaved texts |
//! | `docs.js` | the description of the API |
//! | `vendor/` | libraries of other authors, unchanged, with their licenses |
//! | the others | one page each |

use axum::http::{HeaderValue, header};
use quorate_client::api::schema;

use crate::app::Shared;
use crate::core::{ApiError, ClientRequest, Code, Response, Result, Rules};
use crate::openapi::Operation;
use crate::routes::Routes;

const HTML: &str = "text/html";
const SCRIPT: &str = "text/javascript";
const STYLE: &str = "text/css";
const TEXT: &str = "text/plain";

/// Names of the pages.
pub const PAGES: [&str; 2] = ["console", "docs"];

/// Beginning of the paths of the files.
const FOLDER: &str = "/console/";

/// Lists files in the folder `static`, with their media types.
macro_rules! files {
    ($($name:literal $media:expr,)*) => {
        &[$(File { name: $name, media: $media, text: include_str!(concat!("static/", $name)) },)*]
    };
}

/// A file that the program contains.
struct File {
    name: &'static str,
    media: &'static str,
    text: &'static str,
}

const FILES: &[File] = files! {
    "api.js" SCRIPT,
    "app.js" SCRIPT,
    "chart.js" SCRIPT,
    "clients.js" SCRIPT,
    "conflicts.js" SCRIPT,
    "docs.js" SCRIPT,
    "editor.js" SCRIPT,
    "faults.js" SCRIPT,
    "form.js" SCRIPT,
    "identity.js" SCRIPT,
    "keys.js" SCRIPT,
    "laboratory.js" SCRIPT,
    "ledger/account.js" SCRIPT,
    "ledger/balances.js" SCRIPT,
    "ledger/elements.js" SCRIPT,
    "ledger/forms.js" SCRIPT,
    "ledger/history.js" SCRIPT,
    "ledger/home.js" SCRIPT,
    "ledger/month.js" SCRIPT,
    "ledger/page.js" SCRIPT,
    "ledger/payment.js" SCRIPT,
    "ledger/payments.js" SCRIPT,
    "ledger/postings.js" SCRIPT,
    "ledger/requests.js" SCRIPT,
    "ledger/search.js" SCRIPT,
    "ledger/statement.js" SCRIPT,
    "ledger/steps.js" SCRIPT,
    "ledger/summary.js" SCRIPT,
    "loader.js" SCRIPT,
    "masters.js" SCRIPT,
    "overview.js" SCRIPT,
    "parts.js" SCRIPT,
    "playground.js" SCRIPT,
    "signal.js" SCRIPT,
    "style.css" STYLE,
    "vendor/licenses.txt" TEXT,
    "vendor/preact.js" SCRIPT,
    "vendor/uplot.css" STYLE,
    "vendor/uplot.js" SCRIPT,
    "watch.js" SCRIPT,
    "writes.js" SCRIPT,
};

pub fn routes() -> Routes {
    let about = |id, summary, description| Operation::new(id, "node", summary, description);
    let page = |id, summary, description| {
        let operation = about(id, summary, description).makes(&[HTML]).sends(&[
            "Content-Security-Policy",
            "Referrer-Policy",
            "X-Content-Type-Options",
        ]);
        operation.answers_in(200, "The page.", &[(HTML, schema::text())])
    };
    let media = [SCRIPT, STYLE, TEXT].map(|media| (media, schema::text()));
    Routes::default()
        .route(
            "GET /console",
            Rules::public(),
            show_console,
            page(
                "getConsole",
                "Get the console",
                "A page that shows and changes the state of the cluster in a browser.",
            ),
        )
        .route(
            "GET /docs",
            Rules::public(),
            show_docs,
            page(
                "getDocs",
                "Get the description of the API as a page",
                "Shows the content of `/openapi.json` in a browser.",
            ),
        )
        .route(
            "GET /console/{*file}",
            Rules::public(),
            show_file,
            about(
                "getConsoleFile",
                "Get a file of the console",
                "Scripts and styles of the pages `/console` and `/docs`.",
            )
            .makes(&[SCRIPT, STYLE, TEXT])
            .path("file", "The name of the file.", schema::text())
            .answers_in(200, "The file.", &media),
        )
}

async fn show_console(app: &Shared, call: &ClientRequest) -> Result {
    call.no_params()?;
    let text = include_str!("static/index.html");
    // The page shows the laboratory only if there is one.
    let text = match app.laboratory {
        Some(_) => text.replacen("<html", "<html data-laboratory", 1),
        None => text.to_owned(),
    };
    Ok(page(app, text))
}

async fn show_docs(app: &Shared, call: &ClientRequest) -> Result {
    call.no_params()?;
    Ok(page(app, include_str!("static/docs.html").to_owned()))
}

async fn show_file(_: &Shared, call: &ClientRequest) -> Result {
    let name = call.path_tail(FOLDER)?.into_owned();
    call.no_params()?;
    let file = FILES.iter().find(|file| file.name == name);
    let file = file.ok_or_else(|| {
        let detail = format!("the console has no file with the name {name:?}");
        ApiError::new(Code::NotFound, detail)
    })?;
    Ok(Response::bytes(file.media, file.text.into()))
}

/// Returns a response with a page that can run only the scripts of this node, and send requests only to the nodes of the cluster.
fn page(app: &Shared, text: String) -> Response {
    let members = app.raft.status().members;
    let urls: String = members
        .iter()
        .map(|member| member.member.client_url.as_str())
        .filter(|url| url.bytes().all(is_of_url))
        .map(|url| format!(" {}", url.trim_end_matches('/')))
        .collect();
    let policy = format!(
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'{urls}; \
         base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    );
    let policy = HeaderValue::from_str(&policy).expect("the URLs have only visible ASCII");
    Response::bytes("text/html; charset=utf-8", text.into())
        .header(header::CONTENT_SECURITY_POLICY, policy)
        .header(
            header::REFERRER_POLICY,
            HeaderValue::from_static("no-referrer"),
        )
        .header(
            header::X_CONTENT_TYPE_OPTIONS,
            HeaderValue::from_static("nosniff"),
        )
}

/// Returns whether a URL with this character can be a part of the policy. Browsers ignore a source with an IPv6 address or an
/// underscore, and other characters would begin a new rule.
fn is_of_url(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"-.~:/".contains(&byte)
}
