"""Adds TLS and authentication to the deployments, and the archive to LedgerMQ's.

All get the same protocol, cipher suite and kind of certificate, and their clients verify the servers."""

import json
import re
import secrets
import ssl
import subprocess
from abc import abstractmethod

from deployments import HOST, TOPIC, Deployment, Kafka, LedgerMQ, Nats, RocketMQ, write, write_properties
from launcher import Server
from plan import BIN, DATA, MIB, TOP, Row
from refusals import expect_refusal
from s3_mock import S3Mock

PROTOCOL, CIPHER = "TLSv1.3", "TLS_AES_128_GCM_SHA256"
USER, PASSWORD = "bench", secrets.token_hex(16)
KEYS = DATA / "keys"
REPLICA_KEYS = [KEYS / f"RaftNode00-n{n}" for n in range(3)]
NAMESRV_KEYS, CLIENT_KEYS = KEYS / f"namesrv-{HOST}", KEYS / f"client-{USER}"
AUTHORITY, USER_KEY, ADMIN_KEY, ARCHIVE_KEY = (KEYS / name for name in ("ca.pem", "user.key", "admin.key", "archive.key"))
MQPERF_FLAGS = ("--tlsConfigFile", CLIENT_KEYS / "tls.properties"), ("--accessKeyFile", USER_KEY)
PEER_FLAGS = ("-C", AUTHORITY), ("-u", USER, "-p", PASSWORD)  # These are for kafkaload and natsload.
# RocketMQ's Java client takes these for the whole JVM, and uses them where TLS is on.
JAVA_TLS_OPTIONS = ("-Dtls.test.mode.enable=false", f"-Dtls.config.file={CLIENT_KEYS}/tls.properties")


def make_keys() -> None:
    subprocess.run([TOP / "deploy/tls.sh", KEYS, "--namesrv", HOST, "--client", USER, "--group", "RaftNode00",
                    ";".join(f"n{n}-{HOST}" for n in range(3))], check=True, stdout=subprocess.DEVNULL)
    for path in KEYS.glob("*/tls.properties"):
        write(path, f"{path.read_text()}tls.protocols={PROTOCOL}\ntls.ciphers={CIPHER}\n")
    write_properties(USER_KEY, {"accessKey": USER, "secretKey": PASSWORD}).chmod(0o600)
    write(ARCHIVE_KEY, secrets.token_hex(32) + "\n").chmod(0o600)


class Secured(Deployment):
    # These are patterns for what the generator prints when it lacks TLS, or credentials.
    plaintext_refusal: str
    anonymous_refusal: str
    java_credentials = {"authority": AUTHORITY, "user": USER, "password": PASSWORD}  # noqa: RUF012 (nobody changes it)

    @abstractmethod
    def stranger(self) -> list[object]:
        """Returns a generator that calls the brokers, with neither TLS nor credentials."""

    def check_access(self) -> None:
        """Call it after a send has succeeded, so that a closed connection means a refusal."""
        command = [*self.stranger(), "-m", 1]
        expect_refusal("a plaintext client", [*command, *self.credential_flags], self.plaintext_refusal)
        expect_refusal("a client without credentials", [*command, *self.tls_flags], self.anonymous_refusal)


class SecuredLedgerMQ(Secured, LedgerMQ):
    tls_flags, credential_flags = MQPERF_FLAGS
    admin_flags = (*tls_flags, "--accessKeyFile", ADMIN_KEY)
    plaintext_refusal, anonymous_refusal = "takes TLS only", "the request is not signed"
    brokers = tuple(f"{HOST}:{30911 + 10 * n}" for n in range(3))

    def more_settings(self) -> str:
        return "dLegerTls=enforcing\n"

    def start(self) -> None:
        write(self.dir / "namesrv.more", (NAMESRV_KEYS / "closed.conf").read_text())
        for n, keys in enumerate(REPLICA_KEYS):
            write(self.dir / f"g0-n{n}.more", (keys / "closed.conf").read_text() + self.more_settings())
        super().start()
        self.admin("createUser", "-c", self.cluster_name, "-u", USER, "--passwordFile", str(USER_KEY)).check_returncode()
        self.admin("createAcl", "-c", self.cluster_name, "-s", f"User:{USER}", "-r", f"Topic:{TOPIC}*,Group:{TOPIC}*",
                   "-a", "Pub,Sub,Create,Get", "-d", "Allow").check_returncode()

    def stranger(self) -> list[object]:
        return [BIN / "mqperf", "produce", "--brokers", ",".join(self.brokers), "-t", TOPIC, "--json", "--timeout", 1000]


class ArchivingLedgerMQ(SecuredLedgerMQ):
    """The bucket is a mock of S3 in this process, so its processor time is not the brokers'.

    Its objects are in memory, because a real one has disks of its own. The mount ends with our namespace."""

    STORE = DATA / "archive"
    SETTLED_BYTES = 40 * MIB  # Up to archiveObjectBytes of the log wait for more to come.
    bucket: S3Mock | None = None

    def more_settings(self) -> str:
        settings = {"archiveUrl": f"s3://{S3Mock.bucket}/bench", "archiveCaFile": AUTHORITY, "archiveKeyFile": ARCHIVE_KEY}
        return super().more_settings() + "".join(f"{key}={value}\n" for key, value in settings.items())

    def start(self) -> None:
        self.STORE.mkdir(exist_ok=True)
        subprocess.run(["mount", "-t", "tmpfs", "archive", self.STORE], check=True)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(NAMESRV_KEYS / "cert.pem", NAMESRV_KEYS / "key.pem")
        self.bucket = S3Mock(self.STORE, tls)
        self.cluster.env |= self.bucket.env()
        super().start()

    def unarchived_bytes(self) -> int:
        status = self.admin("brokerStatus", "-c", self.cluster_name)
        if not (counts := re.findall(r"archiveWaitingBytes\W+(\d+)", status.stdout)):
            raise RuntimeError(f"no broker reports an archive: {status.stderr.strip()}")
        return max(map(int, counts))

    def work_left(self) -> Row:
        return {"unarchived_bytes": self.unarchived_bytes()}

    def is_settled(self) -> bool:
        return self.unarchived_bytes() < self.SETTLED_BYTES

    def remove(self) -> None:
        super().remove()
        if self.bucket:
            self.bucket.close()
            self.bucket = None
        if self.STORE.is_mount():
            subprocess.run(["umount", "--lazy", self.STORE], check=True)


