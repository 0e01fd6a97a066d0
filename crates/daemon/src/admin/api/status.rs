//! `GET /cluster`. Each open console polls it, so all callers share one query to the nodes.

use std::sync::Arc;

use conclave_node::Node;
use serde_json::{Value, json};

use super::problem::Problem;
use super::reply::Reply;
use crate::admin::cluster::Membership;
use crate::admin::operations::in_time;
use crate::http::{Board, Looking};

pub struct SharedStatus(Board<Result<Value, Problem>>);

impl SharedStatus {
    pub fn of(node: Arc<Node>) -> SharedStatus {
        let look = move || -> Looking<Result<Value, Problem>> { Box::pin(query(node.clone())) };
        SharedStatus(Board::new(Box::new(look)))
    }

    pub async fn reply(&self) -> Result<Reply, Problem> {
        Arc::unwrap_or_clone(self.0.now().await).map(Reply::json)
    }
}

async fn query(node: Arc<Node>) -> Result<Value, Problem> {
    let status = in_time(Membership::status(&*node)).await?;
    Ok(json!(status))
}
