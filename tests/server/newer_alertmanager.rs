//! What the server does like Alertmanager 0.35.1, where the 0.33.1 that the other suites run cannot be the reference.

use crate::support::{Server, dir_with};

#[test]
fn a_flag_of_the_connect_api_starts_the_server_and_is_logged_as_without_effect() {
    let dir = dir_with("{route: {receiver: r}, receivers: [{name: r}]}");
    let server = Server::start(dir.path(), &["--api.connect.unary-timeout=10s"]);

    let log = server.log();
    assert!(log.contains("--api.connect.unary-timeout is without effect"), "{log}");
    assert_eq!(log.matches("--api.connect.").count(), 1, "{log}");
}
