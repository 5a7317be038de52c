"""Configurations with one chat receiver, and short times."""


def one_receiver(integration: str, settings: str, route: str = "group_interval: 1s") -> str:
    return f"""
route: {{receiver: r, group_by: [alertname], group_wait: 200ms, {route}}}
receivers: [{{name: r, {integration}_configs: [{{{settings}}}]}}]
"""
