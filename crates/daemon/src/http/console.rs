//! The files of the console, which the `api` listener serves below `/console/`. They hold no data, and so need no token.

use axum::Router;
use axum::response::Redirect;
use axum::routing::get;
use bytes::Bytes;
use http_body_util::Full;
use hyper::Response;
use hyper::header::{CONTENT_TYPE, HeaderValue};

use super::html;

pub const PATH: &str = "/console/";

/// The content security policy. Trusted Types, without a policy that makes them, keep any string from becoming markup.
const POLICY: &str = "default-src 'none'; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; \
                      frame-ancestors 'none'; style-src 'self'; script-src 'self'; require-trusted-types-for 'script'; \
                      trusted-types 'none'";

struct File {
    name: &'static str,
    text: &'static str,
}

macro_rules! embed {
    ($($name:literal,)*) => {
        &[$(File { name: $name, text: include_str!(concat!("console/", $name)) }),*]
    };
}

const FILES: &[File] = embed![
    "api.js",
    "cluster/charts.js",
    "cluster/monitor.js",
    "cluster/moves.js",
    "cluster/nodes.js",
    "cluster/page.js",
    "cluster/series.js",
    "cluster/shards.js",
    "index.html",
    "main.js",
    "moderation/bans.js",
    "moderation/files.js",
    "moderation/message.js",
    "moderation/page.js",
    "moderation/purge.js",
    "moderation/reports.js",
    "moderation/room.js",
    "moderation/sender.js",
    "pages/account_actions.js",
    "pages/audit.js",
    "pages/group.js",
    "pages/group_actions.js",
    "pages/groups.js",
    "pages/invitations.js",
    "pages/login.js",
    "pages/names.js",
    "pages/people.js",
    "pages/person.js",
    "pages/person_picker.js",
    "pages/room.js",
    "pages/room_actions.js",
    "pages/room_options.js",
    "pages/room_requests.js",
    "pages/rooms.js",
    "pages/settings.js",
    "pages/spreadsheet.js",
    "pages/spreadsheet_choices.js",
    "pages/spreadsheet_files.js",
    "pages/trash.js",
    "session.js",
    "styles/cluster.css",
    "styles/controls.css",
    "styles/layout.css",
    "ui/dialog.js",
    "ui/dom.js",
    "ui/fields.js",
    "ui/format.js",
    "ui/link.js",
    "ui/loader.js",
    "ui/notice.js",
    "ui/quantity.js",
    "ui/widgets.js",
    "ui/wording.js",
];

pub(crate) fn router<S: Clone + Send + Sync + 'static>() -> Router<S> {
    let redirect = || async { Redirect::temporary(PATH) };
    let mut router = Router::new().route("/", get(redirect)).route("/console", get(redirect));

    for file in FILES {
        let path = format!("{PATH}{}", file.name.trim_end_matches("index.html"));
        router = router.route(&path, get(move || async move { file.response() }));
    }
    router
}

impl File {
    fn response(&self) -> Response<Full<Bytes>> {
        let mut response = html(self.text, POLICY);
        let media_type = match self.name.rsplit_once('.') {
            Some((_, "js")) => "text/javascript; charset=utf-8",
            Some((_, "css")) => "text/css; charset=utf-8",
            _ => return response,
        };

        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(media_type));
        response
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::path::{Path, PathBuf};

    use conclave_muc::config::{FIELDS, short_name};

    use super::*;

    fn files_below(path: PathBuf) -> BTreeSet<PathBuf> {
        if path.is_file() {
            return BTreeSet::from([path]);
        }
        path.read_dir().unwrap().flat_map(|entry| files_below(entry.unwrap().path())).collect()
    }

    #[test]
    fn every_file_of_the_folder_is_embedded() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/http/console");
        let embedded: BTreeSet<PathBuf> = FILES.iter().map(|file| folder.join(file.name)).collect();
        assert_eq!(embedded, files_below(folder));
    }

    #[test]
    fn the_console_has_the_fields_of_the_room_configuration_form() {
        let script = FILES.iter().find(|file| file.name.ends_with("room_options.js")).unwrap().text;
        let listed: BTreeSet<&str> = script.split(" name: \"").skip(1).filter_map(|rest| rest.split('"').next()).collect();
        assert_eq!(listed, BTreeSet::from_iter(FIELDS.iter().map(|field| short_name(field.var))));
    }

    /// Not every browser enforces Trusted Types.
    #[test]
    fn no_file_parses_markup_or_keeps_the_token_beyond_the_tab() {
        for file in FILES {
            for refused in ["innerHTML", "outerHTML", "insertAdjacentHTML", "DOMParser", "localStorage", "document.cookie"] {
                assert!(!file.text.contains(refused), "{} has {refused}", file.name);
            }
        }
    }
}
