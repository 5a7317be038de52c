//! Template files of the user's, with a real server and a real integration.

use serde_json::json;

use crate::support::{Server, dir_with, hook::Hook};

#[test]
fn markup_takes_effect_only_in_the_field_that_calls_a_redefined_template() {
    let markup = "@here [steps](https://wiki.example.org)";
    let hook = Hook::start();
    let dir = dir_with(&format!(
        "templates: ['*.tmpl']
route: {{receiver: chat, group_wait: 0s}}
receivers: [{{name: chat, mattermost_configs: [{{webhook_url: '{}'}}]}}]",
        hook.url()
    ));
    let list = r#"{{ define "__text_alert_list_markdown" }}{{ range . }}{{ .Labels.action }}{{ end }}{{ end }}"#;
    std::fs::write(dir.path().join("own.tmpl"), list).unwrap();

    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&json!([{"labels": {"alertname": "QueueFull", "action": markup}}]));

    let message = hook.wait("a message", |all| all.first().cloned());
    let field = |name: &str| message.json["attachments"][0][name].as_str().unwrap();
    assert!(field("text").contains(markup), "{message:?}");
    assert!(field("title").contains("@\u{200b}here [steps]\u{200b}("), "{message:?}");
}
