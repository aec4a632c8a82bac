#!/usr/bin/env python3
"""notifyCommand for mail. MAIL_SERVER: smtp://host[:port] or smtps://host[:port]. MAIL_FROM, MAIL_TO: addresses, with commas.
MAIL_USER, MAIL_PASSWORD: if the server wants them; they are sent over TLS only."""

import os
import smtplib
import ssl
import sys
import urllib.parse
from email.message import EmailMessage
from email.utils import formatdate

import notice


def connect(server, needs_tls):
    if server.scheme == "smtps":
        return smtplib.SMTP_SSL(server.hostname, server.port or 465, timeout=notice.TIMEOUT_S, context=ssl.create_default_context())
    if server.scheme != "smtp":
        sys.exit(f"{sys.argv[0]}: MAIL_SERVER begins with neither smtp:// nor smtps://")
    link = smtplib.SMTP(server.hostname, server.port or 25, timeout=notice.TIMEOUT_S)
    if needs_tls:
        link.starttls(context=ssl.create_default_context())
    return link


text, user = notice.text(100_000), os.environ.get("MAIL_USER")
mail = EmailMessage()
mail["From"], mail["To"] = notice.setting("MAIL_FROM"), notice.setting("MAIL_TO")
mail["Subject"], mail["Date"] = text.splitlines()[0], formatdate(localtime=True)
mail.set_content(text, cte="base64")
try:
    with connect(urllib.parse.urlsplit(notice.setting("MAIL_SERVER")), needs_tls=bool(user)) as smtp:
        if user:
            smtp.login(user, notice.setting("MAIL_PASSWORD"))
        smtp.send_message(mail)
except OSError as error:
    sys.exit(f"{sys.argv[0]}: {error}")
