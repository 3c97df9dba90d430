# Three members on one machine, to try containers: docker compose -f examples/deploy/compose.yaml up --build
# They share the machine's fate. For production put each on a host of its own.
x-member: &member # Without `image`, each service gets its own tag for the same cached layers, and Compose pulls nothing from a registry.
  build: { context: ../.., dockerfile: examples/deploy/Dockerfile }
  restart: unless-stopped
  stop_grace_period: 15s
  healthcheck:
    test: [CMD, node, -e, "fetch('http://127.0.0.1:2381/livez').then(({ ok }) => process.exit(ok ? 0 : 1))"]
    start_period: 30s
x-environment: &environment
  POLDER_CLUSTER: compose
  POLDER_MEMBERS: m1=1@m1:2380/m1:2379,m2=2@m2:2380/m2:2379,m3=3@m3:2380/m3:2379
  POLDER_TRUST_NETWORK: "true" # Whoever reaches a member has all rights, so its port is published on loopback only.
  POLDER_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
  POLDER_LISTEN_PEER_URLS: http://0.0.0.0:2380
  POLDER_AUTO_COMPACTION_RETENTION: 1h
  POLDER_AUTO_REPLACE: "true" # A member that loses its volume rejoins by itself.

services:
  m1:
    <<: *member
    environment: { <<: *environment, POLDER_NAME: m1 }
    ports: ["127.0.0.1:2379:2379"]
    volumes: ["m1:/var/lib/polder"]
  m2:
    <<: *member
    environment: { <<: *environment, POLDER_NAME: m2 }
    volumes: ["m2:/var/lib/polder"]
  m3:
    <<: *member
    environment: { <<: *environment, POLDER_NAME: m3 }
    volumes: ["m3:/var/lib/polder"]

volumes: { m1: {}, m2: {}, m3: {} }
