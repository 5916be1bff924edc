# Three peers that find each other through a shared DNS name.
#   npm ci && npm pack                                                         # in a clone, for the images
#   GRAPEVINE_MESH='a long secret' podman compose -f cli/deploy/compose.yaml up
x-peer: &peer
  # The image has no name, because an image of the same name in a registry would be pulled instead of this build.
  build: { context: ../.., dockerfile: cli/deploy/Containerfile }
  command: [up, --data, /data, --listen, /ip4/0.0.0.0/tcp/4001, --join, 'dns:grapevine', --expect-peers, '3', --never-alone, --never-drop, --strict, --monitor, '0.0.0.0:9464']
  environment:
    GRAPEVINE_MESH: ${GRAPEVINE_MESH:?the secret that all peers of the mesh share}
  networks: { mesh: { aliases: [grapevine] } }
  # Repeats the health check of the Containerfile, because OCI images drop that check.
  healthcheck:
    test: [CMD, node, -e, "fetch('http://127.0.0.1:9464/healthz').then(({ ok }) => process.exit(ok ? 0 : 1), () => process.exit(1))"]
    interval: 10s
    start_period: 10s
  restart: unless-stopped
  stop_grace_period: 30s

services:
  peer-1: { <<: *peer, volumes: ['peer-1:/data'] }
  peer-2: { <<: *peer, volumes: ['peer-2:/data'] }
  peer-3: { <<: *peer, volumes: ['peer-3:/data'] }

networks:
  mesh: {}

volumes:
  peer-1: {}
  peer-2: {}
  peer-3: {}
