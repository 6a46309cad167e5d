# Runs three nodes. Before the first apply, create the cluster id and peer secret:
#   kubectl create secret generic kimberlite \
#     --from-literal=clusterId=$(node -p "crypto.randomBytes(16).toString('hex')") \
#     --from-literal=peerSecret=$(node -p "crypto.randomBytes(24).toString('base64url')")
# First start: apply with FORMAT "once" below, wait until all three are ready, set it to "never" and apply again.
# Leave it at "never": a pod whose volume was lost must stay down until an operator recovers it
# (deploy/runbook.md#lost-node).
apiVersion: v1
kind: Service
metadata:
  name: kimberlite
  labels: { app: kimberlite }
spec:
  clusterIP: None
  # Replicas must resolve each other before they are ready, because readiness needs a majority.
  publishNotReadyAddresses: true
  selector: { app: kimberlite }
  ports:
    - { name: client, port: 7001 }
    - { name: peer, port: 7011 }
    - { name: admin, port: 7021 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kimberlite
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: kimberlite } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kimberlite
spec:
  serviceName: kimberlite
  replicas: 3
  # Start all pods together, because the first cannot become ready alone.
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: kimberlite } }
  template:
    metadata:
      labels: { app: kimberlite }
    spec:
      # Keep Kubernetes from setting variables such as KIMBERLITE_SERVICE_HOST.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 20
      securityContext: { runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000, runAsNonRoot: true }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: { matchLabels: { app: kimberlite } }
      initContainers:
        - name: format
          image: kimberlite
          command: ["sh", "-c"]
          args:
            - 'if [ "$FORMAT" = once ] && [ ! -e "$KIMBERLITE_DATA_DIR" ]; then exec node /app/packages/cli/bin/kimberlite.js format; fi'
          env: &environment
            - { name: FORMAT, value: "once" }
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            # Needs Kubernetes 1.28 or later.
            - {
                name: KIMBERLITE_REPLICA,
                valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } },
              }
            - { name: KIMBERLITE_CLUSTER_ID, valueFrom: { secretKeyRef: { name: kimberlite, key: clusterId } } }
            - { name: KIMBERLITE_PEER_SECRET, valueFrom: { secretKeyRef: { name: kimberlite, key: peerSecret } } }
            - {
                name: KIMBERLITE_REPLICAS,
                value: "kimberlite-0.kimberlite:7011,kimberlite-1.kimberlite:7011,kimberlite-2.kimberlite:7011",
              }
            # Use a subdirectory, because the mount point contains lost+found.
            - { name: KIMBERLITE_DATA_DIR, value: /var/lib/kimberlite/node }
            - { name: KIMBERLITE_CLIENT, value: "0.0.0.0:7001" }
            - { name: KIMBERLITE_PEER, value: "0.0.0.0:7011" }
            - { name: KIMBERLITE_ADMIN, value: "0.0.0.0:7021" }
            # Clients can connect to the service at ws://kimberlite:7001. Add any other host names they use.
            - { name: KIMBERLITE_ALLOWED_HOSTS, value: "kimberlite" }
            - { name: KIMBERLITE_ADVERTISED_CLIENT, value: "ws://$(POD_NAME).kimberlite:7001" }
            - { name: KIMBERLITE_ADVERTISED_ADMIN, value: "http://$(POD_NAME).kimberlite:7021" }
          volumeMounts: &mounts
            - { name: data, mountPath: /var/lib/kimberlite }
      containers:
        - name: kimberlite
          image: kimberlite
          args: ["start"]
          env: *environment
          volumeMounts: *mounts
          ports:
            - { name: client, containerPort: 7001 }
            - { name: peer, containerPort: 7011 }
            - { name: admin, containerPort: 7021 }
          startupProbe:
            httpGet: { path: /startupz, port: admin }
            periodSeconds: 2
            # Allow ten minutes to read a long log.
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /livez, port: admin }
            periodSeconds: 10
            failureThreshold: 3
          readinessProbe:
            httpGet: { path: /readyz, port: admin }
            periodSeconds: 2
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 10Gi } }
