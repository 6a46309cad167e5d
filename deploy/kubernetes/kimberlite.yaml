# Generated from deploy/helm/kimberlite by: UPDATE_CHART=1 npx vitest run test/e2e/kubernetes/chart
# Runs a cluster with TLS and tokens. Create its secrets first: see deploy/kubernetes/README.md.
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: "kimberlite"
spec:
  podSelector: { matchLabels: { app: "kimberlite" } }
  policyTypes: [Ingress]
  ingress:
    # Only the cluster's own pods reach the peer ports (7011 + replica).
    - from:
        - podSelector: { matchLabels: { app: "kimberlite" } }
    # A backup finds the nodes through a client port, and fetches the data from their admin ports.
    - from:
        - podSelector: { matchLabels: { app: kimberlite-archiver } }
        - {"podSelector":{"matchLabels":{"kimberlite-backup":"true"}}}
        - {"namespaceSelector":{"matchLabels":{"kimberlite-backup":"true"}}}
      ports: [{ port: 7001 }, { port: 7021 }]
    - from:
        - {"podSelector":{"matchLabels":{"kimberlite-client":"true"}}}
        - {"namespaceSelector":{"matchLabels":{"kimberlite-client":"true"}}}
      ports: [{ port: 7001 }]
    - from:
        - {"namespaceSelector":{"matchLabels":{"kubernetes.io/metadata.name":"monitoring"}}}
      ports: [{ port: 7021 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "kimberlite"
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: "kimberlite" } }
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: "kimberlite"
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: "kimberlite"
rules:
  # The record of the volumes that have held data. The pods create it, so that no apply or rollback resets it.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [kimberlite-volumes]
    verbs: [get, create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: "kimberlite"
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: "kimberlite" }
subjects: [{ kind: ServiceAccount, name: "kimberlite" }]
---
apiVersion: v1
kind: Service
metadata:
  name: "kimberlite"
  labels: { app: "kimberlite" }
