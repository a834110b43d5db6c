# The host's own file: what this host is, and what it allows whatever it is sent.
# Nothing in here can be changed from the server.
node: atlas-1
server: http://127.0.0.1:7373
# tokenFile: /etc/mesh/agent.token
# Or, for a node that is to get a token of its own:
# joinTokenFile: /etc/mesh/join.token

# Found by itself on the usual sockets if left out.
# `kind: raw-exec` starts plain processes instead: read docs/fleet/security.md before you do.
engine: { kind: docker, socket: /var/run/docker.sock }

labels: { zone: ams }
stopGraceSeconds: 10
# maxRunSeconds: 86400
# Unused images that this agent pulled are removed after 15 days, or never.
# pruneImagesAfterSeconds: 1296000
# On Podman, these images run as process 1, and some stops go undetected.
# See docs/fleet/troubleshooting.md.
# imagesWithoutInit: [ghcr.io/shop/backup]

bound:
  roots: [/var/lib/mesh, /etc/mesh]
  accountRange: { first: 200000, last: 265535 }
  # Any registry if left out.
  registries: [docker.io, ghcr.io]
  maximum:
    schedules: 100
    # With these two, Jobs with a higher limit or with the limit `none` fail to start here.
    memory: 4Gi
    cpu: "2"
    pids: 512

# What Jobs may ask for by name; nothing if left out. See docs/fleet/storage.md#host-offers.
# offers:
#   folders:
#     photos: { path: /srv/photos, uid: 1000, gid: 1000 }
#     backups: { path: /var/backups/photos, writable: true }
#   networks: { database: shop_default }
#   users:
#     backup: { uid: 34, gid: 34 }

# For images of every kind of container alike.
# registryCredentials:
#   ghcr.io: {username: atlas, password: secret}
