# The image of a Conclave node: one static program, root certificates, and no shell.
#
#   docker build -f deploy/Dockerfile -t conclave .                          compiles the program inside, which takes some minutes
#
#   deploy/image/tree target/image                                           compiles it outside, and
#   docker build -f deploy/Dockerfile --build-arg TREE=given -t conclave .   needs no other image and no network
#
# TREE is either unset or `given`. PROFILE=release compiles sooner than the default, and makes a slower program.
ARG TREE

# The classic builder runs every stage, also an unused one. So both sources of the tree put their work off with ONBUILD, until the
# stage `tree` chooses one. For the same reason, TREE=given takes the place of the Rust image.
FROM scratch AS given
ONBUILD COPY target/image/ /tree/

FROM ${TREE:-rust:1-slim-bookworm} AS compiled
ARG PROFILE=dist
# ONBUILD runs in the next stage, which inherits the environment with every builder.
ENV CARGO_PROFILE=$PROFILE
ONBUILD COPY . /source/
ONBUILD RUN /source/deploy/image/tree /tree

FROM ${TREE:-compiled} AS tree
WORKDIR /tree

FROM scratch
COPY --from=tree /tree/ /
# Volumes take over the owner of the directory conclave. This copies its parent, because owners are given to what is copied, and the
# directory is empty.
COPY --from=tree --chown=65532:65532 /tree/var/lib/ /var/lib/
# deploy/release adds the version, the revision, the date and the source.
LABEL org.opencontainers.image.title="Conclave" \
  org.opencontainers.image.description="A highly available group-chat server for XMPP" \
  org.opencontainers.image.licenses="MIT OR Apache-2.0"
# `conclave dev` writes to the working directory.
WORKDIR /tmp
USER 65532:65532
ENV PATH=/usr/bin CONCLAVE_DIR=/var/lib/conclave CONCLAVE_LOG_FORMAT=json CONCLAVE_HTTP=127.0.0.1:9222
VOLUME /var/lib/conclave
EXPOSE 5222 5223 5269 5281 5347 7400 7401 9222
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=5s --start-period=10s CMD ["/usr/bin/conclave", "health"]
ENTRYPOINT ["/usr/bin/conclave"]
CMD ["serve"]
