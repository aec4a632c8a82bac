#!/usr/bin/env python3
"""notifyCommand for a DingTalk robot. DINGTALK_URL: its webhook, with access_token. DINGTALK_SECRET: if it wants a signature."""

import os
import time
import urllib.parse

import notice

url = notice.setting("DINGTALK_URL")
secret = os.environ.get("DINGTALK_SECRET")
if secret:
    now_ms = int(time.time() * 1000)
    url += "&" + urllib.parse.urlencode({"timestamp": now_ms, "sign": notice.signature(secret, f"{now_ms}\n{secret}")})
notice.post(url, {"msgtype": "text", "text": {"content": notice.text(4000)}}, "errcode")
