{{/* A word of a container's command. Kubernetes would expand $(NAME) in it. */}}
{{- define "kimberlite.word" -}}
{{ . | replace "$" "$$" | toJson }}
{{- end }}

{{/* A position or a time. Helm reads a large number as a float, and would print an exponent. */}}
{{- define "kimberlite.moment" -}}
{{ if kindIs "string" . }}{{ . }}{{ else }}{{ int64 . }}{{ end }}
{{- end }}

{{/* Any majority of three or five nodes includes one of the first three pods, so growth leaves this list alone. */}}
{{- define "kimberlite.endpoints" -}}
{{- $name := .Release.Name -}}
- name: KIMBERLITE_ENDPOINTS
  value: >-
    wss://{{ $name }}-0.{{ $name }}.$(POD_NAMESPACE).svc:7001,
    wss://{{ $name }}-1.{{ $name }}.$(POD_NAMESPACE).svc:7001,
    wss://{{ $name }}-2.{{ $name }}.$(POD_NAMESPACE).svc:7001
- { name: KIMBERLITE_CA, value: /etc/kimberlite/ca.pem }
{{- end }}

{{- define "kimberlite.podEnv" -}}
- { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
- { name: POD_INDEX, valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } } }
{{ include "kimberlite.endpoints" . }}
{{- end }}

{{- define "kimberlite.nodeEnv" -}}
- { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
{{ include "kimberlite.podEnv" . }}
- { name: KIMBERLITE_CONFIG, value: "/etc/kimberlite/node-$(POD_INDEX).yaml" }
# Use a subdirectory, because the mount point contains lost+found.
- { name: KIMBERLITE_DATA_DIR, value: /var/lib/kimberlite/node }
# The service and the probes need the same ports on every pod.
- { name: KIMBERLITE_CLIENT, value: "0.0.0.0:7001" }
- { name: KIMBERLITE_ADMIN, value: "0.0.0.0:7021" }
- { name: KIMBERLITE_ADVERTISED_CLIENT, value: "wss://$(POD_NAME).{{ .Release.Name }}.$(POD_NAMESPACE).svc:7001" }
- { name: KIMBERLITE_ADVERTISED_ADMIN, value: "https://$(POD_NAME).{{ .Release.Name }}.$(POD_NAMESPACE).svc:7021" }
{{- end }}

{{- define "kimberlite.podSettings" -}}
# Keep Kubernetes from setting variables such as KIMBERLITE_SERVICE_HOST.
enableServiceLinks: false
automountServiceAccountToken: false
securityContext:
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  runAsNonRoot: true
  seccompProfile: { type: RuntimeDefault }
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $key }}
{{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{- define "kimberlite.containerSettings" -}}
image: {{ toJson .Values.image }}
securityContext:
  allowPrivilegeEscalation: false
  capabilities: { drop: [ALL] }
{{- end }}

{{/* The name in cert-manager's certificates by which peers recognize each other. */}}
{{- define "kimberlite.peerName" -}}
peer.{{ .Release.Name }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* The configuration keys that the sidecar adds to each node's file, as JSON. */}}
{{- define "kimberlite.settings" -}}
{{- $settings := deepCopy .Values.config }}
{{- with .Values.zones.primary }}{{ $_ := set $settings "primaryZones" . }}{{ end }}
{{- if .Values.certManager.issuerRef }}{{ $_ := set $settings "tlsPeerName" (include "kimberlite.peerName" .) }}{{ end }}
{{- toJson $settings }}
{{- end }}

{{/* `helm upgrade --reuse-values` leaves out the values that the previous chart lacked, so these have a default here too. */}}
{{- define "kimberlite.waitSeconds" -}}
{{ dig "rollout" "waitSeconds" 3600 .Values.AsMap | int64 }}
{{- end }}

{{- define "kimberlite.functionsName" -}}
{{ .Release.Name }}-functions-{{ sha256sum .Values.functions.source | trunc 10 }}
{{- end }}
