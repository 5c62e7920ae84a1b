# One Insi node and an application that counts its visits on http://localhost:8000. In this directory, run:
#
#   docker compose up
#
# The data and the API key are kept until you run `docker compose down --volumes`. To print the key, for example to sign in to the console
# on http://localhost:8081, run `docker compose exec insi cat /secrets/api-key`.
#
# For three nodes with Prometheus and Grafana, use compose.cluster.yaml. If you have started those with an earlier version of this file,
# add `--file compose.cluster.yaml` to your commands. It uses the same .env and the same volumes.

services:
  insi:
    build: ..
    restart: unless-stopped
    environment:
      INSI_DEFAULT_API_KEY_FILE: /secrets/api-key
    # HTTP, the console, and Redis clients. If another program uses port 6379, set REDIS_PORT.
    ports: ['127.0.0.1:8080:8080', '127.0.0.1:8081:8081', '127.0.0.1:${REDIS_PORT:-6379}:6379']
    volumes: ['data:/data', 'secrets:/secrets:ro']
    depends_on: { create-key: { condition: service_completed_successfully } }

  app:
    image: node:26-bookworm-slim
    command: [node, /app/server.mjs]
    restart: unless-stopped
    init: true
    user: node
    environment:
      INSI_URL: http://insi:8080
      INSI_API_KEY_FILE: /secrets/api-key
    ports: ['127.0.0.1:8000:8000']
    volumes: ['./counter:/app:ro', 'secrets:/secrets:ro']
    depends_on: { insi: { condition: service_healthy } }

  # Creates a random API key on the first start. To use your own instead, remove this service and the variables that end in _FILE, and
  # set INSI_DEFAULT_API_KEY for insi and INSI_API_KEY for app to the output of `openssl rand -hex 32`.
  create-key:
    image: node:26-bookworm-slim
    command:
      [sh, -c, 'test -s /secrets/api-key || node -p "crypto.randomBytes(32).toString(''hex'')" > /secrets/api-key']
    volumes: ['secrets:/secrets']

volumes: { data: {}, secrets: {} }
