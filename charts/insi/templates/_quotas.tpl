{{- /* The quota of a tenant in bytes, or "unlimited". Arguments: the root, the tenant, and "disk" or "memory". */ -}}
{{- define "insi.quota" -}}
{{- $kind := index . 2 -}}
{{- $limits := (index . 1).limits | default dict -}}
{{- $defaults := get (index . 0).Values.config "entityDefaults" | default dict -}}
{{- $amount := dig (printf "%sBytes" $kind) (dig $kind (get (dict "disk" "1GiB" "memory" "250MiB") $kind) $defaults) $limits -}}
{{- include "insi.bytes" (toString $amount | nospace | replace "KB" "k" | trimSuffix "B") | default "unlimited" -}}
{{- end -}}

{{- /* The same quota as readable text. */ -}}
{{- define "insi.sizeText" -}}
{{- $text := toString . -}}
{{- $size := float64 . -}}
{{- range list "Ki" "Mi" "Gi" "Ti" -}}
{{- if ge $size 1024.0 }}{{ $size = divf $size 1024 }}{{ $text = printf "%v%s" (round $size 1) . }}{{ end -}}
{{- end -}}
{{- $text -}}
{{- end -}}

{{- /* The quotas for the notes, with warnings about those that the nodes cannot hold. */ -}}
{{- define "insi.quotaNotes" -}}
{{- with include "insi.tenants" . | fromJsonArray }}
{{- $disks := 0 }}
{{- $caches := 0 }}
{{- $largestCache := 0 }}

Each tenant can store this much. To change it, set tenants.NAME.limits.disk or tenants.NAME.limits.memory:
{{ range . }}
{{- $disk := include "insi.quota" (list $ . "disk") }}
{{- $cache := include "insi.quota" (list $ . "memory") }}
{{- $disks = add $disks (int64 $disk) }}
{{- $largestCache = max $largestCache (int64 $cache) }}
{{- /* Default quotas are not added up, because many tenants never use their cache. */}}
{{- if hasKey (.limits | default dict) "memoryBytes" }}{{ $caches = add $caches (int64 $cache) }}{{ end }}
  {{ printf "%-12s" .name }} disk {{ include "insi.sizeText" $disk }}, cache {{ include "insi.sizeText" $cache }}{{ if eq $disk "unlimited" }} (WARNING: it can fill the disks for all tenants){{ end }}
{{- end }}
{{- $diskRoom := mulf (include "insi.bytes" $.Values.persistence.size | int64) 0.8 | int64 }}
{{- if and $.Values.persistence.enabled $diskRoom (gt $disks $diskRoom) }}

WARNING: the disk quotas allow {{ include "insi.sizeText" $disks }}, but disks of {{ $.Values.persistence.size }} hold at most about {{ include "insi.sizeText" $diskRoom }}. Full disks stop the writes of all tenants. Lower the quotas, or see "Larger disks" in docs/KUBERNETES-OPERATIONS.md.
{{- end }}
{{- $limit := (get $.Values.resources "limits" | default dict).memory }}
{{- $cacheRoom := mulf (include "insi.bytes" $limit | int64) 0.15 | int64 }}
{{- $caches = max $caches $largestCache }}
{{- if and $cacheRoom (gt $caches $cacheRoom) }}

WARNING: the memory quotas allow {{ include "insi.sizeText" $caches }}, but pods of {{ $limit }} hold about {{ include "insi.sizeText" $cacheRoom }} of cache. Lower the quotas, or set resources.limits.memory to {{ include "insi.sizeText" (mul $caches 7) }}.
{{- end }}
{{- end }}
{{- end -}}
