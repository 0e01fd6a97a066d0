//! Answers a client's request for its list of conversations. The list runs in a task, so the client's messages go on.

use conclave_accounts::features::conversations::ListRequest;
use conclave_xmpp::{Element, Iq, StanzaError};

use super::Requests;
use super::vcards::answer_if_it_fits;
use crate::sessions::session::conversations::Asker;
use crate::telemetry::metrics::Refused;
use crate::{tasks, ticks};

impl Requests {
    pub async fn list_conversations(&self, request: Box<ListRequest>, iq: Iq) {
        let turn = self.turn().await;
        let (hub, handle) = (self.hub.clone(), self.handle.clone());

        tasks::spawn(async move {
            let list = list_within_limit(Asker { hub: &hub, handle: &handle, is_backend: false }, &request).await;
            let result = list.map(|list| iq.result(Some(&list)));
            answer_if_it_fits(&handle, iq, result);
            drop(turn);
        });
    }
}

async fn list_within_limit(asker: Asker<'_>, request: &ListRequest) -> Result<Element, StanzaError> {
    let Some(budget) = asker.handle.budget.get() else { return asker.list(request).await };

    let _running = budget.lists.begin(ticks::now()).await.inspect_err(|_| asker.hub.metrics.refused.count(Refused::Budget))?;
    asker.list(request).await
}
