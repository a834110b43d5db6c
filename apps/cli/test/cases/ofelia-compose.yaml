x-common: &common
  restart: unless-stopped
services:
  ofelia:
    <<: *common
    image: mcuadros/ofelia:latest
    command: daemon --docker
    environment: [TZ=Europe/Madrid]
    volumes: ["/var/run/docker.sock:/var/run/docker.sock:ro"]
    labels:
      ofelia.slack-webhook: https://hooks.example.org/1
      ofelia.job-run.tagger.schedule: "0 0 3 * * *"
      ofelia.job-run.tagger.image: ghcr.io/acme/tagger:2
      ofelia.job-run.tagger.volume: '["/srv/music:/music:ro", "tags:/tags"]'
      ofelia.job-run.tagger.command: sh -c 'tag --all "$$(date)"'
      ofelia.job-run.tagger.no-overlap: "true"
      ofelia.job-run.sync.schedule: "@every 6h"
      ofelia.job-run.sync.container: shop-sync-1
      ofelia.job-local.beat.schedule: "@hourly"
      ofelia.job-local.beat.command: date
      ofelia.job-run.fast.schedule: "@every 10s"
      ofelia.job-run.fast.image: busybox
  sync:
    image: acme/sync:1
    command: ["sync", "--once"]
    environment: {KEY: a}
    mem_limit: 512m
    networks: [backend]
  db:
    <<: *common
    image: postgres:17
    shm_size: 1g
    environment:
      POSTGRES_DB: shop
    volumes: ["db:/var/lib/postgresql/data"]
    labels:
      - ofelia.enabled=true
      - ofelia.job-exec.dump.schedule=0 30 2 * * 1-5
      - ofelia.job-exec.dump.command=pg_dump -U app shop
      - ofelia.job-exec.dump.user=postgres
