# Three peers that find each other through a shared DNS name, and serve all protocols without TLS. The host reaches them
# on the usual ports. Other containers use the host `grapevine`, and port 29092 for Kafka.
# `no-admin` keeps the applications' login from managing the cluster. Add operators with `grapevine user create`.
#   npm ci && npm run release                                                  # in a clone, for the images
#   GRAPEVINE_MESH='a long secret' GRAPEVINE_USER=shop:PASSWORD podman compose -f cli/deploy/compose.yaml up
x-peer: &peer
  # The image has no name, because an image of the same name in a registry would be pulled instead of this build.
  build: { context: ../.., dockerfile: cli/deploy/Containerfile }
  command: [up, --data, /data, --listen, /ip4/0.0.0.0/tcp/4001, --join, 'dns:grapevine', --production, --monitor, '0.0.0.0:9464']
  networks: { mesh: { aliases: [grapevine] } }
  # Repeats the health check of the Containerfile, because OCI images drop that check.
  healthcheck:
    test: [CMD, node, -e, "fetch('http://127.0.0.1:9464/healthz').then(({ ok }) => process.exit(ok ? 0 : 1), () => process.exit(1))"]
    interval: 10s
    start_period: 10s
  restart: unless-stopped
  stop_grace_period: 30s

x-secrets: &secrets
  GRAPEVINE_MESH: ${GRAPEVINE_MESH:?the secret that all peers of the mesh share}
  GRAPEVINE_USER: ${GRAPEVINE_USER:?the name and the password with which clients log in}

services:
  peer-1:
    <<: *peer
    volumes: ['peer-1:/data']
    environment:
      <<: *secrets
      GRAPEVINE_SERVE: >-
        everything=0.0.0.0?plain&no-admin
        kafka=0.0.0.0?plain&no-admin&advertise=localhost:9092
        kafka=0.0.0.0:29092?plain&no-admin&name=inside&advertise=peer-1
    ports:
      - 127.0.0.1:1883:1883
      - 127.0.0.1:5672:5672
      - 127.0.0.1:6650:6650
      - 127.0.0.1:8080:8080
      - 127.0.0.1:8081:8081
      - 127.0.0.1:9092:9092
      - 127.0.0.1:9324:9324
      - 127.0.0.1:15672:15672
      - 127.0.0.1:61613:61613
      - 127.0.0.1:61616:61616
  peer-2:
    <<: *peer
    volumes: ['peer-2:/data']
    environment:
      <<: *secrets
      GRAPEVINE_SERVE: >-
        everything=0.0.0.0?plain&no-admin
        kafka=0.0.0.0?plain&no-admin&advertise=localhost:9192
        kafka=0.0.0.0:29092?plain&no-admin&name=inside&advertise=peer-2
    ports: ['127.0.0.1:9192:9092']
  peer-3:
    <<: *peer
    volumes: ['peer-3:/data']
    environment:
      <<: *secrets
      GRAPEVINE_SERVE: >-
        everything=0.0.0.0?plain&no-admin
        kafka=0.0.0.0?plain&no-admin&advertise=localhost:9292
        kafka=0.0.0.0:29092?plain&no-admin&name=inside&advertise=peer-3
    ports: ['127.0.0.1:9292:9092']

networks:
  mesh: {}

volumes:
  peer-1: {}
  peer-2: {}
  peer-3: {}
