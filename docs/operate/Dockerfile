# One image with mesh-server, mesh-agent and mesh: docker build -f docs/operate/Dockerfile -t mesh .
ARG BASE=node:26-bookworm-slim

FROM ${BASE} AS build
WORKDIR /opt/mesh
COPY . .
RUN npm ci --ignore-scripts \
 && npx turbo run build --filter=@mesh/server --filter=@mesh/agent --filter=@mesh/cli
# Only what runs: no tools, no sources.
RUN rm -rf node_modules \
 && npm ci --ignore-scripts --omit=dev --omit=peer -w apps/server -w apps/agent -w apps/cli \
 && find packages apps -mindepth 2 -maxdepth 2 ! -name dist ! -name bin ! -name package.json \
      ! -name node_modules ! -name not-built.mjs -exec rm -rf {} + \
 && find packages apps -name "*.map" -exec rm -f {} +

FROM ${BASE}
# Debian updates its time zone data sooner than Node.js does; the programs use the newer one.
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends tzdata \
 && rm -rf /var/lib/apt/lists/*
ENV NODE_ENV=production MESH_HOST=0.0.0.0
COPY --from=build /opt/mesh/node_modules /opt/mesh/node_modules
COPY --from=build /opt/mesh/packages /opt/mesh/packages
COPY --from=build /opt/mesh/apps /opt/mesh/apps
RUN ln -s /opt/mesh/apps/server/bin/mesh-server.js /usr/local/bin/mesh-server \
 && ln -s /opt/mesh/apps/agent/bin/mesh-agent.js /usr/local/bin/mesh-agent \
 && ln -s /opt/mesh/apps/cli/bin/mesh.js /usr/local/bin/mesh \
 && mkdir -p /var/lib/mesh-server && chown node:node /var/lib/mesh-server
USER node
VOLUME /var/lib/mesh-server
EXPOSE 7373
CMD ["mesh-server"]