class SecuredRocketMQ(Secured, RocketMQ):
    """DLedger takes the process's TLS settings. The link between a master and its slave has no TLS.

    Its BoringSSL takes the caller's first suite. mqperf offers only ours, which BoringSSL itself prefers too."""

    tls_flags, credential_flags = MQPERF_FLAGS
    admin_flags = (*tls_flags, *credential_flags)
    plaintext_refusal, anonymous_refusal = "connection closed", "username cannot be null"

    def options(self, label: str) -> list[str]:
        keys = NAMESRV_KEYS if label == "namesrv" else KEYS / f"RaftNode00-{label}"
        return [*super().options(label), "-Dtls.enable=true", "-Dtls.server.mode=enforcing",
                f"-Dtls.config.file={keys}/tls.properties"]

    def launch(self, label: str, heap: str, role: str, settings: dict[str, object]) -> Server:
        return super().launch(label, heap, role, settings | self.access_control() if role == "broker" else settings)

    @staticmethod
    def access_control() -> dict[str, object]:
        """The stateful strategies remember their verdict on a connection, and so spare most requests the check."""
        settings: dict[str, object] = {
            "initAuthenticationUser": json.dumps({"username": USER, "password": PASSWORD}),
            "innerClientAuthenticationCredentials": json.dumps({"accessKey": USER, "secretKey": PASSWORD})}
        for part in ("authentication", "authorization"):
            package = f"org.apache.rocketmq.auth.{part}"
            settings |= {f"{part}Enabled": "true", f"{part}Strategy": f"{package}.strategy.Stateful{part.title()}Strategy",
                         f"{part}MetadataProvider": f"{package}.provider.Local{part.title()}MetadataProvider"}
        return settings

    def stranger(self) -> list[object]:
        return [BIN / "mqperf", "produce", "--brokers", f"{HOST}:{self.broker_port(0)}", "-t", TOPIC, "--json", "--timeout", 1000]


class SecuredKafka(Secured, Kafka):
    """Clients log in with SASL/PLAIN. Brokers and controllers know each other by their certificates."""

    tls_flags, credential_flags = PEER_FLAGS
    plaintext_refusal = anonymous_refusal = "Disconnected|Invalid response size"  # The second is a TLS alert.

    def settings(self, n: int) -> dict[str, object]:
        keys = write(self.dir / f"n{n}.pem", "".join((REPLICA_KEYS[n] / name).read_text() for name in ("key.pem", "cert.pem")))
        listeners = f"SASL_SSL://{HOST}:{self.port + n},SSL://{HOST}:{self.port + 50 + n}"
        return super().settings(n) | {
            "listeners": f"{listeners},CONTROLLER://{HOST}:{self.port + 100 + n}", "advertised.listeners": listeners,
            "listener.security.protocol.map": "SASL_SSL:SASL_SSL,SSL:SSL,CONTROLLER:SSL", "inter.broker.listener.name": "SSL",
            "ssl.enabled.protocols": PROTOCOL, "ssl.cipher.suites": CIPHER,
            "listener.name.ssl.ssl.client.auth": "required", "listener.name.controller.ssl.client.auth": "required",
            "ssl.keystore.type": "PEM", "ssl.keystore.location": keys,
            "ssl.truststore.type": "PEM", "ssl.truststore.location": AUTHORITY,
            "sasl.enabled.mechanisms": "PLAIN", "listener.name.sasl_ssl.plain.sasl.jaas.config":
                f'org.apache.kafka.common.security.plain.PlainLoginModule required user_{USER}="{PASSWORD}";',
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": ";".join([f"User:{USER}", *(f"User:CN=LedgerMQ {path.name}" for path in REPLICA_KEYS)])}

    def stranger(self) -> list[object]:
        return [BIN / "kafkaload", "-a", self.addresses]


class SecuredNats(Secured, Nats):
    """Routes verify each other's certificates. Go has no setting for the suite, but prefers ours given AES instructions."""

    tls_flags, credential_flags = PEER_FLAGS
    plaintext_refusal, anonymous_refusal = "TLS Required|closed the connection|reset by peer", "Authorization Violation"

    def settings(self, n: int) -> Row:
        tls = {"cert_file": f"{REPLICA_KEYS[n]}/cert.pem", "key_file": f"{REPLICA_KEYS[n]}/key.pem", "ca_file": str(AUTHORITY),
               "min_version": PROTOCOL.removeprefix("TLSv")}
        settings = super().settings(n)
        settings["cluster"]["tls"] = tls
        return settings | {"tls": tls, "authorization": {"user": USER, "password": PASSWORD}}

    def stranger(self) -> list[object]:
        return [BIN / "natsload", "-a", self.PORT]
