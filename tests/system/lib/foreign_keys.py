"""libledgermq and mqadmin against RocketMQ 5 with access control, for with-rocketmq.sh. KEY_FILE has its first user's key."""

import os
import subprocess

import python_client
from brokers import WAIT_S, until

ledgermq = python_client.load()
KEY = {"accessKeyFile": os.environ["KEY_FILE"]}


def status_of_send(**key):
    with ledgermq.Client(sendMsgTimeout=WAIT_S * 1000, **key) as client:
        try:
            client.send("Closed", "signed")
        except ledgermq.Error as error:
            print(error)
            return error.status
    return ledgermq.Status.OK


until(lambda: status_of_send(**KEY) == ledgermq.Status.OK, "a signed message is stored")
for wrong in ({}, {"accessKey": "admin", "secretKey": "a guess"}, {"accessKey": "nobody", "secretKey": "a guess"}):
    assert status_of_send(**wrong) == ledgermq.Status.DENIED, wrong
with ledgermq.Client(consumeFromWhere="CONSUME_FROM_FIRST_OFFSET", pollNameServerInterval=500, **KEY) as reader:
    assert [m.body for m in reader.consume("Closed", group="closed", limit=1, idle=2 * WAIT_S, orderly=True)] == [b"signed"]


# RocketMQ takes names that our brokers refuse, and such a user must stay revocable.
def admin(*words):
    target = ["-b", "127.0.0.1:" + os.environ["BROKER_PORT"], "--accessKeyFile", os.environ["KEY_FILE"]]
    return subprocess.check_output([os.environ["BIN"] + "/mqadmin", *words, *target], text=True)


for name in ("张三", "order service"):
    admin("createUser", "-u", name, "-p", "a-long-password")
    admin("updateUser", "-u", name, "-s", "disable")
    assert "disable" in admin("getUser", "-u", name)
print("PASS keys")
