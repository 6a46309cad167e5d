{{- /* The rules that values.schema.json cannot state, or cannot explain. */ -}}
{{- $v := .Values }}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$" .Release.Name) }}
{{- fail (printf "the release name %q cannot name a service; use up to 40 lower-case letters, digits and dashes, and start with a letter" .Release.Name) }}
{{- end }}
{{- if not $v.image }}
{{- fail "image is not set; build deploy/docker/Dockerfile, push it, and add --set image=REGISTRY/kimberlite:TAG" }}
{{- end }}
{{- range $key := list "clusterId" "replica" "replicas" "dataDir" "client" "peer" "admin" "advertisedClient" "advertisedAdmin" "tlsCert" "tlsKey" "tlsCa" "authKeys" "functions" "zone" "primaryZones" }}
{{- if hasKey $v.config $key }}
{{- fail (printf "config.%s is set, but the chart or the node's own file decides it; remove it, and see values.yaml for `functions` and `zones`" $key) }}
{{- end }}
{{- end }}
{{- if and $v.functions.source $v.functions.path }}
{{- fail "functions.source and functions.path are both set; remove one" }}
{{- end }}
{{- if and $v.archiver.enabled (not $v.archiver.secret) (or (hasPrefix "s3://" $v.archiver.to) $v.archiver.encrypt) }}
{{- fail "archiver.secret is not set; name a secret with the AWS_* variables for S3, and with backup.key unless archiver.encrypt is false" }}
{{- end }}
{{- with $v.restore }}
{{- if .from }}
{{- $isS3 := hasPrefix "s3://" .from }}
{{- if eq $isS3 (not (empty .claim)) }}
{{- fail (printf "restore.from is %q; give either s3://bucket/prefix, or a directory and restore.claim" .from) }}
{{- end }}
{{- if eq (toString .at | empty) (toString .before | empty) }}
{{- fail "all pods must restore the same state, so set either restore.at (a position, a time or latest) or restore.before" }}
{{- end }}
{{- if and (not .secret) (or $isS3 .encrypted) }}
{{- fail "restore.secret is not set; name a secret with the AWS_* variables for S3, and with backup.key unless restore.encrypted is false" }}
{{- end }}
{{- $isOwnStore := or $isS3 (eq .claim (print $.Release.Name "-archive")) }}
{{- if and $v.archiver.enabled $isOwnStore (eq (trimSuffix "/" .from) (trimSuffix "/" $v.archiver.to)) }}
{{- fail (printf "archiver.to and restore.from are both %q; a restored cluster needs a new archive, so change archiver.to" .from) }}
{{- end }}
{{- else if or .claim (toString .at) (toString .before) .secret }}
{{- fail "restore.from is not set, so the cluster would start empty; set it, or remove the other restore values" }}
{{- end }}
{{- end }}
