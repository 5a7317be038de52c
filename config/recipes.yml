# Receivers to copy, for services without an integration. See docs/chats.md.
# Each `payload` is one template that ends in toJson, and works only in Carillon.
route:
  receiver: ntfy
  group_by: [alertname]
  routes:
    - {matchers: [send_to="zulip"], receiver: zulip}
    - {matchers: [send_to="gotify"], receiver: gotify}
    - {matchers: [send_to="signal"], receiver: signal}
    - {matchers: [send_to="slack-blocks"], receiver: slack-blocks}

receivers:
# ntfy's own template for Alertmanager fails on more than about ten alerts, so this one cuts the text to the 4,096 bytes
# that ntfy takes. It lists new alerts first, then resolved ones. If their labels do not fit, it names only each alert's
# `instance`, or else its `pod`.
- name: ntfy
  webhook_configs:
  - url: https://ntfy.example.org/
    payload: |-
      {{ $title := printf "[%s] %d firing, %d resolved: %s" (toUpper .Status) (len .Alerts.Firing) (len .Alerts.Resolved) (join " " .GroupLabels.Values) }}
      {{- $text := "" }}{{ $short := "" }}{{ $listed := "" }}
      {{- range list .Alerts.New .Alerts.Resolved .Alerts.Firing }}{{ range . }}
        {{- if gt (len $short) 4000 }}{{ break }}{{ end }}
        {{- if contains .Fingerprint $listed }}{{ continue }}{{ end }}
        {{- $listed = print $listed .Fingerprint }}
        {{- $text = printf "%s%s %s: %s\n" $text .Status (join " " .Labels.Values) .Annotations.summary }}
        {{- $short = printf "%s%s %s: %s\n" $short .Status (or .Labels.instance .Labels.pod) .Annotations.summary }}
      {{- end }}{{ end }}
      {{- if gt (len $text) 4000 }}{{ $text = $short }}{{ end }}
      {{- dict "topic" "TOPIC" "title" (trunc 200 $title) "message" (trunc 4000 $text) | toJson }}

# Zulip reads the ordinary webhook.
- name: zulip
  webhook_configs:
  - url: https://zulip.example.org/api/v1/external/alertmanager?api_key=KEY&stream=alerts&name=alertname&desc=summary

- name: gotify
  webhook_configs:
  - url: https://gotify.example.org/message?token=TOKEN
    payload: |-
      {{ $title := printf "[%s] %s" (toUpper .Status) (join " " .GroupLabels.Values) }}{{ $text := "" }}
      {{- range .Alerts }}{{ $text = printf "%s%s %s: %s\n" $text .Status (join " " (.Labels.Remove $.GroupLabels.Names).Values) .Annotations.summary }}{{ end }}
      {{- dict "title" $title "message" $text "priority" 8 | toJson }}

# For signal-cli-rest-api.
- name: signal
  webhook_configs:
  - url: https://signal.example.org/v2/send
    payload: |-
      {{ $text := printf "[%s] %s\n" (toUpper .Status) (join " " .GroupLabels.Values) }}
      {{- range .Alerts }}{{ $text = printf "%s%s %s: %s\n" $text .Status (join " " (.Labels.Remove $.GroupLabels.Names).Values) .Annotations.summary }}{{ end }}
      {{- dict "number" "+49123" "recipients" (stringSlice "+49456") "message" $text | toJson }}

# Slack's Block Kit: a header, up to ten alerts with the firing ones first, and a link with the totals. When you change it:
# * Keep labels and annotations in `plain_text`, or escape them as in $preview. Otherwise an alert can mention <!channel>.
# * Keep within Slack's limits. It refuses an empty text, more than 50 blocks, and more than 150 characters in a header
#   or 3,000 in a section. Its users also report a limit of about 13,000 for all blocks together.
- name: slack-blocks
  webhook_configs:
  - url: https://hooks.slack.com/services/TEAM/BOT/TOKEN
    payload: |-
      {{ $title := printf "[%s] %s" (toUpper .Status) (join " " .GroupLabels.Values) | trunc 150 }}
      {{- $blocks := list (dict "type" "header" "text" (dict "type" "plain_text" "text" $title "emoji" false)) }}

      {{- $shown := 0 }}
      {{- range list .Alerts.Firing .Alerts.Resolved }}{{ range . }}
        {{- if eq $shown 10 }}{{ break }}{{ end }}
        {{- $labels := join " " .Labels.Values }}
        {{- if gt (len $labels) 600 }}{{ $labels = printf "%s %s" .Labels.instance $labels | trunc 600 }}{{ end }}
        {{- $line := printf "%s %s: %s" .Status $labels (trunc 300 .Annotations.summary) }}
        {{- $blocks = append $blocks (dict "type" "section" "text" (dict "type" "plain_text" "text" $line "emoji" false)) }}
        {{- $shown = add $shown 1 }}
      {{- end }}{{ end }}

      {{- $url := printf "%s/#/alerts?receiver=%s" .ExternalURL (urlquery .Receiver) }}
      {{- $total := printf "<%s|%d firing, %d resolved>" $url (len .Alerts.Firing) (len .Alerts.Resolved) }}
      {{- with sub (len .Alerts) $shown }}{{ $total = printf "%s, %d not shown" $total . }}{{ end }}
      {{- $blocks = append $blocks (dict "type" "section" "text" (dict "type" "mrkdwn" "text" $total)) }}

      {{- $preview := $title | replace "&" "&amp;" | replace "<" "&lt;" | replace ">" "&gt;" }}
      {{- dict "text" $preview "mrkdwn" false "blocks" $blocks | toJson }}
