# One Weir node. From the repository's root: docker build --file deploy/Dockerfile --tag weir:local .
# `npm run release` makes the same image for several processors, with the settings of the last stage.

FROM node:26-slim AS build
WORKDIR /app
COPY package.json package-lock.json .npmrc LICENSE ./
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY scripts/bundle.mjs scripts/bundle-lazy.mjs scripts/bundle-portable.mjs scripts/bundle-validators.mjs scripts/replace-files.mjs scripts/
COPY scripts/release scripts/release
COPY crdt crdt
COPY cluster cluster
COPY src src
COPY sim sim
COPY ui ui
RUN node scripts/bundle.mjs \
  && node scripts/release/executable.mjs /tmp/weir \
  && scripts/release/image-root.sh /image /tmp/weir /

FROM scratch
COPY --from=build /image /
# With this address, a node starts only with credentials, such as WEIR_DATA_TOKEN_FILE, or with WEIR_OPEN_ACCESS.
ENV PATH=/usr/bin \
    NODE_ENV=production \
    WEIR_LISTEN=0.0.0.0:8080 \
    WEIR_DATA_DIR=/var/lib/weir
EXPOSE 8080 4001
# As a number, so that a supervisor can see that it is not root. Any other user works, too.
USER 1000:1000
# It is ready, or its start wait is over. Docker Swarm lists only healthy nodes in DNS, so with --ready the first
# ones would never find each other. If the node answers checks at another port, it needs another health check.
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s CMD ["weir", "doctor", "--started", "--admin", "127.0.0.1:8080"]
ENTRYPOINT ["weir"]
CMD ["serve"]
