{{- if .Values.certManager.issuerRef }}
{{- $name := .Release.Name }}
{{- $service := printf "%s.%s.svc" $name .Release.Namespace }}
{{- range until (int .Values.nodes) }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-node-{{ . }}
spec:
  secretName: {{ $name }}-node-{{ . }}-tls
  issuerRef: {{ toJson $.Values.certManager.issuerRef }}
  duration: {{ $.Values.certManager.duration }}
  commonName: {{ $name }}-{{ . }}
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
  usages: [digital signature, server auth, client auth]
  dnsNames:
    - {{ $name }}-{{ . }}.{{ $service }}
    - {{ include "kimberlite.peerName" $ }}
    - {{ quote $name }}
    - {{ $name }}.{{ $.Release.Namespace }}
    - {{ $service }}
    - {{ $service }}.cluster.local
    - localhost
    {{- range $.Values.config.allowedHosts }}
    - {{ toJson . }}
    {{- end }}
  ipAddresses: [127.0.0.1]
{{- end }}
{{- end }}
