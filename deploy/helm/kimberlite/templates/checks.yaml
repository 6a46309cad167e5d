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
{{- if gt (len $v.functions.source) 1048576 }}
{{- fail (printf "functions.source has %d bytes, but a ConfigMap holds 1048576; set config.deploys=allow and use `kimberlite deploy`, or add the module to your image and set functions.path" (len $v.functions.source)) }}
{{- end }}
{{- /* A rollout begins with the last pod. One without the hook, as from release 0.3.0, stops even if the cluster needs it. */}}
{{- if and .Release.IsUpgrade (include "kimberlite.waitSeconds" . | int64) }}
{{- $count := dig "spec" "replicas" 0 (lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name) | int }}
{{- $unready := list }}
{{- $last := dict }}
{{- range until $count }}
{{- $podName := printf "%s-%d" $.Release.Name . }}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace $podName }}
{{- $last = dict "name" $podName }}
{{- range dig "status" "conditions" list $pod }}
{{- if and (eq .type "Ready") (eq .status "True") }}{{ $_ := set $last "isReady" true }}{{ end }}
{{- end }}
{{- range dig "spec" "containers" list $pod }}
{{- if dig "lifecycle" "preStop" nil . }}{{ $_ := set $last "waits" true }}{{ end }}
{{- end }}
{{- if not $last.isReady }}{{ $unready = append $unready $podName }}{{ end }}
{{- end }}
{{- if and $last.isReady (not $last.waits) (eq (len $unready) (div $count 2 | int)) }}
{{- fail (printf "the upgrade would restart %s while %s is not ready, and writes would stop; repair that first, or accept it with --set rollout.waitSeconds=0" $last.name (join " and " $unready)) }}
{{- end }}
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
{{- else if or .claim (toString .at) (toString .before) .secret .hold }}
{{- fail "restore.from is not set, so the cluster would start empty; set it, or remove the other restore values" }}
{{- end }}
{{- end }}
