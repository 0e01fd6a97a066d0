//! Answers the requests below `/chat`. They share the connections and the timeouts of downloads.

use conclave_node::accounts::links;
use hyper::{Method, StatusCode, header};

use super::request::Wanted;
use super::{Failure, FileCall, response};
use crate::connection::ListenerSettings;
use crate::web_chat::PublicAddresses;

impl FileCall {
    pub(super) async fn send_asset(&mut self, terms: &ListenerSettings) -> Result<(), Failure> {
        let Some(chat) = &terms.web_chat else {
            return Err(Failure::not_found("this node has no web chat: `web_chat_dir` is not set"));
        };
        if !matches!(self.request.method, Method::GET | Method::HEAD) {
            return Err(Failure::wrong_method("GET, HEAD"));
        }

        // The page's relative URLs need the slash.
        let Some(path) = self.request.path.strip_prefix('/') else { return self.respond(response::redirect("chat/")).await };
        let asset = chat.asset(path).ok_or_else(|| Failure::not_found("the web chat has no such file"))?;
        let content = asset.representation(self.request.accepts_gzip()).await;

        let service = terms.hub.service();
        let web_url = links::web_url(&terms.hub.peers.meta.borrow()).unwrap_or_default().to_owned();
        let addresses = PublicAddresses {
            host: self.request.field(header::HOST).unwrap_or_default(),
            web_url: &web_url,
            files_url: service.uploads.url.as_deref().unwrap_or_default(),
        };
        let policy = chat.policy(path, &addresses);

        let is_cached = self.request.wanted(content.body.len() as u64, &content.tag) == Wanted::Nothing;
        let status = if is_cached { StatusCode::NOT_MODIFIED } else { StatusCode::OK };
        self.respond(response::asset(status, content, &policy)).await
    }
}
