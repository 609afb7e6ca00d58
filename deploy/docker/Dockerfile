# From the repository's root: docker build -f deploy/docker/Dockerfile -t witan .
FROM rust:1.95-bookworm AS build
WORKDIR /src
COPY . .
ARG SOURCE_COMMIT
RUN make build && strip --strip-debug target/release/witan

FROM debian:bookworm-slim
RUN useradd --uid 10001 --user-group --home-dir /var/lib/witan witan \
    && install -d -m 700 -o witan -g witan /var/lib/witan
COPY --from=build /src/target/release/witan /usr/bin/witan
USER 10001:10001
ENV WITAN_HOME=/var/lib/witan
VOLUME /var/lib/witan
EXPOSE 27000 27001 27002
ENTRYPOINT ["witan"]
CMD ["start"]
