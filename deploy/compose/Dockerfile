# The programs of LedgerMQ with the libraries that they load, BusyBox as shell, time zones and CA certificates: nothing else is in the image.
#
#   docker build -t ledgermq -f deploy/compose/Dockerfile .     in the top directory of this tree
#
# BASE is the Debian on which it is built, with its GCC 16 or else with clang 22.
# `--target ledgermq-orders` adds the example programs of orders.yaml and demo.sh.
# `--target ledgermq-s3` adds Debian's libcurl, which an archive in a bucket needs. The images of `make dist` have a small one.
# `--target ledgermq-rocketmq` stands in for apache/rocketmq; see docs/operate/rocketmq-image.md.
ARG BASE=debian:12-slim

FROM ${BASE} AS build
WORKDIR /build
COPY deploy/install-deps.sh deploy/
COPY deploy/make/compiler.sh deploy/make/
RUN deploy/install-deps.sh build image
COPY . .
# The commit that --version shows: --build-arg COMMIT=$(git rev-parse --short=12 HEAD)
# The default lets builds that pass it empty and builds that omit it share one compilation.
ARG COMMIT=""
# The linker drops the functions and tables that a program does not use, and packs its relocations.
# Stacks can be walked by their frame pointers, so there are no unwind tables.
# The console, the operators' tools and the code that lies off the servers' way of a message are compiled for size.
RUN [ -n "$COMMIT" ] || unset COMMIT; bin=build/release/bin small=build/small/bin; \
    cflags='-ffunction-sections -fdata-sections -fno-asynchronous-unwind-tables -falign-functions=1'; \
    ldflags=-Wl,--gc-sections,-z,pack-relative-relocs; \
    make CFLAGS="-O2 $cflags" LDFLAGS=$ldflags \
        --eval='$(patsubst %,build/release/obj/%/%.o, \
            common/audit common/config common/files common/model common/objects common/status common/text \
            client/consumer client/route client/telemetry dledger/snapshot broker/storage \
            broker/cluster/catalogue broker/cluster/registration broker/cluster/routing broker/process \
            broker/cluster/address broker/cluster/sites broker/state/catalogue broker/state/migration \
            broker/state/archive broker/state/carry broker/state/checkpoint broker/state/readers broker/state/retention \
            broker/pipeline/config broker/pipeline/creation broker/pipeline/dev broker/protocols/remoting/sites \
            broker/messaging/migration broker/messaging/redelivery broker/messaging/scaling \
            dledger/archive common/http nameserver routes \
            broker/protocols/monitor broker/protocols/remoting/admin): EXTRA_CFLAGS := -Oz' \
        $bin/mqnamesrv $bin/mqbroker $bin/mqspool $bin/mqperf $bin/order_payment $bin/till && \
    make B=build/small CFLAGS="-Oz $cflags" LDFLAGS=$ldflags \
        $small/mqconsole $small/mqadmin $small/logdump $small/mqrecover $small/mqmigrate && \
    cp $small/* $bin
RUN cd build/release/bin && \
    /build/deploy/dist/image-root.sh /image mq* logdump && \
    /build/deploy/dist/image-root.sh --rocketmq /rocketmq mq* logdump && \
    install -s -D -t /orders/usr/bin order_payment till && \
    ldd order_payment till | grep -o '=> /lib[^ ]*' | cut -c 4- | sort -u | xargs cp -L --parents -t /orders
RUN lib=/lib/$(uname -m)-linux-gnu && install -D -t "/s3$lib" "$lib/libcurl.so.4" && \
    deploy/dist/copy-libraries.sh "$lib" "/s3$lib" "$lib/libcurl.so.4"

FROM scratch AS ledgermq
COPY --from=build /image/ /
RUN chown 999:999 /var/lib/ledgermq
# Kubernetes can verify runAsNonRoot only for a numeric user. deploy/dist/image.json.in has the same settings.
USER 999:999
ENV HOME=/var/lib/ledgermq LEDGERMQ_SERVE_NETWORK=true
WORKDIR /var/lib/ledgermq
VOLUME /var/lib/ledgermq
# A nameserver has the port when it is started with httpPort=5557.
HEALTHCHECK --interval=2s --timeout=2s --start-period=30s CMD wget -q -O /dev/null http://127.0.0.1:5557/readyz
CMD ["mqbroker"]

FROM ledgermq AS ledgermq-orders
COPY --from=build /orders/ /

FROM ledgermq AS ledgermq-s3
COPY --from=build /s3/ /
# A volume that is mounted here gets this owner.
COPY --from=build --chown=999:999 /image/var/lib/ledgermq /archive

# deploy/dist/rocketmq-image.json.in has the same settings. Like RocketMQ's image, it has no health check and no volume.
FROM scratch AS ledgermq-rocketmq
COPY --from=build /rocketmq/ /
COPY --from=build /s3/ /
RUN chown -hR 3000:3000 /home/rocketmq
USER 3000:3000
ENV ROCKETMQ_VERSION=5.5.0 ROCKETMQ_HOME=/home/rocketmq/rocketmq-5.5.0 PATH=/home/rocketmq/rocketmq-5.5.0/bin:/usr/bin:/bin
ENV BASH_ENV=/etc/ledgermq-rocketmq.bash LEDGERMQ_SERVE_NETWORK=true
WORKDIR /home/rocketmq/rocketmq-5.5.0/bin
EXPOSE 9876 10909 10911 10912
ENTRYPOINT ["/home/rocketmq/rocketmq-5.5.0/bin/docker-entrypoint.sh"]
CMD ["dummy"]

# What is built when no target is named.
FROM ledgermq
