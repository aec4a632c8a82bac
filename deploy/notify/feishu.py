#!/usr/bin/env python3
"""notifyCommand for a Feishu or Lark bot. FEISHU_URL: its webhook. FEISHU_SECRET: if it wants a signature."""

import os
import time

import notice

url = notice.setting("FEISHU_URL")
body = {"msg_type": "text", "content": {"text": notice.text(4000).replace("<", "‹")}}  # <at> in a client's name would call everybody
secret = os.environ.get("FEISHU_SECRET")
if secret:
    now_s = str(int(time.time()))
    body.update(timestamp=now_s, sign=notice.signature(f"{now_s}\n{secret}", ""))
notice.post(url, body, "code")
