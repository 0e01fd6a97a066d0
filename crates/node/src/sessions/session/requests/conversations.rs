//! Answers a client's request for its list of conversations, or for a search in many rooms. Each runs in a task, so the client's
//! messages go on.

use conclave_accounts::features::conversations::ListRequest;
use conclave_cluster::room_search::RoomSearch;
use conclave_xmpp::{Element, Iq, StanzaError};

use super::Requests;
use super::vcards::answer_if_it_fits;
use crate::sessions::session::conversations::Asker;
use crate::telemetry::metrics::Refused;
use crate::{tasks, ticks};

enum ManyRooms {
    List(Box<ListRequest>),
    Search(Box<RoomSearch>),
}

impl Requests {
    pub async fn list_conversations(&self, request: Box<ListRequest>, iq: Iq) {
        self.ask_many_rooms(ManyRooms::List(request), iq).await;
    }

    pub async fn search_rooms(&self, search: Box<RoomSearch>, iq: Iq) {
        self.ask_many_rooms(ManyRooms::Search(search), iq).await;
    }

    async fn ask_many_rooms(&self, request: ManyRooms, iq: Iq) {
        let turn = self.turn().await;
        let (hub, handle) = (self.hub.clone(), self.handle.clone());

        tasks::spawn(async move {
            let payload = run_within_limit(Asker { hub: &hub, handle: &handle, is_backend: false }, &request).await;
            let result = payload.map(|payload| iq.result(Some(&payload)));
            answer_if_it_fits(&handle, iq, result);
            drop(turn);
        });
    }
}

async fn run_within_limit(asker: Asker<'_>, request: &ManyRooms) -> Result<Element, StanzaError> {
    let count_refusal = |_: &StanzaError| asker.hub.metrics.refused.count(Refused::Budget);
    let _running = match asker.handle.budget.get() {
        Some(budget) => Some(budget.lists.begin(ticks::now()).await.inspect_err(count_refusal)?),
        None => None,
    };

    match request {
        ManyRooms::List(request) => asker.list(request).await,
        ManyRooms::Search(search) => Ok(asker.search(search).await),
    }
}
