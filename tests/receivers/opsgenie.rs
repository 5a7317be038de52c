use carillon::integrations::Progress;
use serde_json::json;

use crate::{
    conduct::{Conduct, SECRET, STANDARD, own_secret_wins},
    fixture::{build, firing, resolved, update, with_long},
    vendor::{Answer, Vendor},
};

fn config_with(address: &str, more: &str) -> String {
    format!("opsgenie_configs: [{{api_url: 'http://{address}', api_key: {SECRET}{more}}}]")
}

fn config(address: &str) -> String {
    config_with(address, "")
}

async fn vendor() -> Vendor {
    Vendor::start(|_| Answer::status(202)).await
}

#[tokio::test(start_paused = true)]
async fn an_alert_is_created_repeated_and_closed_under_one_alias() {
    let vendor = vendor().await;
    let notifier = build(&config(&vendor.address.to_string()));
    for notification in [firing(), update(), resolved()] {
        notifier.notify(&notification).await.unwrap();
    }
    let [created, repeated, closed] = <[_; 3]>::try_from(vendor.seen()).unwrap();
    let alias = created.json()["alias"].as_str().unwrap().to_owned();
    assert_eq!((alias.len(), &repeated.json()["alias"]), (64, &json!(alias)));
    assert_eq!(
        (created.line().as_str(), created.header("authorization")),
        ("POST /v2/alerts", format!("GenieKey {SECRET}").as_str())
    );
    assert_eq!(closed.line(), format!("POST /v2/alerts/{alias}/close?identifierType=alias"));
    assert_eq!(closed.body, "{\"source\":\"http://am/#/alerts?receiver=team\"}\n");
}

#[tokio::test(start_paused = true)]
async fn all_configured_fields_of_an_alert_are_sent_in_a_fixed_order() {
    let vendor = vendor().await;
    let more = ", message: M, description: D, source: S, details: {job: '{{ .Status }}', x: y}, tags: ' a, b,,c ', \
        note: N, priority: P1, entity: E, actions: 'go', responders: [{name: 'x,y', type: teams}, \
        {username: u, type: USER}, {id: '{{ .CommonLabels.nope }}', type: '{{ .CommonLabels.nope }}'}]";
    build(&config_with(&vendor.address.to_string(), more)).notify(&firing()).await.unwrap();
    let body = vendor.last().body;
    let (_, after_alias) = body.split_once("\"message\"").unwrap();
    assert_eq!(
        after_alias,
        ":\"M\",\"description\":\"D\",\"details\":{\"alertname\":\"High\",\"instance\":\"a\",\"job\":\"firing\",\"x\":\"y\"},\
         \"source\":\"S\",\"responders\":[{\"name\":\"x\",\"type\":\"team\"},{\"name\":\"y\",\"type\":\"team\"},\
         {\"username\":\"u\",\"type\":\"USER\"}],\"tags\":[\"a\",\" b\",\"c\"],\"note\":\"N\",\"priority\":\"P1\",\
         \"entity\":\"E\",\"actions\":[\"go\"]}\n"
    );
}

#[tokio::test(start_paused = true)]
async fn an_update_rewrites_message_and_description_until_a_call_fails() {
    let vendor = vendor().await;
    let notifier =
        build(&config_with(&vendor.address.to_string(), ", update_alerts: true, message: M, description: D"));
    notifier.notify(&firing()).await.unwrap();
    let seen = vendor.seen();
    let paths: Vec<&str> = seen.iter().map(|seen| seen.uri.rsplit('/').next().unwrap()).collect();
    assert_eq!(paths, ["alerts", "message?identifierType=alias", "description?identifierType=alias"]);
    assert_eq!((seen[1].method.as_str(), seen[1].body.as_str()), ("PUT", "{\"message\":\"M\"}\n"));
    assert_eq!(seen[2].body, "{\"description\":\"D\"}\n");

    vendor.forget();
    vendor.answer_with(|seen| Answer::status(if seen.method == "PUT" { 503 } else { 202 }));
    let error = notifier.notify(&update()).await.unwrap_err();
    assert_eq!((error.retry, vendor.seen().len()), (true, 2));

    // Without an answer to the second call it is not as if nothing had been sent.
    vendor.answer_with(|seen| if seen.method == "PUT" { Answer::none() } else { Answer::status(202) });
    assert_eq!(notifier.notify(&update()).await.unwrap_err().progress, Progress::Ambiguous);
}

#[tokio::test(start_paused = true)]
async fn a_refused_update_only_degrades_the_delivery() {
    for (status, notification) in [(404, firing()), (501, firing()), (403, update()), (422, update())] {
        let vendor = Vendor::start(move |seen| match seen.uri.contains("/message") {
            true => Answer::status(status).body(SECRET),
            false => Answer::status(202),
        })
        .await;
        build(&config_with(&vendor.address.to_string(), ", update_alerts: true")).notify(&notification).await.unwrap();

        let degradation = format!("opsgenie did not take an update: unexpected status code {status}: <redacted>");
        assert_eq!(notification.degradations.text(), Some(degradation));
        assert_eq!(vendor.seen().len(), 3);
        assert!(vendor.last().uri.contains("/description"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_creation_or_closing_fails_the_delivery() {
    let vendor = Vendor::start(|_| Answer::status(404)).await;
    let notifier = build(&config_with(&vendor.address.to_string(), ", update_alerts: true"));
    for notification in [firing(), resolved()] {
        assert_eq!(notifier.notify(&notification).await.unwrap_err().progress, Progress::Refused);
    }
    assert_eq!(vendor.seen().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn the_message_is_cut_and_a_note_whose_template_fails_is_left_out() {
    let vendor = vendor().await;
    let long = ", message: '{{ .CommonAnnotations.long }}'";
    build(&config_with(&vendor.address.to_string(), long)).notify(&with_long(&"m".repeat(200))).await.unwrap();
    assert_eq!(vendor.last().json()["message"], json!("m".repeat(129) + "…"));
    let broken = config_with(&vendor.address.to_string(), ", note: '{{ fail }}'");
    let notification = firing();
    build(&broken).notify(&notification).await.unwrap();
    assert_eq!(vendor.last().json()["note"], json!(null));
    assert!(notification.degradations.text().unwrap().starts_with("the template of opsgenie note fails: "));
}

#[tokio::test(start_paused = true)]
async fn vendor_failures_are_handled() {
    Conduct { config, retried: &[429], ..STANDARD }.check().await;
}

#[tokio::test(start_paused = true)]
async fn an_own_secret_excludes_the_global_one() {
    own_secret_wins("opsgenie", "api_key", "", STANDARD.success).await;
}
