# /etc/kimberlite/node.yaml on the first of three hosts. Generate yours, with its certificates, for three or five:
#   kimberlite init --hosts db-0.internal,db-1.internal,db-2.internal --data-dir /var/lib/kimberlite --out cluster
clusterId: 00000000000000000000000000000000
replica: 0
dataDir: /var/lib/kimberlite/node-0
replicas:
  - db-0.internal:7011
  - db-1.internal:7012
  - db-2.internal:7013
client: 0.0.0.0:7001
peer: 0.0.0.0:7011
admin: 0.0.0.0:7021
advertisedClient: wss://db-0.internal:7001
advertisedAdmin: https://db-0.internal:7021
tlsCert: node-0.pem
tlsKey: node-0-key.pem
tlsCa: ca.pem
authKeys: auth-keys.pem
