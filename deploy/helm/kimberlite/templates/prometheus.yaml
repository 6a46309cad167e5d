{{- with .Values.prometheus }}
{{- if .enabled }}
{{- $name := $.Release.Name }}
{{- $namespace := $.Release.Namespace -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ quote $name }}
  labels: {{ toJson .labels }}
spec:
  selector: { matchLabels: { app: {{ quote $name }} } }
  podMetricsEndpoints:
    - port: admin
      scheme: https
      interval: 5s
      # A pod that waits for its volume must show as down.
      filterRunning: false
      tlsConfig:
        ca: { secret: { name: {{ quote $name }}, key: ca.pem } }
        # Prometheus dials the pod's address, which no certificate has. They all have this name.
        serverName: localhost
      relabelings:
        - { action: replace, targetLabel: job, replacement: kimberlite }
        - { action: replace, targetLabel: release, replacement: {{ quote $name }} }
        - { action: replace, targetLabel: instance, sourceLabels: [pod] }
---
{{- /* The rules assume one cluster. Limit each metric in them to this release, and name it in each alert. */}}
{{- $metric := `\b((?:kimberlite|nodejs|process)_\w+|up)\b` }}
{{- $scope := printf `${1}{namespace="%s",release="%s",` $namespace $name }}
{{- $rules := $.Files.Get "files/alerts.yaml" | fromYaml }}
{{- range $rules.groups }}
{{- range .rules }}
{{- $braced := regexReplaceAll (print $metric `([^{]|$)`) .expr "${1}{}${2}" }}
{{- $_ := set . "expr" (regexReplaceAll (print $metric `\{`) $braced $scope | replace ",}" "}") }}
{{- $_ := set .labels "namespace" $namespace }}
{{- $_ := set .labels "release" $name }}
{{- $_ := set .annotations "runbook_url" (replace "deploy/runbook.md" $.Values.prometheus.runbookUrl .annotations.runbook_url) }}
{{- end }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ quote $name }}
  labels: {{ toJson .labels }}
spec:
  {{- toYaml $rules | nindent 2 }}
{{- end }}
{{- end }}
