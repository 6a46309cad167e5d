{{- with .Values.functions.source -}}
# Each version has its own name, so a change replaces one pod at a time and a broken module reaches only the first.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "kimberlite.functionsName" $ }}
  labels: { app: {{ $.Release.Name }}-functions }
  # A pod that an upgrade has not reached still needs the previous version to restart.
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
immutable: true
binaryData:
  functions.ts: {{ b64enc . | quote }}
{{- end }}
