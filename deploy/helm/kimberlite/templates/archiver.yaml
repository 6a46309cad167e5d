{{- $name := print .Release.Name "-archiver" }}
{{- with .Values.archiver }}
{{- $onVolume := not (hasPrefix "s3://" .to) }}
{{- $spool := .spool | default dict }}
{{- $hasSpoolClaim := and (dig "persistent" true $spool) (or .encrypt (not $onVolume)) }}
{{- if .enabled -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
spec:
  # An archive has one writer.
  replicas: 1
  strategy: { type: Recreate }
  selector: { matchLabels: { app: {{ $name }} } }
  template:
    metadata:
      labels: { app: {{ $name }} }
    spec:
      {{- with .serviceAccountName }}
      serviceAccountName: {{ toJson . }}
      {{- end }}
      {{- include "kimberlite.podSettings" $ | nindent 6 }}
      # The last upload may take 20 seconds.
      terminationGracePeriodSeconds: 30
      # Prefer a host without a node, so that one failure does not take both a replica and the archive.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: { matchLabels: { app: {{ quote $.Release.Name }} } }
      volumes:
        - name: credentials
          projected:
            defaultMode: 288
            sources:
              - secret: { name: {{ quote $.Release.Name }}, items: [{ key: ca.pem, path: ca.pem }] }
              - secret: { name: {{ $name }}, items: [{ key: token, path: token }] }
              {{- if .encrypt }}
              - secret: { name: {{ toJson .secret }}, items: [{ key: backup.key, path: backup.key }] }
              {{- end }}
        # Holds the log that is not yet in the store.
        {{- if $hasSpoolClaim }}
        - { name: spool, persistentVolumeClaim: { claimName: {{ $.Release.Name }}-spool } }
        {{- else }}
        - { name: spool, emptyDir: {} }
        {{- end }}
        {{- if $onVolume }}
        - { name: archive, persistentVolumeClaim: { claimName: {{ $.Release.Name }}-archive } }
        {{- end }}
      containers:
        - name: archiver
          {{- include "kimberlite.containerSettings" $ | nindent 10 }}
          args:
            - backup
            - --follow
            - --retain={{ .retain }}
            - --token-file=/etc/kimberlite/token
            - --spool-dir=/var/spool/kimberlite
            {{- if .encrypt }}
            - --key-file=/etc/kimberlite/backup.key
            {{- end }}
            {{- with $.Values.config.machine }}
            - {{ include "kimberlite.word" (print "--machine=" .) }}
            {{- end }}
            - {{ include "kimberlite.word" (print (ternary "/var/lib/kimberlite/" "" $onVolume) .to) }}
          {{- with .secret }}
          envFrom: [{ secretRef: { name: {{ toJson . }} } }]
          {{- end }}
          env:
            - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            {{- include "kimberlite.endpoints" $ | nindent 12 }}
          terminationMessagePolicy: FallbackToLogsOnError
          resources: {{ toJson .resources }}
          volumeMounts:
            - { name: credentials, mountPath: /etc/kimberlite, readOnly: true }
            - { name: spool, mountPath: /var/spool/kimberlite }
            {{- if $onVolume }}
            - { name: archive, mountPath: /var/lib/kimberlite }
            {{- end }}
{{- if $hasSpoolClaim }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $.Release.Name }}-spool
  # It may hold the only copy of some ops.
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
spec:
  accessModes: [{{ $spool.accessMode | default "ReadWriteOnce" }}]
  {{- with $spool.className | default $.Values.storage.className }}
  storageClassName: {{ toJson . }}
  {{- end }}
  resources: { requests: { storage: {{ $spool.size | default $.Values.storage.size }} } }
{{- end }}
{{- if $onVolume }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $.Release.Name }}-archive
  # The archive outlives the release.
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
spec:
  accessModes: [{{ .storage.accessMode }}]
  {{- with .storage.className }}
  storageClassName: {{ toJson . }}
  {{- end }}
  resources: { requests: { storage: {{ .storage.size }} } }
{{- end }}
{{- end }}
{{- end }}
