# PostgreSQL, a server and an agent on one machine.
#   install -m 600 /dev/null .env
#   printf 'POSTGRES_PASSWORD=%s\nMESH_OPERATOR_TOKEN=%s\n' $(openssl rand -hex 24) \
#     $(openssl rand -hex 24) > .env
#   docker compose up -d
#   docker compose exec server mesh node token -o json
# Write its token to .env as MESH_JOIN_TOKEN=…, and start the agent:
#   docker compose --profile agent up -d
services:
  postgres:
    image: postgres:17
    restart: unless-stopped
    environment:
      POSTGRES_USER: mesh
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?}
    volumes: ["postgres:/var/lib/postgresql/data"]
    healthcheck:
      test: ["CMD", "pg_isready", "-U", "mesh"]
      interval: 5s

  server:
    image: ${MESH_IMAGE:-mesh}
    build: { context: ../.., dockerfile: docs/operate/Dockerfile }
    restart: unless-stopped
    depends_on: { postgres: { condition: service_healthy } }
    environment:
      MESH_DATABASE_URL: postgres://mesh:${POSTGRES_PASSWORD:?}@postgres/mesh
      MESH_OPERATOR_TOKEN: ${MESH_OPERATOR_TOKEN:?}
      # Alerts: set these in .env. An empty one is unset. Check with `mesh notify test`.
      MESH_NOTIFY_URL: ${MESH_NOTIFY_URL:-}
      MESH_NOTIFY_FORMAT: ${MESH_NOTIFY_FORMAT:-}
      MESH_NOTIFY_SECRET: ${MESH_NOTIFY_SECRET:-}
      MESH_HEARTBEAT_URL: ${MESH_HEARTBEAT_URL:-}
      MESH_PUBLIC_URL: ${MESH_PUBLIC_URL:-}
      # For the mesh command in this container.
      MESH_TOKEN: ${MESH_OPERATOR_TOKEN:?}
    # Other machines reach it only with TLS in front, or with MESH_TLS_CERTIFICATE and MESH_TLS_KEY.
    ports: ["127.0.0.1:7373:7373"]
    healthcheck:
      test: ["CMD", "mesh", "version", "--with-server"]
      interval: 30s
      start_period: 10s

  agent:
    image: ${MESH_IMAGE:-mesh}
    profiles: [agent]
    restart: unless-stopped
    depends_on: [server]
    command: ["mesh-agent"]
    # Whoever may use the engine's socket is root on the machine.
    user: root
    environment:
      MESH_NODE: ${MESH_NODE:-node-1}
      MESH_SERVER: http://server:7373
      MESH_JOIN_TOKEN: ${MESH_JOIN_TOKEN:-}
      MESH_ENGINE_SOCKET: /var/run/docker.sock
    volumes:
      - /var/run/docker.sock:/var/run/docker.sock
      # The engine mounts these into containers, so they have the same path here and there.
      - /var/lib/mesh:/var/lib/mesh
      - /etc/mesh:/etc/mesh
      - /run/mesh-agent:/run/mesh-agent

volumes:
  postgres:
