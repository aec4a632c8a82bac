# The programs of LedgerMQ with the libraries that they load, BusyBox as shell, time zones and CA certificates: nothing else is in the image.
#
#   docker build -t ledgermq -f deploy/compose/Dockerfile .     in the top directory of this tree
#
# BASE is the Debian on which it is built. `--target ledgermq-orders` adds the example programs of orders.yaml and demo.sh.
ARG BASE=debian:12-slim

FROM ${BASE} AS build
WORKDIR /build
COPY deploy/install-deps.sh deploy/
RUN deploy/install-deps.sh build image
COPY . .
# The commit that --version shows: --build-arg COMMIT=$(git rev-parse --short=12 HEAD)
ARG COMMIT
# The linker drops the functions and tables that a program does not use.
RUN bin=build/release/bin; \
    make -j"$(nproc)" CFLAGS='-O2 -ffunction-sections -fdata-sections' LDFLAGS=-Wl,--gc-sections \
        $bin/mqnamesrv $bin/mqbroker $bin/mqconsole $bin/mqspool $bin/mqadmin $bin/mqperf $bin/logdump \
        $bin/mqrecover $bin/order_payment $bin/till
# Stripped programs, and each library in the directory where the loader looks for it.
RUN set -e; \
    collect() { \
        root=$1; shift; \
        install -s -D -t "$root/usr/bin" "$@"; \
        ldd "$@" | grep -o '/lib[^ ]*' | sort -u | xargs cp -L --parents -t "$root"; \
    }; \
    cd build/release/bin; \
    collect /image mqnamesrv mqbroker mqconsole mqspool mqadmin mqperf logdump mqrecover; \
    collect /orders order_payment till; \
    install -D "$(command -v busybox)" /image/bin/busybox; \
    ln -s busybox /image/bin/sh; \
    mkdir -p /image/etc /image/tmp /image/var/lib/ledgermq; \
    mkdir -p /image/usr/share /image/usr/lib/ssl; \
    cp -a /usr/share/zoneinfo /image/usr/share/; \
    rm -rf /image/usr/share/zoneinfo/right /image/usr/share/zoneinfo/posix; \
    install -D -m 644 -t /image/etc/ssl/certs /etc/ssl/certs/ca-certificates.crt; \
    ln -s /etc/ssl/certs/ca-certificates.crt /image/usr/lib/ssl/cert.pem; \
    chmod 1777 /image/tmp; \
    echo 'ledgermq:x:999:999:LedgerMQ:/var/lib/ledgermq:/bin/sh' >/image/etc/passwd; \
    echo 'ledgermq:x:999:' >/image/etc/group

FROM scratch AS ledgermq
COPY --from=build /image/ /
RUN /bin/busybox --install -s /bin && chown ledgermq:ledgermq /var/lib/ledgermq
USER ledgermq
WORKDIR /var/lib/ledgermq
VOLUME /var/lib/ledgermq
# A nameserver has the port when it is started with httpPort=5557.
HEALTHCHECK --interval=2s --timeout=2s --start-period=30s CMD wget -q -O /dev/null http://127.0.0.1:5557/readyz
CMD ["mqbroker"]

FROM ledgermq AS ledgermq-orders
COPY --from=build /orders/ /

# The load balancer that keeps a group's address: Debian's HAProxy.
FROM ${BASE} AS ledgermq-balancer
COPY deploy/install-deps.sh /tmp/
RUN /tmp/install-deps.sh balancer && rm -rf /var/lib/apt/lists/*
COPY deploy/compose/haproxy.cfg /etc/haproxy/haproxy.cfg
USER haproxy
HEALTHCHECK --interval=2s --timeout=2s CMD ["bash", "-c", ": </dev/tcp/127.0.0.1/10911"]
CMD ["haproxy", "-W", "-db", "-f", "/etc/haproxy/haproxy.cfg"]

# What is built when no target is named.
FROM ledgermq