spec:
  clusterIP: None
  # Replicas must resolve each other before they are ready, because readiness needs a majority.
  publishNotReadyAddresses: true
  selector: { app: "kimberlite" }
  ports:
    - { name: client, port: 7001 }
    - { name: admin, port: 7021 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "kimberlite"
spec:
  serviceName: "kimberlite"
  # 3 or 5. Changing it does not change the members; see deploy/helm/kimberlite/README.md#grow-to-five-nodes.
  replicas: 3
  # Start all pods together, because the first cannot become ready alone. An update still replaces one at a time.
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: "kimberlite" } }
  template:
    metadata:
      # A node is a client of the clusters that its tenants have moved to.
      labels: { app: "kimberlite", kimberlite-client: "true" }
      annotations:
        kubectl.kubernetes.io/default-container: kimberlite
    spec:
      serviceAccountName: "kimberlite"
      # Keep Kubernetes from setting variables such as KIMBERLITE_SERVICE_HOST.
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        runAsNonRoot: true
        seccompProfile: { type: RuntimeDefault }
      terminationGracePeriodSeconds: 3620
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: { matchLabels: { app: "kimberlite" } }
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          labelSelector: { matchLabels: { app: "kimberlite" } }
          whenUnsatisfiable: ScheduleAnyway
      volumes:
        # Only the sidecar mounts the nodes' keys. All five are listed, so that growth restarts no pod. Mode 288 is 0440.
        - name: shared
          secret: { secretName: "kimberlite", defaultMode: 288 }
        - name: nodes
          projected:
            defaultMode: 288
            sources:
              - secret: { name: kimberlite-node-0, optional: true }
              - secret: { name: kimberlite-node-1, optional: true }
              - secret: { name: kimberlite-node-2, optional: true }
              - secret: { name: kimberlite-node-3, optional: true }
              - secret: { name: kimberlite-node-4, optional: true }
        # Shows `prepare` which members exist. It holds no keys.
        - name: configs
          projected:
            defaultMode: 288
            sources:
              - secret: { name: kimberlite-node-0, optional: true, items: [{ key: node-0.yaml, path: node-0.yaml }] }
              - secret: { name: kimberlite-node-1, optional: true, items: [{ key: node-1.yaml, path: node-1.yaml }] }
              - secret: { name: kimberlite-node-2, optional: true, items: [{ key: node-2.yaml, path: node-2.yaml }] }
              - secret: { name: kimberlite-node-3, optional: true, items: [{ key: node-3.yaml, path: node-3.yaml }] }
              - secret: { name: kimberlite-node-4, optional: true, items: [{ key: node-4.yaml, path: node-4.yaml }] }
        - name: account
          projected:
            sources:
              - serviceAccountToken: { path: token }
              - configMap: { name: kube-root-ca.crt }
        - { name: own, emptyDir: { medium: Memory } }
        - { name: permits, emptyDir: { medium: Memory } }
      initContainers:
        # Gives the node its own files, also when they are renewed, and keeps the other nodes' keys from it.
        - name: sidecar
          restartPolicy: Always
          image: "kimberlite"
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          command: [kimberlite, kubernetes, sidecar]
          args:
            - --replica=$(POD_INDEX)
            - --to=/etc/kimberlite
            - --permits=/run/kimberlite/permits
            - --account=/run/kimberlite/account
            - --zone=$(POD_ZONE)
            - "--settings={}"
            - /run/kimberlite/nodes
            - /run/kimberlite/shared
          env:
            - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: POD_INDEX, valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } } }
            - name: KIMBERLITE_ENDPOINTS
              value: >-
                wss://kimberlite-0.kimberlite.$(POD_NAMESPACE).svc:7001,
                wss://kimberlite-1.kimberlite.$(POD_NAMESPACE).svc:7001,
                wss://kimberlite-2.kimberlite.$(POD_NAMESPACE).svc:7001
            - { name: KIMBERLITE_CA, value: /etc/kimberlite/ca.pem }
            - { name: POD_ZONE, valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } } }
            - { name: HOST_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
          resources:
            requests: { cpu: 10m, memory: 128Mi }
            limits: { memory: 256Mi }
          volumeMounts:
            # No subPath, which would hide renewed certificates.
            - { name: shared, mountPath: /run/kimberlite/shared, readOnly: true }
            - { name: nodes, mountPath: /run/kimberlite/nodes, readOnly: true }
            - { name: account, mountPath: /run/kimberlite/account, readOnly: true }
            - { name: permits, mountPath: /run/kimberlite/permits }
            - { name: own, mountPath: /etc/kimberlite }
          startupProbe:
            exec: { command: [test, -e, /etc/kimberlite/ready] }
            periodSeconds: 1
            failureThreshold: 600
        # Initializes the first volume of each pod. It never formats a later one.
        - name: prepare
          image: "kimberlite"
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          command: [kimberlite, kubernetes, prepare]
          args:
            - --namespace=$(POD_NAMESPACE)
            - --record=kimberlite-volumes
            - --configs=/run/kimberlite/configs
            - --permits=/run/kimberlite/permits
            - --account=/run/kimberlite/account
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: POD_INDEX, valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } } }
            - name: KIMBERLITE_ENDPOINTS
              value: >-
                wss://kimberlite-0.kimberlite.$(POD_NAMESPACE).svc:7001,
                wss://kimberlite-1.kimberlite.$(POD_NAMESPACE).svc:7001,
                wss://kimberlite-2.kimberlite.$(POD_NAMESPACE).svc:7001
            - { name: KIMBERLITE_CA, value: /etc/kimberlite/ca.pem }
            - { name: KIMBERLITE_CONFIG, value: "/etc/kimberlite/node-$(POD_INDEX).yaml" }
            # Use a subdirectory, because the mount point contains lost+found.
            - { name: KIMBERLITE_DATA_DIR, value: /var/lib/kimberlite/node }
            # The service and the probes need the same ports on every pod.
            - { name: KIMBERLITE_CLIENT, value: "0.0.0.0:7001" }
            - { name: KIMBERLITE_ADMIN, value: "0.0.0.0:7021" }
            - { name: KIMBERLITE_ADVERTISED_CLIENT, value: "wss://$(POD_NAME).kimberlite.$(POD_NAMESPACE).svc:7001" }
            - { name: KIMBERLITE_ADVERTISED_ADMIN, value: "https://$(POD_NAME).kimberlite.$(POD_NAMESPACE).svc:7021" }
            # Only the secret of release 0.1.0 has this key. Its cluster is stopped for the move, so no peer shows that it exists.
            - { name: EXISTING_CLUSTER_ID, valueFrom: { secretKeyRef: { name: "kimberlite", key: clusterId, optional: true } } }
          terminationMessagePolicy: FallbackToLogsOnError
          resources: {"limits":{"memory":"3Gi"},"requests":{"cpu":"1","memory":"3Gi"}}
          volumeMounts:
            - { name: data, mountPath: /var/lib/kimberlite }
            - { name: own, mountPath: /etc/kimberlite, readOnly: true }
            - { name: configs, mountPath: /run/kimberlite/configs, readOnly: true }
            - { name: permits, mountPath: /run/kimberlite/permits, readOnly: true }
            - { name: account, mountPath: /run/kimberlite/account, readOnly: true }
      containers:
        - name: kimberlite
          image: "kimberlite"
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          args: [start]
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: POD_INDEX, valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } } }
            - name: KIMBERLITE_ENDPOINTS
              value: >-
                wss://kimberlite-0.kimberlite.$(POD_NAMESPACE).svc:7001,
                wss://kimberlite-1.kimberlite.$(POD_NAMESPACE).svc:7001,
                wss://kimberlite-2.kimberlite.$(POD_NAMESPACE).svc:7001
            - { name: KIMBERLITE_CA, value: /etc/kimberlite/ca.pem }
            - { name: KIMBERLITE_CONFIG, value: "/etc/kimberlite/node-$(POD_INDEX).yaml" }
            # Use a subdirectory, because the mount point contains lost+found.
            - { name: KIMBERLITE_DATA_DIR, value: /var/lib/kimberlite/node }
            # The service and the probes need the same ports on every pod.
            - { name: KIMBERLITE_CLIENT, value: "0.0.0.0:7001" }
            - { name: KIMBERLITE_ADMIN, value: "0.0.0.0:7021" }
            - { name: KIMBERLITE_ADVERTISED_CLIENT, value: "wss://$(POD_NAME).kimberlite.$(POD_NAMESPACE).svc:7001" }
            - { name: KIMBERLITE_ADVERTISED_ADMIN, value: "https://$(POD_NAME).kimberlite.$(POD_NAMESPACE).svc:7021" }
          # The limit sizes the cache; see docs/operations/sizing.md#memory.
          resources: {"limits":{"memory":"3Gi"},"requests":{"cpu":"1","memory":"3Gi"}}
          volumeMounts:
            - { name: data, mountPath: /var/lib/kimberlite }
            - { name: own, mountPath: /etc/kimberlite, readOnly: true }
          ports:
            - { name: client, containerPort: 7001 }
            - { name: admin, containerPort: 7021 }
          # A rollout does not check the other pods, so each node waits until the cluster can spare it.
          lifecycle:
            preStop:
              exec: { command: [kimberlite, kubernetes, await-spare] }
          startupProbe:
            httpGet: { path: /startupz, port: admin, scheme: HTTPS }
            periodSeconds: 2
            # A start takes time in proportion to the state, and a restart would begin it again.
            failureThreshold: 43200
            terminationGracePeriodSeconds: 30
          livenessProbe:
            httpGet: { path: /livez, port: admin, scheme: HTTPS }
            periodSeconds: 10
            failureThreshold: 3
            terminationGracePeriodSeconds: 30
          readinessProbe:
            httpGet: { path: /readyz, port: admin, scheme: HTTPS }
            periodSeconds: 2
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOncePod]
        resources: { requests: { storage: 10Gi } }
