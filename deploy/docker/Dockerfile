# The image: docker build -f deploy/docker/Dockerfile -t carillon:v0.35.1-carillon.0.11.0 .   (from the root of the repository)
#
# Paths, entry point, arguments, user and port are those of the well-known Alertmanager image, so that it can take
# its place: /bin/alertmanager, /bin/amtool, /etc/alertmanager/alertmanager.yml, /alertmanager, nobody, 9093.

FROM docker.io/library/rust:1.100-bookworm AS build
WORKDIR /src
COPY . .
# For --version, both optional. The context has no .git: without a commit, a hash of the sources is shown.
ARG CARILLON_COMMIT
ARG SOURCE_DATE_EPOCH
# Link-time optimisation saves a tenth of a small node's memory. `false` builds faster.
ARG CARGO_PROFILE_RELEASE_LTO=fat
RUN cargo build --locked --release --bin carillon --bin carillonctl \
    && mkdir -p /out/bin /out/lib /out/etc/ssl/certs /out/usr/share \
    && cp -r /usr/share/zoneinfo /out/usr/share/ \
    && cp target/release/carillon target/release/carillonctl /out/bin/ \
    && ln -s carillon /out/bin/alertmanager \
    && ln -s carillonctl /out/bin/amtool \
    && cp /lib/*-linux-gnu/libgcc_s.so.1 /lib/*-linux-gnu/libssl.so.3 /lib/*-linux-gnu/libcrypto.so.3 /out/lib/ \
    && cp /etc/ssl/certs/ca-certificates.crt /out/etc/ssl/certs/

# A C library, a shell and wget: what health checks and `docker exec` expect, and nothing else.
FROM docker.io/library/busybox:1.37-glibc
LABEL org.opencontainers.image.title="Carillon" \
      org.opencontainers.image.description="A highly available Prometheus Alertmanager" \
      org.opencontainers.image.licenses="Apache-2.0"
COPY --from=build /out/ /
COPY config/minimal.yml /etc/alertmanager/alertmanager.yml
# Group 0 may write too: some platforms choose the user at random, in that group.
RUN mkdir -p /alertmanager && chown 65534:0 /alertmanager && chmod 0775 /alertmanager
RUN mkdir -p /etc/amtool && echo 'alertmanager.url: http://localhost:9093' > /etc/amtool/config.yml
USER 65534:65534
WORKDIR /alertmanager
VOLUME ["/alertmanager"]
EXPOSE 9093 9094/tcp 9094/udp
STOPSIGNAL SIGTERM
ENTRYPOINT ["/bin/alertmanager"]
CMD ["--config.file=/etc/alertmanager/alertmanager.yml", "--storage.path=/alertmanager"]
