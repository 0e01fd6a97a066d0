//! A slot for an upload (XEP-0363).

use crate::Result;
use crate::client::{LoadClient, between};

pub struct Slot {
    pub url: String,
    pub size: usize,
    authorization: String,
}

impl Slot {
    pub async fn request(client: &mut LoadClient, size: usize) -> Result<Slot> {
        let request = format!("<request xmlns='urn:xmpp:http:upload:0' filename='file' size='{size}'/>");
        let slot = client.request(&format!("<iq type='get' id='slot' to='upload.localhost'>{request}</iq>"), "<put ").await?;

        let url = between(&slot, "<get url='", "'")?.to_owned();
        let authorization = between(&slot, "'Authorization'>", "<")?.to_owned();
        Ok(Slot { url, size, authorization })
    }

    pub fn put_head(&self) -> String {
        self.head("PUT", &format!("Authorization: {}\r\nContent-Length: {}\r\n", self.authorization, self.size))
    }

    /// The head of the only request on a connection. Each of the `fields` ends with a line break.
    pub fn head(&self, method: &str, fields: &str) -> String {
        let path = self.url.splitn(4, '/').nth(3).unwrap_or_default();
        format!("{method} /{path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n{fields}\r\n")
    }
}
