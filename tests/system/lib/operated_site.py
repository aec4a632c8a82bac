"""An operator's procedures on one machine that mqinit has secured, with an encrypted archive in a bucket over HTTPS."""

import re
import subprocess
from pathlib import Path

import shipped
from brokers import PROCESSES, WAIT_S, until
from certificates import Authority
from s3_mock import S3Mock
from shell_user import ShellUser

MACHINE = "prod/machines/127.0.0.1"
SET_UP = f"""mqinit cluster prod 127.0.0.1
umask 077; cd {MACHINE}; mkdir $BUCKET
printf '%s\\n' '[default]' aws_access_key_id={S3Mock.key_id} aws_secret_access_key={S3Mock.secret} >$BUCKET/s3.credentials
openssl rand -hex 32 >$BUCKET/archive.keys
echo "$CA" >$BUCKET/ca.pem
printf '%s\\n' archiveUrl=s3://bucket/prefix archiveEndpoint=$ENDPOINT archiveCaFile=$BUCKET/ca.pem archiveBackupIntervalMs=100 \\
    archiveCredentialsFile=$BUCKET/s3.credentials archiveKeyFile=$BUCKET/archive.keys >>RaftNode00.conf"""
VERIFY = ("mqadmin verifyBackup -i s3://bucket/prefix -e $ENDPOINT -C $BUCKET/ca.pem -f $BUCKET/s3.credentials "
          "-k $BUCKET/archive.keys")


class Site:
    """The servers are processes of the test, and all their files are in its folder."""

    def __init__(self, root):
        self.root, self.broker = root, None
        self.variables = {"ETC": f"{root}/etc", "DATA": f"{root}/data", "BUCKET": f"{root}/bucket",
                          "LEDGERMQ_PROFILE": f"{root}/prod/admin", "no_proxy": "*"}

    def shell(self, commands):
        return ["bash", "-eo", "pipefail", "-c", commands]

    def attempt(self, commands):
        return subprocess.run(self.shell(commands), cwd=self.root, env=ShellUser(self.root, **self.variables).env, text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              timeout=4 * WAIT_S, check=False)

    def type(self, commands):
        done = self.attempt(commands)
        assert done.returncode == 0, f"{commands}\n{done.stdout}"
        return done.stdout

    def await_success(self, commands):
        try:
            until(lambda: self.attempt(commands).returncode == 0, commands)
        except AssertionError as error:
            raise AssertionError(self.attempt(commands).stdout) from error

    def spawn(self, program, arguments):
        with Path(self.root, f"{program}.log").open("a") as log:
            PROCESSES.append(subprocess.Popen(self.shell(f"exec {program} {arguments}"), cwd=self.root, stdout=log, stderr=log,
                                              env=ShellUser(self.root, **self.variables).env))
        return PROCESSES[-1]

    def install(self):
        self.type(f"mkdir $DATA; cp -a {MACHINE} $ETC\n"
                  'sed -i "s|/etc/ledgermq|$ETC|; s|/var/lib/ledgermq|$DATA|" $ETC/*.conf $ETC/tls/*/*.{conf,properties}')
        self.spawn("mqnamesrv", "-c $ETC/tls/namesrv-127.0.0.1/closed.conf -D kvConfigPath=$DATA/namesrv.json")
        self.start_broker()

    def start_broker(self):
        self.broker = self.spawn("mqbroker", "-c $ETC/RaftNode00.conf")

    def stop_broker(self):
        self.broker.terminate()
        assert self.broker.wait(WAIT_S) == 0

    def await_archived(self):
        self.await_success("mqadmin brokerStatus -b 127.0.0.1:30911 | grep -E '^archiveBackupAgeMs *: 0$'")


def follow_procedures(site, send="mqadmin sendMessage -t Orders -p kept", read="mqadmin tail Orders --exit"):
    """A message survives the deletion of its topic and the loss of the disk. `send` sends "kept", and `read` prints it."""
    authority = Authority(site.root)
    with S3Mock(f"{site.root}/objects", authority.console().context(server=True)) as store:
        site.variables |= {"ENDPOINT": store.endpoint, "CA": Path(authority.cert).read_text()}
        site.type(SET_UP)
        site.install()
        site.type(f"mqadmin waitReady -b 127.0.0.1:30911\nmqadmin topic create Orders\n{send}")
        assert site.attempt("env -u LEDGERMQ_PROFILE mqadmin sendMessage -n 127.0.0.1:9876 -t Orders -p x").returncode != 0
        site.type("mqadmin backup -g RaftNode00 -o first-backup\nmqadmin verifyBackup -i first-backup")
        site.await_archived()

        site.type("mqadmin deleteTopic -c RaftCluster -t Orders")
        site.await_archived()
        [secured] = re.findall("`(--accessKeyFile .*?)`", shipped.page("operate/archive.md"))
        copied = site.type(f"mqrecover restore-topic -c $ETC/RaftNode00.conf --topic Orders --yes {secured}")
        assert "Messages copied: 1." in copied, copied
        site.await_archived()
        site.type(VERIFY)

        site.stop_broker()
        site.type("rm -r $DATA/RaftNode00\nmqrecover restore -c $ETC/RaftNode00.conf --from s3://bucket/prefix --yes")
        site.start_broker()
        site.type("mqadmin waitReady -b 127.0.0.1:30911")
        site.await_success("mqadmin topicRoute -t Orders")
        assert site.type(read).splitlines().count("kept") == 1
        site.stop_broker()
