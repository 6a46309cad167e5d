# Runs a cluster with TLS and tokens. Create its secrets first: see deploy/kubernetes/README.md.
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
    - { name: admin, port: 7021 }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: kimberlite
spec:
  podSelector: { matchLabels: { app: kimberlite } }
  policyTypes: [Ingress]
  ingress:
    # Only the cluster's own pods reach the peer ports (7011 + replica).
    - from:
        - podSelector: { matchLabels: { app: kimberlite } }
    - from:
        - podSelector: { matchLabels: { kimberlite-client: "true" } }
        - namespaceSelector: { matchLabels: { kimberlite-client: "true" } }
      ports: [{ port: 7001 }]
    - from:
        - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: monitoring } }
      ports: [{ port: 7021 }]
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
  # 3 or 5: the number of hosts given to `kimberlite init`.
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
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 20
      securityContext:
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        runAsNonRoot: true
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: { matchLabels: { app: kimberlite } }
      volumes:
        - name: config
          # Mode 0440.
          secret: { secretName: kimberlite, defaultMode: 288 }
      initContainers:
        - name: prepare
          image: kimberlite
          command: ["sh", "-c"]
          args:
            - |
              if [ -e "$KIMBERLITE_DATA_DIR/superblock" ]; then exit 0; fi
              if [ "$RECOVER" = "$POD_NAME" ]; then exec kimberlite recover --old-machine-is-gone; fi
              if [ "$FORMAT" = once ]; then exec kimberlite format; fi
              echo "The volume of $POD_NAME has no data. To create a cluster or recover the pod, see deploy/kubernetes/README.md." >&2
              exit 1
          # This secret exists only while an operator creates the cluster or recovers a pod.
          envFrom:
            - secretRef: { name: kimberlite-prepare, optional: true }
          env: &environment
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: POD_INDEX, valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } } }
            - { name: KIMBERLITE_CONFIG, value: "/etc/kimberlite/node-$(POD_INDEX).yaml" }
            # Use a subdirectory, because the mount point contains lost+found.
            - { name: KIMBERLITE_DATA_DIR, value: /var/lib/kimberlite/node }
            # The service and the probes need the same ports on every pod.
            - { name: KIMBERLITE_CLIENT, value: "0.0.0.0:7001" }
            - { name: KIMBERLITE_ADMIN, value: "0.0.0.0:7021" }
            - { name: KIMBERLITE_ADVERTISED_CLIENT, value: "wss://$(POD_NAME).kimberlite.$(POD_NAMESPACE).svc:7001" }
            - { name: KIMBERLITE_ADVERTISED_ADMIN, value: "https://$(POD_NAME).kimberlite.$(POD_NAMESPACE).svc:7021" }
            # For `recover` and `kubectl exec`. Any majority of three or five includes one of these pods.
            - name: KIMBERLITE_ENDPOINTS
              value: >-
                wss://kimberlite-0.kimberlite.$(POD_NAMESPACE).svc:7001,
                wss://kimberlite-1.kimberlite.$(POD_NAMESPACE).svc:7001,
                wss://kimberlite-2.kimberlite.$(POD_NAMESPACE).svc:7001
            - { name: KIMBERLITE_CA, value: /etc/kimberlite/ca.pem }
          # Enough for the default budget; see docs/operations/memory.md#sizing before SetBudget. The node reads the
          # limit and stops growth early if it is too low.
          resources: &resources
            requests: { cpu: "1", memory: 3Gi }
            limits: { memory: 3Gi }
          securityContext: &security
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts: &mounts
            - { name: data, mountPath: /var/lib/kimberlite }
            # No subPath, which would hide renewed certificates from the pod.
            - { name: config, mountPath: /etc/kimberlite, readOnly: true }
      containers:
        - name: kimberlite
          image: kimberlite
          args: ["start"]
          env: *environment
          resources: *resources
          securityContext: *security
          volumeMounts: *mounts
          ports:
            - { name: client, containerPort: 7001 }
            - { name: admin, containerPort: 7021 }
          startupProbe:
            httpGet: { path: /startupz, port: admin, scheme: HTTPS }
            periodSeconds: 2
            # Allow ten minutes to read a long log.
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /livez, port: admin, scheme: HTTPS }
            periodSeconds: 10
            failureThreshold: 3
          readinessProbe:
            httpGet: { path: /readyz, port: admin, scheme: HTTPS }
            periodSeconds: 2
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOncePod]
        resources: { requests: { storage: 10Gi } }
