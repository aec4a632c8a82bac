#!/usr/bin/env python3
"""notifyCommand for a WeCom group robot. WECOM_URL: its webhook, with key."""

import notice

notice.post(notice.setting("WECOM_URL"), {"msgtype": "text", "text": {"content": notice.text(2048)}}, "errcode")
