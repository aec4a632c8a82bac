# The load balancer that keeps a group's address: Debian's HAProxy. It needs only this folder, which releases have too.
ARG BASE=debian:12-slim
FROM ${BASE}
RUN command -v haproxy || { apt-get update && apt-get install -y --no-install-recommends haproxy && rm -rf /var/lib/apt/lists/*; }
COPY haproxy.cfg /etc/haproxy/haproxy.cfg
USER haproxy
HEALTHCHECK --interval=2s --timeout=2s CMD ["bash", "-c", ": </dev/tcp/127.0.0.1/10911"]
CMD ["haproxy", "-W", "-db", "-f", "/etc/haproxy/haproxy.cfg"]
