{{- $name := .Release.Name }}
{{- $v := .Values }}
{{- $waitSeconds := include "kimberlite.waitSeconds" . | int64 }}
{{- $actions := $v.actions | default dict }}
{{- $restore := $v.restore }}
{{- $restoreKey := and $restore.from $restore.encrypted -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote $name }}
spec:
  serviceName: {{ quote $name }}
  # 3 or 5. Changing it does not change the members; see deploy/helm/kimberlite/README.md#grow-to-five-nodes.
  replicas: {{ $v.nodes }}
  # Start all pods together, because the first cannot become ready alone. An update still replaces one at a time.
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: {{ quote $name }} } }
  template:
    metadata:
      # A node is a client of the clusters that its tenants have moved to.
      labels: { app: {{ quote $name }}, kimberlite-client: "true" }
      annotations:
        kubectl.kubernetes.io/default-container: kimberlite
        {{- range $key, $value := $v.podAnnotations }}
        {{ toJson $key }}: {{ toJson $value }}
        {{- end }}
    spec:
      serviceAccountName: {{ quote $name }}
      {{- include "kimberlite.podSettings" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ add $waitSeconds 20 }}
      {{- if $v.onePerHost }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: { matchLabels: { app: {{ quote $name }} } }
      {{- end }}
      {{- if ne $v.zones.spread "none" }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          labelSelector: { matchLabels: { app: {{ quote $name }} } }
          {{- if eq $v.zones.spread "required" }}
          whenUnsatisfiable: DoNotSchedule
          # With fewer zones, one of them holds a majority.
          minDomains: 3
          {{- else }}
          whenUnsatisfiable: ScheduleAnyway
          {{- end }}
      {{- end }}
      volumes:
        # Only the sidecar mounts the nodes' keys. All five are listed, so that growth restarts no pod. Mode 288 is 0440.
        - name: shared
          secret: { secretName: {{ quote $name }}, defaultMode: 288 }
        - name: nodes
          projected:
            defaultMode: 288
            sources:
              {{- range until 5 }}
              - secret: { name: {{ $name }}-node-{{ . }}, optional: true }
              {{- end }}
        {{- if $v.certManager.issuerRef }}
        - name: issued
          projected:
            defaultMode: 288
            sources:
              {{- range until 5 }}
              - secret:
                  name: {{ $name }}-node-{{ . }}-tls
                  optional: true
                  items: [{ key: tls.crt, path: node-{{ . }}.pem }, { key: tls.key, path: node-{{ . }}-key.pem }]
              {{- end }}
        {{- end }}
        # Shows `prepare` which members exist. It holds no keys.
        - name: configs
          projected:
            defaultMode: 288
            sources:
              {{- range until 5 }}
              - secret: { name: {{ $name }}-node-{{ . }}, optional: true, items: [{ key: node-{{ . }}.yaml, path: node-{{ . }}.yaml }] }
              {{- end }}
        - name: account
          projected:
            sources:
              - serviceAccountToken: { path: token }
              - configMap: { name: kube-root-ca.crt }
        - { name: own, emptyDir: { medium: Memory } }
        - { name: permits, emptyDir: { medium: Memory } }
        {{- if $v.functions.source }}
        - { name: functions, configMap: { name: {{ include "kimberlite.functionsName" . }} } }
        {{- end }}
        {{- with $actions.signingKeySecret }}
        - name: signing-key
          secret: { secretName: {{ toJson . }}, defaultMode: 288, items: [{ key: signing-key.pem, path: signing-key.pem }] }
        {{- end }}
        {{- if $restoreKey }}
        # Optional, so that a restored cluster still starts after the secret is deleted.
        - name: restore-key
          secret: { secretName: {{ toJson $restore.secret }}, optional: true, defaultMode: 288, items: [{ key: backup.key, path: backup.key }] }
        {{- end }}
        {{- with $restore.claim }}
        - { name: restore, persistentVolumeClaim: { claimName: {{ toJson . }}, readOnly: true } }
        {{- end }}
      initContainers:
        # Gives the node its own files, also when they are renewed, and keeps the other nodes' keys from it.
        - name: sidecar
          restartPolicy: Always
          {{- include "kimberlite.containerSettings" . | nindent 10 }}
          command: [kimberlite, kubernetes, sidecar]
          args:
            - --replica=$(POD_INDEX)
            - --to=/etc/kimberlite
            - --permits=/run/kimberlite/permits
            - --account=/run/kimberlite/account
            - --zone=$(POD_ZONE)
            {{- if $v.zones.readNodes }}
            - --host=$(HOST_NAME)
            {{- end }}
            - {{ include "kimberlite.word" (print "--settings=" (include "kimberlite.settings" .)) }}
            {{- if $v.certManager.issuerRef }}
            - /run/kimberlite/issued
            {{- end }}
            - /run/kimberlite/nodes
            - /run/kimberlite/shared
          env:
            {{- include "kimberlite.podEnv" . | nindent 12 }}
            - { name: POD_ZONE, valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } } }
            - { name: HOST_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
          resources:
            requests: { cpu: 10m, memory: 128Mi }
            limits: { memory: 256Mi }
          volumeMounts:
            # No subPath, which would hide renewed certificates.
            - { name: shared, mountPath: /run/kimberlite/shared, readOnly: true }
            - { name: nodes, mountPath: /run/kimberlite/nodes, readOnly: true }
            {{- if $v.certManager.issuerRef }}
            - { name: issued, mountPath: /run/kimberlite/issued, readOnly: true }
            {{- end }}
            - { name: account, mountPath: /run/kimberlite/account, readOnly: true }
            - { name: permits, mountPath: /run/kimberlite/permits }
            - { name: own, mountPath: /etc/kimberlite }
          startupProbe:
            exec: { command: [test, -e, /etc/kimberlite/ready] }
            periodSeconds: 1
            failureThreshold: 600
        # Initializes the first volume of each pod. It never formats a later one.
        - name: prepare
          {{- include "kimberlite.containerSettings" . | nindent 10 }}
          command: [kimberlite, kubernetes, prepare]
          args:
            - --namespace=$(POD_NAMESPACE)
            - --record={{ $name }}-volumes
            - --configs=/run/kimberlite/configs
            - --permits=/run/kimberlite/permits
            - --account=/run/kimberlite/account
            {{- if $restore.from }}
            - --
            - {{ include "kimberlite.word" (print (ternary "" "/mnt/restore/" (empty $restore.claim)) $restore.from) }}
            {{- if toString $restore.before }}
            - --before={{ include "kimberlite.moment" $restore.before }}
            {{- else if ne (toString $restore.at) "latest" }}
            - {{ print "--at=" (include "kimberlite.moment" $restore.at) | toJson }}
            {{- end }}
            {{- if $restore.hold }}
            - --hold
            {{- end }}
            {{- if $restoreKey }}
            - --key-file=/run/kimberlite/restore-key/backup.key
            {{- end }}
            {{- end }}
          {{- with $restore.secret }}
          envFrom: [{ secretRef: { name: {{ toJson . }}, optional: true } }]
          {{- end }}
          env:
            {{- include "kimberlite.nodeEnv" . | nindent 12 }}
            # Only the secret of release 0.1.0 has this key. Its cluster is stopped for the move, so no peer shows that it exists.
            - { name: EXISTING_CLUSTER_ID, valueFrom: { secretKeyRef: { name: {{ quote $name }}, key: clusterId, optional: true } } }
          terminationMessagePolicy: FallbackToLogsOnError
          resources: {{ toJson $v.resources }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/kimberlite }
            - { name: own, mountPath: /etc/kimberlite, readOnly: true }
            - { name: configs, mountPath: /run/kimberlite/configs, readOnly: true }
            - { name: permits, mountPath: /run/kimberlite/permits, readOnly: true }
            - { name: account, mountPath: /run/kimberlite/account, readOnly: true }
            {{- if $restoreKey }}
            - { name: restore-key, mountPath: /run/kimberlite/restore-key, readOnly: true }
            {{- end }}
            {{- if $restore.claim }}
            - { name: restore, mountPath: /mnt/restore, readOnly: true }
            {{- end }}
      containers:
        - name: kimberlite
          {{- include "kimberlite.containerSettings" . | nindent 10 }}
          args: [start]
          {{- with $actions.envSecret }}
          envFrom: [{ secretRef: { name: {{ toJson . }} } }]
          {{- end }}
          env:
            {{- include "kimberlite.nodeEnv" . | nindent 12 }}
            {{- if $v.functions.source }}
            - { name: KIMBERLITE_FUNCTIONS, value: /srv/functions/functions.ts }
            {{- else if $v.functions.path }}
            - { name: KIMBERLITE_FUNCTIONS, value: {{ include "kimberlite.word" $v.functions.path }} }
            {{- end }}
            {{- with $actions.memoryMiB }}
            - { name: KIMBERLITE_ACTION_MEMORY_BYTES, value: {{ mul . 1048576 | quote }} }
            {{- end }}
            {{- if $actions.signingKeySecret }}
            - { name: KIMBERLITE_AUTH_SIGNING_KEY, value: /run/kimberlite/signing-key/signing-key.pem }
            {{- end }}
            {{- range $v.env }}
            - {{ toJson . }}
            {{- end }}
          # The limit sizes the cache; see docs/operations/sizing.md#memory.
          resources: {{ toJson $v.resources }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/kimberlite }
            - { name: own, mountPath: /etc/kimberlite, readOnly: true }
            {{- if $v.functions.source }}
            - { name: functions, mountPath: /srv/functions, readOnly: true }
            {{- end }}
            {{- if $actions.signingKeySecret }}
            - { name: signing-key, mountPath: /run/kimberlite/signing-key, readOnly: true }
            {{- end }}
          ports:
            - { name: client, containerPort: 7001 }
            - { name: admin, containerPort: 7021 }
          {{- if $waitSeconds }}
          # A rollout does not check the other pods, so each node waits until the cluster can spare it.
          lifecycle:
            preStop:
              exec: { command: [kimberlite, kubernetes, await-spare] }
          {{- end }}
          startupProbe:
            httpGet: { path: /startupz, port: admin, scheme: HTTPS }
            periodSeconds: 2
            # A start takes time in proportion to the state, and a restart would begin it again.
            failureThreshold: {{ div (add1 ($v.startupSeconds | default 86400)) 2 }}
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
        accessModes: [{{ $v.storage.accessMode }}]
        {{- with $v.storage.className }}
        storageClassName: {{ toJson . }}
        {{- end }}
        resources: { requests: { storage: {{ $v.storage.size }} } }
