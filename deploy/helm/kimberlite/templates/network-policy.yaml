{{- with .Values.networkPolicy }}
{{- if .enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ quote $.Release.Name }}
spec:
  podSelector: { matchLabels: { app: {{ quote $.Release.Name }} } }
  policyTypes: [Ingress]
  ingress:
    # Only the cluster's own pods reach the peer ports (7011 + replica).
    - from:
        - podSelector: { matchLabels: { app: {{ quote $.Release.Name }} } }
    # A backup finds the nodes through a client port, and fetches the data from their admin ports.
    - from:
        - podSelector: { matchLabels: { app: {{ $.Release.Name }}-archiver } }
        {{- range .backups }}
        - {{ toJson . }}
        {{- end }}
      ports: [{ port: 7001 }, { port: 7021 }]
    {{- /* A rule with an empty `from` would admit every source. */}}
    {{- range $port, $sources := dict "7001" .clients "7021" .monitoring }}
    {{- if $sources }}
    - from:
        {{- range $sources }}
        - {{ toJson . }}
        {{- end }}
      ports: [{ port: {{ $port }} }]
    {{- end }}
    {{- end }}
{{- end }}
{{- end }}
