{{- /* The tenants that are not deleted as a JSON list, in the format that the reconciler reads (src/reconciler/tenant-list.ts). */ -}}
{{- define "insi.tenants" -}}
{{- $limitNames := dict "disk" "diskBytes" "memory" "memoryBytes" -}}
{{- $tenants := list -}}
{{- range $name, $values := .Values.tenants -}}
{{- if and (kindIs "map" $values) (not ($values | default dict).deleted) -}}
{{- $limits := dict -}}
{{- range $limit, $amount := $values.limits -}}
{{- if not (kindIs "invalid" $amount) -}}
{{- $_ := set $limits (get $limitNames $limit | default $limit) (ternary nil (include "insi.bytes" $amount | int64) (eq (toString $amount) "unlimited")) -}}
{{- end -}}
{{- end -}}
{{- $tenant := dict "name" $name "limits" $limits "keyFrom" nil -}}
{{- if kindIs "slice" $values.cacheDatabases }}{{ $_ := set $tenant "cacheDatabases" $values.cacheDatabases }}{{ end -}}
{{- if kindIs "bool" $values.flushProtection }}{{ $_ := set $tenant "flushProtection" $values.flushProtection }}{{ end -}}
{{- with $values.keyOverlap -}}
{{- $_ := set $tenant "keyOverlapMs" (mul (regexFind "[0-9]+" . | atoi) (get (dict "s" 1000 "m" 60000 "h" 3600000) (trunc -1 .))) -}}
{{- end -}}
{{- with $values.serviceAccounts }}{{ $_ := set $tenant "serviceAccounts" . }}{{ end -}}
{{- with $values.id }}{{ $_ := set $tenant "id" . }}{{ end -}}
{{- with $values.revoked }}{{ $_ := set $tenant "revoked" true }}{{ end -}}
{{- with $values.movedFrom }}{{ $_ := set $tenant "movedFrom" . }}{{ end -}}
{{- with $values.existingSecret -}}
{{- $_ := set $tenant "keyFrom" (merge dict (ternary . (dict "name" .) (kindIs "map" .)) (dict "namespace" $.Release.Namespace "key" "password")) -}}
{{- end -}}
{{- if or (kindIs "map" $values.secret) (not $values.existingSecret) -}}
{{- $usual := printf "%s-%s" (include "insi.fullname" $) ($name | lower | replace "_" "-") -}}
{{- $_ := set $tenant "secret" (merge dict ($values.secret | default dict) (dict "namespace" $.Release.Namespace "name" $usual)) -}}
{{- end -}}
{{- $tenants = append $tenants $tenant -}}
{{- end -}}
{{- end -}}
{{- if and .Values.defaultTenant .Values.reconciler.enabled (not (kindIs "map" (get .Values.tenants "default"))) -}}
{{- $default := dict "name" "default" "secret" (dict "namespace" .Release.Namespace "name" (printf "%s-default" (include "insi.fullname" .))) -}}
{{- $isWanted := and (not $tenants) (not (include "insi.deletedTenants" . | fromJsonArray)) -}}
{{- if not $isWanted -}}
{{- /* A release that has it keeps it when others are listed. But a tenant with an ID may be the same one under a new name. */ -}}
{{- $live := lookup "v1" "ConfigMap" .Release.Namespace (include "insi.fullname" .) | dig "data" "tenants.json" "{}" | fromJson -}}
{{- $isWanted = has $default ($live.tenants | default list) -}}
{{- range $tenants }}{{ if .id }}{{ $isWanted = false }}{{ end }}{{ end -}}
{{- end -}}
{{- if $isWanted }}{{ $tenants = append $tenants $default }}{{ end -}}
{{- end -}}
{{- toJson $tenants -}}
{{- end -}}

{{- /* Their names as a JSON list. */ -}}
{{- define "insi.deletedTenants" -}}
{{- $names := list -}}
{{- range $name, $values := .Values.tenants -}}
{{- if ($values | default dict).deleted }}{{ $names = append $names $name }}{{ end -}}
{{- end -}}
{{- toJson $names -}}
{{- end -}}

{{- /* Not empty if Helm sees that a namespace is missing or being deleted. Its objects would fail the whole release. Arguments: the root, the namespace. */ -}}
{{- define "insi.lacksNamespace" -}}
{{- $root := index . 0 -}}
{{- $name := index . 1 -}}
{{- /* A parent chart may create it during the installation. */ -}}
{{- $isCreated := or (eq $name $root.Release.Namespace) (and $root.Release.IsInstall (not $root.Chart.IsRoot)) -}}
{{- range $root.Values.extraObjects -}}
{{- $text := kindIs "string" . | ternary . (toYaml .) -}}
{{- /* Other objects can use templates that call this one. */ -}}
{{- $object := tpl (ternary $text "{}" (regexMatch `kind\W+Namespace\b` $text)) $root | fromYaml -}}
{{- if and (eq (toString $object.kind) "Namespace") (eq (dig "metadata" "name" "" $object) $name) }}{{ $isCreated = true }}{{ end -}}
{{- end -}}
{{- if and (not $isCreated) (ne (lookup "v1" "Namespace" "" $name | dig "status" "phase" "") "Active") -}}
{{- /* Without access to Kubernetes, nothing is found. With access, even an empty list has fields. */ -}}
{{- if lookup "v1" "ServiceAccount" $root.Release.Namespace "" }}true{{ end -}}
{{- end -}}
{{- end -}}

