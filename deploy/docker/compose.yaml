# Runs a trial cluster of three nodes on one machine. Create the cluster once:
#   export KIMBERLITE_CLUSTER_ID=$(node -p "crypto.randomBytes(16).toString('hex')")
#   export KIMBERLITE_PEER_SECRET=$(node -p "crypto.randomBytes(24).toString('base64url')")
#   for i in 0 1 2; do docker compose run --rm node-$i format; done
# Save both values in an .env file in this directory, then run: docker compose up
x-node: &node
  image: kimberlite
  build: { context: ../.., dockerfile: deploy/docker/Dockerfile }
  restart: unless-stopped
  stop_grace_period: 15s

x-environment: &environment
  KIMBERLITE_CLUSTER_ID: ${KIMBERLITE_CLUSTER_ID:?see the top of this file}
  KIMBERLITE_PEER_SECRET: ${KIMBERLITE_PEER_SECRET:?see the top of this file}
  KIMBERLITE_REPLICAS: node-0:7011,node-1:7011,node-2:7011
  KIMBERLITE_DATA_DIR: /var/lib/kimberlite/node
  KIMBERLITE_CLIENT: 0.0.0.0:7001
  KIMBERLITE_PEER: 0.0.0.0:7011
  KIMBERLITE_ADMIN: 0.0.0.0:7021

services:
  node-0:
    <<: *node
    environment:
      <<: *environment
      KIMBERLITE_REPLICA: "0"
      KIMBERLITE_ADVERTISED_CLIENT: ws://127.0.0.1:7001
      KIMBERLITE_ADVERTISED_ADMIN: http://127.0.0.1:7021
    ports: ["127.0.0.1:7001:7001", "127.0.0.1:7021:7021"]
    volumes: ["node-0:/var/lib/kimberlite"]
  node-1:
    <<: *node
    environment:
      <<: *environment
      KIMBERLITE_REPLICA: "1"
      KIMBERLITE_ADVERTISED_CLIENT: ws://127.0.0.1:7002
      KIMBERLITE_ADVERTISED_ADMIN: http://127.0.0.1:7022
    ports: ["127.0.0.1:7002:7001", "127.0.0.1:7022:7021"]
    volumes: ["node-1:/var/lib/kimberlite"]
  node-2:
    <<: *node
    environment:
      <<: *environment
      KIMBERLITE_REPLICA: "2"
      KIMBERLITE_ADVERTISED_CLIENT: ws://127.0.0.1:7003
      KIMBERLITE_ADVERTISED_ADMIN: http://127.0.0.1:7023
    ports: ["127.0.0.1:7003:7001", "127.0.0.1:7023:7021"]
    volumes: ["node-2:/var/lib/kimberlite"]

volumes:
  node-0:
  node-1:
  node-2:
