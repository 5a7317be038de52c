use base64::{Engine, prelude::BASE64_STANDARD};
use serde_json::json;

use crate::{
    conduct::{Conduct, OTHER_SECRET, SECRET, STANDARD, is_unsendable, shows_no_secret},
    fixture::{build, firing, resolved, update},
    vendor::{Answer, Seen, Vendor},
};

fn config(address: &str) -> String {
    format!(
        "webhook_configs: [{{url: 'http://{address}/{SECRET}', \
         http_config: {{basic_auth: {{username: u, password: {OTHER_SECRET}}}}}}}]"
    )
}

#[tokio::test(start_paused = true)]
async fn each_notification_is_the_generic_message() {
    let vendor = Vendor::start(|_| Answer::status(200)).await;
    let notifier = build(&config(&vendor.address.to_string()));
    for (notification, status, reason) in [
        (firing(), "firing", "first notification"),
        (update(), "firing", "new alerts added"),
        (resolved(), "resolved", "all alerts resolved"),
    ] {
        notifier.notify(&notification).await.unwrap();
        let body = vendor.last().json();
        assert_eq!((&body["status"], &body["notification_reason"]), (&json!(status), &json!(reason)));
    }
    assert_eq!(vendor.last().line(), format!("POST /{SECRET}"));
}

#[tokio::test]
async fn a_url_whose_template_fails_gives_the_reason_and_no_secret() {
    let vendor = Vendor::start(|_| Answer::status(200)).await;
    let file = tempfile::NamedTempFile::new().unwrap();
    let notifier = build(&format!("webhook_configs: [{{url_file: '{}'}}]", file.path().display()));

    for (path, reason) in [
        ("TOKEN?pod={{ .Labels.pod }}", "can't evaluate field Labels"),
        ("TOKEN/{{ index .Alerts 7 }}", "error calling index: out of range"),
        (r#"{{ (print "TOKEN").Nope }}"#, "can't evaluate field Nope"),
        (r#"{{ len "TOKEN" 1 }}"#, "wrong number of args for len"),
        (r#"{{ match "(TOKEN" "a" }}"#, "error calling match"),
        (r#"{{ range "TOKEN" }}{{ end }}"#, "range can't iterate"),
        (r#"{{ template "TOKEN" }}"#, "not defined"),
        (r#"{{ "TOKEN }}"#, "unterminated quoted string"),
        ("{{ nope }}TOKEN", "function <secret> not defined"),
    ] {
        std::fs::write(file.path(), format!("http://{}/{}", vendor.address, path.replace("TOKEN", SECRET))).unwrap();
        let error = is_unsendable(&*notifier, &firing(), "failed to template webhook URL: template: :1").await;
        assert!(error.message.ends_with(reason), "{path}: {error}");
        shows_no_secret(&error.message);
    }
}

#[tokio::test(start_paused = true)]
async fn vendor_failures_are_handled() {
    Conduct { config, ..STANDARD }.check().await;
}

#[tokio::test(start_paused = true)]
async fn what_http_config_reads_from_files_is_not_shown() {
    let directory = tempfile::tempdir().unwrap();
    let file = |name: &str, secret: &str| {
        let path = directory.path().join(name);
        std::fs::write(&path, secret).unwrap();
        path.display().to_string()
    };
    let echo = |seen: &Seen| {
        let headers: Vec<&str> = seen.headers.values().filter_map(|value| value.to_str().ok()).collect();
        Answer::status(400).body(headers.join(" "))
    };
    let vendor = Vendor::start(echo).await;
    let (token, key) = (file("token", SECRET), file("key", OTHER_SECRET));
    for http in [
        format!("authorization: {{credentials_file: '{token}'}}, http_headers: {{X-Key: {{files: ['{key}']}}}}"),
        format!("basic_auth: {{username: u, password_file: '{token}'}}"),
        format!("http_headers: {{X-Key: {{secrets: [{SECRET}, {OTHER_SECRET}]}}}}"),
    ] {
        let url = format!("url: 'http://{}/'", vendor.address);
        let error = build(&format!("webhook_configs: [{{{url}, http_config: {{{http}}}}}]")).notify(&firing()).await;
        let message = error.unwrap_err().message;
        shows_no_secret(&message);
        assert!(
            message.contains("<redacted>") && !message.contains(&BASE64_STANDARD.encode(format!("u:{SECRET}"))),
            "{message}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_quoted_text_of_a_payload_stays_a_text_and_a_blank_one_is_null() {
    let vendor = Vendor::start(|_| Answer::status(200)).await;
    let payload = r#"{id: '"{{ len .Alerts }}"', count: '{{ len .Alerts }}', team: '{{ .CommonLabels.team }}',
        text: '{{ .CommonLabels.team | toJson }}'}"#;
    let notifier = build(&format!("webhook_configs: [{{url: 'http://{}/', payload: {payload}}}]", vendor.address));
    notifier.notify(&firing()).await.unwrap();
    assert_eq!(vendor.last().json(), serde_json::json!({"id": "1", "count": 1, "team": null, "text": ""}));
}