{{- /* As a JSON list. Their name has the release's namespace, because a copy of the release can name the same namespaces. */ -}}
{{- define "insi.caConfigMaps" -}}
{{- $all := list -}}
{{- range uniq (.Values.tls.caNamespaces | default list) -}}
{{- $all = append $all (dict "namespace" . "name" (printf "%s-ca.%s" (include "insi.fullname" $) $.Release.Namespace)) -}}
{{- end -}}
{{- toJson $all -}}
{{- end -}}

{{- /* The tenants, and the addresses for their Secrets. */ -}}
{{- define "insi.tenantList" -}}
{{- $s := ternary "s" "" (eq (include "insi.usesTls" .) "true") -}}
{{- $host := include "insi.host" . -}}
{{- $url := printf "http%s://%s.%s.svc.%s:%d" $s (include "insi.fullname" .) .Release.Namespace .Values.service.clusterDomain (int .Values.service.port) -}}
{{- $address := dict "host" $host "port" .Values.service.port "url" $url -}}
{{- if .Values.redis.enabled }}{{ $address = dict "host" $host "port" 6379 "url" $url "redisScheme" (printf "redis%s" $s) }}{{ end -}}
{{- $list := dict "address" $address "tenants" (include "insi.tenants" . | fromJsonArray) -}}
{{- with include "insi.deletedTenants" . | fromJsonArray }}{{ $_ := set $list "deleted" . }}{{ end -}}
{{- with include "insi.caConfigMaps" . | fromJsonArray }}{{ $_ := set $list "caConfigMaps" . }}{{ end -}}
{{- toPrettyJson $list -}}
{{- end -}}

{{- define "insi.validateTenants" -}}
{{- range $name, $values := .Values.tenants -}}
{{- if eq (toString ($values | default dict).strictTokens) "false" -}}
{{- fail (printf "tenants.%s.strictTokens=false has no effect, because a token only allows what it names: check your tokens (docs/TOKENS.md), and set the value to null." $name) -}}
{{- end -}}
{{- end -}}
{{- $tenants := include "insi.tenants" . | fromJsonArray -}}
{{- if and (or $tenants (include "insi.deletedTenants" . | fromJsonArray)) (not .Values.reconciler.enabled) -}}
{{- fail "tenants are created by the reconciler: set reconciler.enabled=true, or remove them from the values." -}}
{{- end -}}
{{- if and .Values.tls.caNamespaces (not (and .Values.tls.enabled .Values.reconciler.enabled)) -}}
{{- fail "tls.caNamespaces needs a CA that all nodes share, and the reconciler to write it: set tls.enabled and reconciler.enabled, or remove the namespaces." -}}
{{- end -}}
{{- $names := dict -}}
{{- range $tenant := $tenants -}}
{{- with .id -}}
{{- with get $names (lower .) }}{{ fail (printf "tenants.%s and tenants.%s have the same id: remove one of them." . $tenant.name) }}{{ end -}}
{{- $_ := set $names (lower .) $tenant.name -}}
{{- end -}}
{{- end -}}
{{- $accounts := dict -}}
{{- range $tenant := $tenants -}}
{{- range .serviceAccounts -}}
{{- $account := printf "%s/%s" .namespace .name -}}
{{- with get $accounts $account }}{{ fail (printf "the ServiceAccount %s is named in tenants.%s and again in tenants.%s: remove one of them." $account . $tenant.name) }}{{ end -}}
{{- $_ := set $accounts $account $tenant.name -}}
{{- end -}}
{{- end -}}
{{- if not .Values.reconciler.enabled -}}
{{- $trusted := lookup "v1" "ConfigMap" .Release.Namespace (include "insi.fullname" .) | dig "data" "service-accounts.json" "{}" | fromJson -}}
{{- if $trusted.tenants }}{{ fail "only the reconciler can sign out ServiceAccounts: remove serviceAccounts from all tenants before you set reconciler.enabled=false." }}{{ end -}}
{{- end -}}
{{- range .Values.pod.env -}}
{{- if hasPrefix "INSI_DEFAULT_API_KEY" (toString .name) }}{{ fail (printf "pod.env cannot set %s: use tenants.default.existingSecret instead." .name) }}{{ end -}}
{{- end -}}
{{- $uses := dict (printf "%s/%s" .Release.Namespace (include "insi.secret" .)) "the instance secret" -}}
{{- if .Values.tls.enabled }}{{ $_ := set $uses (printf "%s/%s" .Release.Namespace (include "insi.tlsSecret" .)) "the certificate" }}{{ end -}}
{{- /* Several tenants can have their keys in one Secret. */ -}}
{{- $keys := dict -}}
{{- range $tenant := $tenants -}}
{{- with .keyFrom -}}
{{- $secret := printf "%s/%s" .namespace .name -}}
{{- with get $uses $secret }}{{ fail (printf "tenants.%s cannot use the Secret %s, which contains %s: set another existingSecret." $tenant.name $secret .) }}{{ end -}}
{{- $_ := set $keys $secret (printf "the key of the tenant %s" $tenant.name) -}}
{{- end -}}
{{- end -}}
{{- $uses = merge $uses $keys -}}
{{- range $tenant := $tenants -}}
{{- with .secret -}}
{{- $secret := printf "%s/%s" .namespace .name -}}
{{- with get $uses $secret }}{{ fail (printf "the Secret %s contains %s: set tenants.%s.secret.name to another name." $secret . $tenant.name) }}{{ end -}}
{{- $_ := set $uses $secret (printf "the key of the tenant %s" $tenant.name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
