# The image of insid, insic and the reconciler: production dependencies only, numeric non-root user, read-only root filesystem.
#   docker build -t insi .
#   docker run --rm -p 8080:8080 -v insi-data:/data insi
#   docker run --rm -p 8080:8080 -v "$PWD/cluster.yaml:/etc/insi/cluster.yaml:ro" -v insi-data:/data insi --as node0
#   docker run --rm --entrypoint insi-reconciler insi --help
ARG NODE_IMAGE=node:26-bookworm-slim

# This stage runs on the build machine's own architecture, whatever the image is for, and stages for the image's architecture run no
# commands. So nothing has to be emulated. BuildKit sets BUILDPLATFORM and TARGETARCH. Without it, the image is for the
# build machine's own architecture.
FROM --platform=${BUILDPLATFORM:-linux} ${NODE_IMAGE} AS build
WORKDIR /build
COPY package.json package-lock.json ./
# Install scripts are not needed: the native addons are prebuilt, and the image already contains Node.
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY LICENSE tsconfig.json tsconfig.build.json ./
COPY scripts ./scripts
COPY src ./src
COPY docs/runbooks ./docs/runbooks
RUN npm run build \
 && find dist -name '*.d.ts' -delete \
 && mkdir -p rootfs/data rootfs/etc/insi rootfs/usr/local/bin \
 && ln -s /app/dist/bin/insid.js rootfs/usr/local/bin/insid \
 && ln -s /app/dist/bin/insic.js rootfs/usr/local/bin/insic \
 && ln -s /app/dist/bin/insi-reconciler.js rootfs/usr/local/bin/insi-reconciler \
 && chmod 755 dist/bin/*.js && chown -R 65532:65532 rootfs/data
ARG TARGETARCH
# Production dependencies only, with the addons for the image's architecture. What Docker calls amd64, Node calls x64. Source files and
# prebuilt addons for other systems would only make the image larger. Licenses stay.
RUN cpu="${TARGETARCH:-$(node -p process.arch)}" && if [ "$cpu" = amd64 ]; then cpu=x64; fi \
 && npm ci --omit=dev --ignore-scripts --no-audit --no-fund --os=linux --cpu="$cpu" --libc=glibc \
 && find node_modules/classic-level/prebuilds -mindepth 1 -maxdepth 1 ! -name "linux-$cpu" -exec rm -rf {} + \
 && ls node_modules/classic-level/prebuilds/linux-*/*.node \
 && rm -rf node_modules/browser-level \
 && find node_modules/classic-level/deps -type f ! -name LICENSE ! -name COPYING -delete \
 && find node_modules -type f \( -name '*.map' -o -name '*.d.ts' -o -name '*.md' \) ! -iname 'licen[sc]e*' ! -iname 'notice*' -delete

FROM ${NODE_IMAGE} AS base

# The base image without what only a build needs. Deleting that in a later layer would leave it in the image. Debian's packages stay
# complete, so their list is true for scanners, and the chart and the guides have their shell and tools.
FROM --platform=${BUILDPLATFORM:-linux} ${NODE_IMAGE} AS system
COPY --from=base / /system/
WORKDIR /system
RUN rm -rf opt/yarn* usr/local/include usr/local/lib/node_modules usr/local/share/doc usr/local/share/man root/.npm* \
 && find usr/local/bin -mindepth 1 ! -name node ! -name nodejs -delete

FROM scratch
COPY --from=system /system/ /
ARG VERSION=0.0.0
ARG REVISION=unknown
ARG CREATED=1970-01-01T00:00:00Z
ARG NODE_IMAGE
LABEL org.opencontainers.image.title="insi" \
      org.opencontainers.image.description="Durable key-value store, cache, events and tenants behind one HTTP API, replicated by Raft" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}" \
      org.opencontainers.image.created="${CREATED}" \
      org.opencontainers.image.base.name="${NODE_IMAGE}"
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
ENV NODE_ENV=production INSI_HOME=/data
# Otherwise, glibc keeps much of the memory of large commands and bursts after they have ended.
ENV MALLOC_MMAP_THRESHOLD_=262144 MALLOC_TRIM_THRESHOLD_=16777216 MALLOC_ARENA_MAX=2
COPY --from=build /build/rootfs/ /
COPY --from=build /build/LICENSE /build/package.json /app/
COPY --from=build /build/node_modules /app/node_modules
COPY --from=build /build/dist /app/dist
# insid and insic look for the configuration in /etc/insi, then in /data.
WORKDIR /
USER 65532:65532
EXPOSE 8080 8081 7000 9090 6379
# The heap gets 60% of the container's memory limit. LevelDB and buffers need the rest.
ENTRYPOINT ["/usr/local/bin/node", "--max-old-space-size-percentage=60", "/app/dist/bin/insid.js"]
# Without a configuration, the node accepts connections from outside the container.
CMD ["--host", "--init", "0.0.0.0"]
# A node checks all its data before it listens. The start period ends with the first success.
HEALTHCHECK --interval=10s --timeout=10s --start-period=24h --retries=3 \
  CMD ["/usr/local/bin/node", "/app/dist/bin/insid.js", "healthcheck"]
