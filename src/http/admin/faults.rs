//! The endpoints that create and heal faults in a local cluster. Only nodes of `quorate dev` have them. Each node passes the
//! requests on to the laboratory ([`quorate_net::laboratory`]), which knows all nodes.

use quorate_net::laboratory::{DELAY_MS_MAX, FaultPlan, Faults, LinkState, Order, Preset, Refusal};
use serde_json::json;

use crate::access::{ADMIN, READ_CLUSTER};
use crate::app::Shared;
use crate::core::{ApiError, ClientRequest, Code, Place, Repeat, Response, Result, Rules};
use crate::input::fields::{Fields, describe};
use crate::input::json::read_long_object;
use crate::openapi::Operation;
use crate::routes::Routes;

/// Maximum number of JSON values in a plan. A generated plan with thousands of links still gets an error that names the first wrong one.
const PLAN_VALUES_MAX: usize = 100_000;

pub fn routes() -> Routes {
    let about = |id, summary, description| {
        Operation::new(id, "faults", summary, description)
            .answers::<Faults>(200, "The faults that are in force now.")
    };
    let plan = json!({ "links": [{ "nodes": [1, 2], "delay_ms": 20 }, { "nodes": [2, 3], "cut": true }], "paused": [3] });
    let rules = |repeat| Rules {
        is_shed: false,
        ..Rules::write(ADMIN, repeat)
    };
    let (by_state, once) = (rules(Repeat::ByState), rules(Repeat::Never));
    Routes::default()
        .route(
            "GET /v1/faults",
            Rules::read(READ_CLUSTER),
            show,
            about(
                "getFaults",
                "Show the faults in this local cluster",
                "Only nodes of `quorate dev` have this endpoint.",
            ),
        )
        .route(
            "PUT /v1/faults",
            by_state,
            replace,
            about(
                "replaceFaults",
                "Replace all faults",
                "Connections and nodes that the request does not name are healed. A cut behaves like lost packets: nothing is \
                 closed, and the bytes arrive after the connection is healed. At least one node must keep running.",
            )
            .takes(describe(read_plan), plan),
        )
        .route(
            "DELETE /v1/faults",
            by_state,
            heal,
            about(
                "healFaults",
                "Heal all faults",
                "Paused nodes continue, and stopped nodes start again.",
            ),
        )
        .route(
            "POST /v1/faults/reset",
            once,
            reset,
            about(
                "resetConnections",
                "Break the connections between two nodes once",
                "The nodes connect to each other again.",
            )
            .takes(describe(read_link), json!({ "nodes": [1, 2] })),
        )
        .route(
            "POST /v1/faults/kill",
            once,
            kill,
            about(
                "killNode",
                "Kill the process of a node",
                "The node starts again after five seconds.",
            )
            .takes(describe(read_node), json!({ "node": 3 })),
        )
}

/// Description of the field `nodes`.
const ENDS: &str = "The ids of the two nodes.";

/// Reads the faults that replace all others.
pub fn read_plan(fields: &mut Fields<'_, '_>) -> Order {
    let preset = fields
        .about("A set of faults for three nodes, instead of the other fields.")
        .choice("preset", Preset::NAMES, Preset::parse);
    let plan = FaultPlan {
        links: fields
            .about("Faults of the connections between two nodes.")
            .objects("links", false, None, read_link_state),
        paused: fields
            .about("Nodes that are suspended (SIGSTOP).")
            .nodes("paused"),
        stopped: fields
            .about("Nodes that are killed (SIGKILL) and stay down.")
            .nodes("stopped"),
    };
    let Some(preset) = preset else {
        return Order::Replace(plan);
    };
    if !(plan.links.is_empty() && plan.paused.is_empty() && plan.stopped.is_empty()) {
        fields.wrong("preset", "a preset cannot be combined with other faults");
    }
    Order::Preset(preset)
}

fn read_link_state(fields: &mut Fields<'_, '_>) -> LinkState {
    LinkState {
        nodes: fields.about(ENDS).two_nodes("nodes"),
        delay_ms: fields
            .about("The time that each byte takes in either direction, in milliseconds.")
            .optional_integer("delay_ms", DELAY_MS_MAX),
        cut: fields
            .about("No byte arrives until the connection is healed.")
            .flag("cut"),
    }
}

fn read_link(fields: &mut Fields<'_, '_>) -> [u64; 2] {
    fields.about(ENDS).two_nodes("nodes")
}

fn read_node(fields: &mut Fields<'_, '_>) -> u64 {
    let fields = fields.about("The id of the node.");
    fields.integer("node", u32::MAX).into()
}

async fn show(app: &Shared, call: &ClientRequest) -> Result {
    call.no_params()?;
    order(app, Order::Show).await
}

async fn replace(app: &Shared, call: &ClientRequest) -> Result {
    order(app, read(call, read_plan)?).await
}

async fn heal(app: &Shared, call: &ClientRequest) -> Result {
    call.no_params()?;
    order(app, Order::Replace(FaultPlan::default())).await
}

async fn reset(app: &Shared, call: &ClientRequest) -> Result {
    order(app, Order::Reset(read(call, read_link)?)).await
}

async fn kill(app: &Shared, call: &ClientRequest) -> Result {
    order(app, Order::Kill(read(call, read_node)?)).await
}

fn read<T>(call: &ClientRequest, fields: impl Fn(&mut Fields<'_, '_>) -> T) -> Result<T> {
    call.expect_json()?;
    call.no_params()?;
    read_long_object(&call.body, PLAN_VALUES_MAX, fields)
}

/// Passes `order` on to the laboratory.
async fn order(app: &Shared, order: Order) -> Result {
    let laboratory = app.laboratory.as_ref();
    let laboratory = laboratory.expect("only nodes with a laboratory have these endpoints");
    let leader = app.raft.standing().leader.map(|(id, _)| id);
    let response = laboratory.order(order, leader).await.map_err(|error| {
        let detail = format!("the process `quorate dev` does not answer: {error}");
        ApiError::new(Code::Internal, detail)
    })?;
    match response {
        Ok(faults) => Ok(Response::json(&faults)),
        Err(Refusal::Invalid { pointer, detail }) => {
            Err(ApiError::invalid(Place::Pointer(pointer), detail))
        }
        Err(Refusal::NoLeader) => {
            let detail = "the preset depends on the leader, and this node knows none";
            Err(ApiError::new(Code::NoLeader, detail))
        }
    }
}
