# A cell of three hosts behind Caddy, which gets the certificate. In the folder of your app:
#
#   export HARMONYDB_HOST_KEY="$(cat host.key)" SITE=app.example
#   docker compose -f deploy/compose.yaml up --build --detach
#   docker compose -f deploy/compose.yaml exec a harmonydb rooms list --dir /data/rooms
#
# For a backup, switch --backup on below, and export the AWS_ variables that your bucket needs.
#
# Three hosts on one machine share its disk and its power. For one host, delete b, c and --cell, and
# set CELL_1 to a:8787.
name: harmonydb

x-host: &host
  build:
    context: ..
    dockerfile: deploy/Dockerfile
  command:
    - host
    - --dir=/data/rooms
    - --rules=rules.ts
    - --host=0.0.0.0
    - --cell=http://a:8787,http://b:8787,http://c:8787
    # Only Caddy publishes a port, so each private address is one of these containers.
    - --trust-proxy=uniquelocal
    - --metrics-port=9464
    - --metrics-host=0.0.0.0
    - --json
    # - --backup=s3://bucket/app
  environment:
    HARMONYDB_HOST_KEY: ${HARMONYDB_HOST_KEY:?make a key with `npx harmonydb host-key`}
    AWS_ACCESS_KEY_ID:
    AWS_SECRET_ACCESS_KEY:
    AWS_SESSION_TOKEN:
    AWS_REGION:
    AWS_ENDPOINT_URL:
  restart: unless-stopped
  stop_grace_period: 60s
  ulimits:
    nofile: 65536

services:
  a:
    <<: *host
    volumes: [rooms-a:/data]
  b:
    <<: *host
    volumes: [rooms-b:/data]
  c:
    <<: *host
    volumes: [rooms-c:/data]
  caddy:
    image: caddy:2
    restart: unless-stopped
    ports: ["80:80", "443:443"]
    environment:
      SITE: ${SITE:-localhost}
      CELL_1: a:8787 b:8787 c:8787
    volumes:
      - ./Caddyfile:/etc/caddy/Caddyfile:ro
      - caddy:/data

volumes:
  rooms-a:
  rooms-b:
  rooms-c:
  caddy:
