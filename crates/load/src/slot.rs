//! A slot for an upload (XEP-0363).

use crate::Result;
use crate::client::{LoadClient, between};

pub struct Slot {
    pub url: String,
    pub size: usize,
    authorization: String,
}

impl Slot {
    pub const SERVICE: &str = "upload.localhost";

    pub async fn request(client: &mut LoadClient, size: usize) -> Result<Slot> {
        let request = format!("<iq type='get' id='slot' to='{}'>{}</iq>", Slot::SERVICE, Slot::payload(size));
        Slot::of(&client.request(&request, "<put ").await?, size)
    }

    /// The content of the request.
    pub fn payload(size: usize) -> String {
        format!("<request xmlns='urn:xmpp:http:upload:0' filename='file' size='{size}'/>")
    }

    pub fn of(answer: &str, size: usize) -> Result<Slot> {
        let url = between(answer, "<get url='", "'")?.to_owned();
        let authorization = between(answer, "'Authorization'>", "<")?.to_owned();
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
