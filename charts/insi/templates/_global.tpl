{{- /* The values under `global`, which a parent chart sets for all its dependencies. Those of this chart take precedence. */ -}}
{{- define "insi.global" -}}
{{- ternary dict (.Values.global | default dict) .Values.ignoreGlobal | toJson -}}
{{- end -}}

{{- /* global.imageRegistry, unless the release exists and does not use it. Its image may not be in that registry. */ -}}
{{- define "insi.globalRegistry" -}}
{{- $registry := (include "insi.global" . | fromJson).imageRegistry -}}
{{- if and $registry (not .Values.image.registry) -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "insi.fullname" .) -}}
{{- if or (not $running) (dig "metadata" "annotations" "insi.io/registry" "" $running) }}{{ $registry }}{{ end -}}
{{- end -}}
{{- end -}}

{{- /* The storage class, in the format of persistence.storageClass. That of an existing StatefulSet cannot change. */ -}}
{{- define "insi.storageClass" -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "insi.fullname" .) -}}
{{- if .Values.persistence.storageClass -}}
{{- .Values.persistence.storageClass -}}
{{- else if $running -}}
{{- range $running.spec.volumeClaimTemplates -}}
{{- if hasKey .spec "storageClassName" }}{{ .spec.storageClassName | default "-" }}{{ end -}}
{{- end -}}
{{- else -}}
{{- $global := include "insi.global" . | fromJson -}}
{{- $global.storageClass | default $global.defaultStorageClass | default "" -}}
{{- end -}}
{{- end -}}

{{- /* image.pullSecrets and global.imagePullSecrets. Parent charts list either names or objects. */ -}}
{{- define "insi.pullSecrets" -}}
{{- $secrets := .Values.image.pullSecrets -}}
{{- range (include "insi.global" . | fromJson).imagePullSecrets -}}
{{- $secrets = append $secrets (ternary . (dict "name" (toString .)) (kindIs "map" .)) -}}
{{- end -}}
{{- uniq $secrets | toYaml -}}
{{- end -}}

{{- /* pod.securityContext, without the IDs if OpenShift assigns them. With auto, nodes that already run with a user ID keep it. */ -}}
{{- define "insi.podSecurityContext" -}}
{{- $mode := (((include "insi.global" . | fromJson).compatibility).openshift).adaptSecurityContext | toString -}}
{{- $adapts := eq $mode "force" -}}
{{- if and (eq $mode "auto") (.Capabilities.APIVersions.Has "security.openshift.io/v1") -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "insi.fullname" .) -}}
{{- $adapts = not (dig "spec" "template" "spec" "securityContext" "runAsUser" "" $running) -}}
{{- end -}}
{{- $context := .Values.pod.securityContext -}}
{{- if $adapts }}{{ $context = omit $context "runAsUser" "runAsGroup" "fsGroup" }}{{ end -}}
{{- toYaml $context -}}
{{- end -}}
