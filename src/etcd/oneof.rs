//! Reads the messages with a `oneof` from JSON, where each alternative is a field of its own. The
//! attribute `flatten` of serde would take an invalid alternative for an absent one.

use serde::{Deserialize, Deserializer};

use crate::generated::etcdserverpb::request_op::Request;
use crate::generated::etcdserverpb::response_op::Response;
use crate::generated::etcdserverpb::watch_request::RequestUnion;
use crate::generated::etcdserverpb::{
    DeleteRangeRequest, DeleteRangeResponse, PutRequest, PutResponse, RangeRequest, RangeResponse,
    RequestOp, ResponseOp, TxnRequest, TxnResponse, WatchCancelRequest, WatchCreateRequest,
    WatchProgressRequest, WatchRequest,
};

impl<'de> Deserialize<'de> for RequestOp {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        struct Fields {
            #[serde(alias = "requestRange")]
            request_range: Option<RangeRequest>,
            #[serde(alias = "requestPut")]
            request_put: Option<PutRequest>,
            #[serde(alias = "requestDeleteRange")]
            request_delete_range: Option<DeleteRangeRequest>,
            #[serde(alias = "requestTxn")]
            request_txn: Option<TxnRequest>,
        }
        let given = Fields::deserialize(deserializer)?;
        let request = (given.request_range.map(Request::RequestRange))
            .or(given.request_put.map(Request::RequestPut))
            .or(given.request_delete_range.map(Request::RequestDeleteRange))
            .or(given.request_txn.map(Request::RequestTxn));
        Ok(RequestOp { request })
    }
}

impl<'de> Deserialize<'de> for ResponseOp {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        struct Fields {
            response_range: Option<RangeResponse>,
            response_put: Option<PutResponse>,
            response_delete_range: Option<DeleteRangeResponse>,
            response_txn: Option<TxnResponse>,
        }
        let given = Fields::deserialize(deserializer)?;
        let response = (given.response_range.map(Response::ResponseRange))
            .or(given.response_put.map(Response::ResponsePut))
            .or(given
                .response_delete_range
                .map(Response::ResponseDeleteRange))
            .or(given.response_txn.map(Response::ResponseTxn));
        Ok(ResponseOp { response })
    }
}

impl<'de> Deserialize<'de> for WatchRequest {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        struct Fields {
            #[serde(alias = "createRequest")]
            create_request: Option<WatchCreateRequest>,
            #[serde(alias = "cancelRequest")]
            cancel_request: Option<WatchCancelRequest>,
            #[serde(alias = "progressRequest")]
            progress_request: Option<WatchProgressRequest>,
        }
        let given = Fields::deserialize(deserializer)?;
        let request_union = (given.create_request.map(RequestUnion::CreateRequest))
            .or(given.cancel_request.map(RequestUnion::CancelRequest))
            .or(given.progress_request.map(RequestUnion::ProgressRequest));
        Ok(WatchRequest { request_union })
    }
}
