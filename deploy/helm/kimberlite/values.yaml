# The image that deploy/docker/Dockerfile builds, of release 0.3.0 or later, such as registry.example.com/kimberlite:0.7.0.
image: ""
imagePullSecrets: []

# 3 or 5. Changing it does not change the members: see "Grow to five nodes" in the README.
nodes: 3

# Configuration keys for all nodes, such as { logLevel: debug }. They replace those in the files that `init` wrote.
config: {}

# A node sizes its cache by the limit, unless `config` sets cacheBytes. See docs/operations/sizing.md#memory.
resources:
  requests: { cpu: "1", memory: 3Gi }
  limits: { memory: 3Gi }

# How long a node may take to load its state before Kubernetes restarts it.
startupSeconds: 86400

rollout:
  # How long a pod delays its stop while the cluster has no other voter to spare. It needs an image of release 0.4.0 or later.
  waitSeconds: 3600

# Kubernetes does not allow these to change after the install. To enlarge the volumes, edit their claims.
storage:
  size: 10Gi
  # Empty for the default class.
  className: ""
  # Use ReadWriteOnce if the driver is not a CSI driver.
  accessMode: ReadWriteOncePod

zones:
  # `preferred` spreads the pods over zones where it can, `required` leaves a pod pending otherwise, and `none` does not try.
  spread: preferred
  # The zones that should hold the primary, best first.
  primary: []
  # Lets a pod read its zone from its host's Node object, which needs a ClusterRole. From Kubernetes 1.35, a pod has a
  # label with its zone, and this can be false.
  readNodes: true

# Keeps the pods on different hosts. Turn it off only for a trial.
onePerHost: true
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}

certManager:
  # Such as { name: internal-ca, kind: ClusterIssuer }. Empty for the certificates that `init` wrote.
  issuerRef: {}
  duration: 2160h

# Set at most one. For a larger module or a site, set `config.deploys: allow` instead and use `kimberlite deploy`, which restarts
# no pod. That needs an image of release 0.5.0 or later. The nodes unpack releases on their `storage` volumes.
functions:
  # The text of a module in one file, up to 1 MiB: --set-file functions.source=app.ts
  source: ""
  # The path of a module in the image.
  path: ""

# For a module with actions or routes. They need an image of release 0.4.0 or later.
actions:
  # The memory of their process, which is part of `resources`: the node takes it from its cache. 0 for the default of 512.
  memoryMiB: 0
  # A secret whose keys become variables, such as the key of a mail provider.
  envSecret: ""
  # A secret with `signing-key.pem`, with which `signToken` signs users' tokens.
  signingKeySecret: ""

# More variables for the nodes' containers, as in a pod specification. Functions and actions can read them.
env: []

archiver:
  enabled: false
  # s3://bucket/prefix, or the name of a directory in a volume that the chart claims.
  to: archive
  # A secret with the AWS_* variables for S3, and with an age identity as `backup.key`.
  secret: ""
  encrypt: true
  retain: 7d
  # An account that is bound to a role of the object store, instead of an access key.
  serviceAccountName: ""
  # A restore mounts the volume in all pods at once, so with ReadWriteOnce you must first copy the archive elsewhere.
  storage: { size: 50Gi, className: "", accessMode: ReadWriteMany }
  # A claim for the log that is not yet in the store. The size and class default to those of the nodes' `storage`. Without
  # `persistent`, an evicted archiver loses its spool, but it can move to another host at once.
  spool: { persistent: true, size: "", className: "", accessMode: ReadWriteOnce }
  # The archiver needs a fixed cache and an index of the segments.
  resources:
    requests: { cpu: 250m, memory: 1Gi }
    limits: { memory: 3Gi }

# Creates the cluster from a backup instead of empty.
restore:
  # s3://bucket/prefix, or a directory in `claim`.
  from: ""
  # A claim that all pods can mount at once.
  claim: ""
  # A position, a time, or `latest` for a backup that no archiver is extending.
  at: ""
  # Instead of `at`: stop just before the command at this position.
  before: ""
  # Run no timer or started action until `kimberlite work release`.
  hold: false
  # As for the archiver.
  secret: ""
  encrypted: true

# Objects of the Prometheus Operator.
prometheus:
  enabled: false
  # Labels by which your Prometheus selects monitors and rules.
  labels: {}
  # The address of your copy of the runbook.
  runbookUrl: deploy/runbook.md

# Each list holds the `from` entries of a rule. The cluster's own pods and its archiver are always admitted.
networkPolicy:
  enabled: true
  # The client port.
  clients:
    - podSelector: { matchLabels: { kimberlite-client: "true" } }
    - namespaceSelector: { matchLabels: { kimberlite-client: "true" } }
  # The client and admin ports.
  backups:
    - podSelector: { matchLabels: { kimberlite-backup: "true" } }
    - namespaceSelector: { matchLabels: { kimberlite-backup: "true" } }
  # The admin port.
  monitoring:
    - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: monitoring } }
