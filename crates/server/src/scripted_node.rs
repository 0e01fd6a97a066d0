//! A fake node for tests. It consists only of an admin socket.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::pin::Pin;

use conclave_daemon::admin::operations::audit::Introduce;
use conclave_daemon::admin::{Accepted, AdminRequest, Line, SocketRequest, socket};

/// Serves an admin socket in `dir`, one connection at a time, until the test process exits. `answer` makes each response.
pub(crate) fn serve(dir: &Path, answer: impl Fn(AdminRequest) -> Pin<Box<dyn Future<Output = Line>>> + Send + 'static) {
    let listener = UnixListener::bind(socket(dir)).unwrap();
    std::thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        for stream in listener.incoming() {
            let mut stream = BufReader::new(stream.unwrap());
            let mut line = String::new();
            while stream.read_line(&mut line).is_ok_and(|bytes| bytes > 0) {
                let answer = match serde_json::from_str(&line).unwrap() {
                    AdminRequest::Introduce(_) => Introduce::encode_output(Accepted {}),
                    request => runtime.block_on(answer(request)),
                };
                line.clear();
                if writeln!(stream.get_mut(), "{}", answer.unwrap()).is_err() {
                    break;
                }
            }
        }
    });
}
