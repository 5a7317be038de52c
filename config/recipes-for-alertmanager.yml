# Receivers for four chats that work in Alertmanager too. See docs/chats.md.
#
# Each text begins with `*`, so that it is not read as YAML. It counts all alerts, lists the first 50 (for WeCom 10), and
# cuts a summary at 600 characters. If the labels exceed the chat's limit of size, it names only each alert's `instance`,
# or else its `pod`, and leaves out the alerts that still do not fit.
route:
  receiver: googlechat-webhook
  group_by: [alertname]
  routes:
    - {matchers: [send_to="dingtalk"], receiver: dingtalk-webhook}
    - {matchers: [send_to="feishu"], receiver: feishu-webhook}
    - {matchers: [send_to="wecom"], receiver: wecom-webhook}

receivers:
- name: googlechat-webhook
  webhook_configs:
  - url: https://chat.googleapis.com/v1/spaces/SPACE/messages?key=KEY&token=TOKEN
    payload:
      text: |-
        *[{{ toUpper .Status }}] {{ join " " .GroupLabels.Values }}* {{ len .Alerts.Firing }} firing, {{ len .Alerts.Resolved }} resolved{{ $text := "" }}{{ $short := "" }}
        {{- range $index, $_ := .Alerts }}{{ if lt $index 50 }}
          {{- $text = printf "%s\n- %s %s: %.600s" $text .Status (join " " (.Labels.Remove $.GroupLabels.Names).Values) .Annotations.summary }}
          {{- $longer := printf "%s\n- %s %s: %.600s" $short .Status (or .Labels.instance .Labels.pod) .Annotations.summary }}
          {{- if lt (len $longer) 28000 }}{{ $short = $longer }}{{ end }}
        {{- end }}{{ end }}{{ if lt (len $text) 28000 }}{{ $text }}{{ else }}{{ $short }}{{ end }}

- name: dingtalk-webhook
  webhook_configs:
  - url: https://oapi.dingtalk.com/robot/send?access_token=TOKEN
    payload:
      msgtype: markdown
      markdown:
        title: Alerts
        text: |-
          **[{{ toUpper .Status }}] {{ join " " .GroupLabels.Values }}** {{ len .Alerts.Firing }} firing, {{ len .Alerts.Resolved }} resolved{{ $text := "" }}{{ $short := "" }}
          {{- range $index, $_ := .Alerts }}{{ if lt $index 50 }}
            {{- $text = printf "%s\n- %s %s: %.600s" $text .Status (join " " (.Labels.Remove $.GroupLabels.Names).Values) .Annotations.summary }}
            {{- $longer := printf "%s\n- %s %s: %.600s" $short .Status (or .Labels.instance .Labels.pod) .Annotations.summary }}
            {{- if lt (len $longer) 17000 }}{{ $short = $longer }}{{ end }}
          {{- end }}{{ end }}{{ if lt (len $text) 17000 }}{{ $text }}{{ else }}{{ $short }}{{ end }}

- name: feishu-webhook
  webhook_configs:
  - url: https://open.feishu.cn/open-apis/bot/v2/hook/TOKEN
    payload:
      msg_type: interactive
      card:
        elements:
        - tag: markdown
          content: |-
            **[{{ toUpper .Status }}] {{ join " " .GroupLabels.Values }}** {{ len .Alerts.Firing }} firing, {{ len .Alerts.Resolved }} resolved{{ $text := "" }}{{ $short := "" }}
            {{- range $index, $_ := .Alerts }}{{ if lt $index 50 }}
              {{- $text = printf "%s\n%s %s: %.600s" $text .Status (join " " (.Labels.Remove $.GroupLabels.Names).Values) .Annotations.summary }}
              {{- $longer := printf "%s\n%s %s: %.600s" $short .Status (or .Labels.instance .Labels.pod) .Annotations.summary }}
              {{- if lt (len $longer) 17000 }}{{ $short = $longer }}{{ end }}
            {{- end }}{{ end }}{{ if lt (len $text) 17000 }}{{ $text }}{{ else }}{{ $short }}{{ end }}

- name: wecom-webhook
  webhook_configs:
  - url: https://qyapi.weixin.qq.com/cgi-bin/webhook/send?key=TOKEN
    payload:
      msgtype: markdown
      markdown:
        content: |-
          **[{{ toUpper .Status }}] {{ join " " .GroupLabels.Values }}** {{ len .Alerts.Firing }} firing, {{ len .Alerts.Resolved }} resolved{{ $text := "" }}{{ $short := "" }}
          {{- range $index, $_ := .Alerts }}{{ if lt $index 10 }}
            {{- $text = printf "%s\n%s %s: %.600s" $text .Status (join " " (.Labels.Remove $.GroupLabels.Names).Values) .Annotations.summary }}
            {{- $longer := printf "%s\n%s %s: %.600s" $short .Status (or .Labels.instance .Labels.pod) .Annotations.summary }}
            {{- if lt (len $longer) 3300 }}{{ $short = $longer }}{{ end }}
          {{- end }}{{ end }}{{ if lt (len $text) 3300 }}{{ $text }}{{ else }}{{ $short }}{{ end }}
