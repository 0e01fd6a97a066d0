//! Answers a client's request for its list of conversations. The list runs in a task, so the client's messages go on.

use conclave_accounts::features::conversations::ListRequest;
use conclave_xmpp::Iq;

use super::Requests;
use super::vcards::answer_if_it_fits;
use crate::locks::Locked;
use crate::sessions::session::conversations::Asker;
use crate::telemetry::metrics::Refused;
use crate::{tasks, ticks};

impl Requests {
    pub async fn list_conversations(&self, request: Box<ListRequest>, iq: Iq) {
        let turn = self.turn().await;
        let (hub, handle) = (self.hub.clone(), self.handle.clone());
        if let Some(Err(error)) = handle.budget.get().map(|budget| budget.lists.locked().begin(ticks::now())) {
            hub.metrics.refused.count(Refused::Budget);
            return answer_if_it_fits(&handle, iq, Err(error));
        }

        tasks::spawn(async move {
            let list = Asker { hub: &hub, handle: &handle, is_backend: false }.list(&request).await;
            // The client may ask for the next page as soon as it has this one.
            if let Some(budget) = handle.budget.get() {
                budget.lists.locked().end();
            }

            let result = list.map(|list| iq.result(Some(&list)));
            answer_if_it_fits(&handle, iq, result);
            drop(turn);
        });
    }
}
