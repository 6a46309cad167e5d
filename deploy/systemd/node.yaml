# /etc/kimberlite/node.yaml. Only `replica` and the two advertised URLs differ between machines.
# Check it with: kimberlite config check /etc/kimberlite/node.yaml
clusterId: 00000000000000000000000000000000 # node -p "crypto.randomBytes(16).toString('hex')"
replica: 0
dataDir: /var/lib/kimberlite/node
replicas:
  - db-0.internal:7011
  - db-1.internal:7011
  - db-2.internal:7011
client: 0.0.0.0:7001
peer: 0.0.0.0:7011
admin: 0.0.0.0:7021
advertisedClient: ws://db-0.internal:7001
advertisedAdmin: http://db-0.internal:7021
peerSecret: change-me-to-a-secret-of-your-own # node -p "crypto.randomBytes(24).toString('base64url')"
