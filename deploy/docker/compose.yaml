# Runs a trial cluster with TLS and tokens on one host. Create it once, in this directory:
#   kimberlite init --hosts node-0,node-1,node-2 --out cluster
#   chmod 644 cluster/node-*-key.pem    # for the container's user; cluster/ itself stays private
#   for node in $(docker compose config --services); do docker compose run --rm $node format; done
# For five nodes, first run `echo COMPOSE_PROFILES=five >> .env`, and add node-3,node-4 to --hosts.
# Start it and connect:
#   docker compose up --wait
#   kimberlite status --endpoints wss://127.0.0.1:7001 --ca cluster/ca.pem --token-file cluster/admin.token
# Replace certificates with cp, not mv: a container keeps the file that it mounted.
x-node: &node
  image: kimberlite
  build: { context: ../.., dockerfile: deploy/docker/Dockerfile }
  restart: unless-stopped
  stop_grace_period: 15s
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-environment: &environment
  KIMBERLITE_DATA_DIR: /var/lib/kimberlite/node
  KIMBERLITE_CLIENT: 0.0.0.0:7001
  KIMBERLITE_ADMIN: 0.0.0.0:7021

services:
  node-0:
    <<: *node
    environment:
      <<: *environment
      KIMBERLITE_CONFIG: /run/secrets/node-0.yaml
      KIMBERLITE_ADVERTISED_CLIENT: wss://127.0.0.1:7001
      KIMBERLITE_ADVERTISED_ADMIN: https://127.0.0.1:7021
    secrets: [node-0.yaml, node-0.pem, node-0-key.pem, ca.pem, auth-keys.pem]
    ports: ["127.0.0.1:7001:7001", "127.0.0.1:7021:7021"]
    volumes: ["node-0:/var/lib/kimberlite"]
  node-1:
    <<: *node
    environment:
      <<: *environment
      KIMBERLITE_CONFIG: /run/secrets/node-1.yaml
      KIMBERLITE_ADVERTISED_CLIENT: wss://127.0.0.1:7002
      KIMBERLITE_ADVERTISED_ADMIN: https://127.0.0.1:7022
    secrets: [node-1.yaml, node-1.pem, node-1-key.pem, ca.pem, auth-keys.pem]
    ports: ["127.0.0.1:7002:7001", "127.0.0.1:7022:7021"]
    volumes: ["node-1:/var/lib/kimberlite"]
  node-2:
    <<: *node
    environment:
      <<: *environment
      KIMBERLITE_CONFIG: /run/secrets/node-2.yaml
      KIMBERLITE_ADVERTISED_CLIENT: wss://127.0.0.1:7003
      KIMBERLITE_ADVERTISED_ADMIN: https://127.0.0.1:7023
    secrets: [node-2.yaml, node-2.pem, node-2-key.pem, ca.pem, auth-keys.pem]
    ports: ["127.0.0.1:7003:7001", "127.0.0.1:7023:7021"]
    volumes: ["node-2:/var/lib/kimberlite"]
  node-3:
    <<: *node
    profiles: [five]
    environment:
      <<: *environment
      KIMBERLITE_CONFIG: /run/secrets/node-3.yaml
      KIMBERLITE_ADVERTISED_CLIENT: wss://127.0.0.1:7004
      KIMBERLITE_ADVERTISED_ADMIN: https://127.0.0.1:7024
    secrets: [node-3.yaml, node-3.pem, node-3-key.pem, ca.pem, auth-keys.pem]
    ports: ["127.0.0.1:7004:7001", "127.0.0.1:7024:7021"]
    volumes: ["node-3:/var/lib/kimberlite"]
  node-4:
    <<: *node
    profiles: [five]
    environment:
      <<: *environment
      KIMBERLITE_CONFIG: /run/secrets/node-4.yaml
      KIMBERLITE_ADVERTISED_CLIENT: wss://127.0.0.1:7005
      KIMBERLITE_ADVERTISED_ADMIN: https://127.0.0.1:7025
    secrets: [node-4.yaml, node-4.pem, node-4-key.pem, ca.pem, auth-keys.pem]
    ports: ["127.0.0.1:7005:7001", "127.0.0.1:7025:7021"]
    volumes: ["node-4:/var/lib/kimberlite"]

secrets:
  ca.pem: { file: cluster/ca.pem }
  auth-keys.pem: { file: cluster/auth-keys.pem }
  node-0.yaml: { file: cluster/node-0.yaml }
  node-0.pem: { file: cluster/node-0.pem }
  node-0-key.pem: { file: cluster/node-0-key.pem }
  node-1.yaml: { file: cluster/node-1.yaml }
  node-1.pem: { file: cluster/node-1.pem }
  node-1-key.pem: { file: cluster/node-1-key.pem }
  node-2.yaml: { file: cluster/node-2.yaml }
  node-2.pem: { file: cluster/node-2.pem }
  node-2-key.pem: { file: cluster/node-2-key.pem }
  node-3.yaml: { file: cluster/node-3.yaml }
  node-3.pem: { file: cluster/node-3.pem }
  node-3-key.pem: { file: cluster/node-3-key.pem }
  node-4.yaml: { file: cluster/node-4.yaml }
  node-4.pem: { file: cluster/node-4.pem }
  node-4-key.pem: { file: cluster/node-4-key.pem }

volumes:
  node-0:
  node-1:
  node-2:
  node-3:
  node-4:
