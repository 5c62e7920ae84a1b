{{- /* What the nodes need in order to begin with the data in the backup location, and never with an empty cluster next to it. */ -}}

{{- /* Whether the nodes read S3. */ -}}
{{- define "insi.restore.usesS3" -}}
{{- with .Values.backup }}{{ if and (or .location .restoreFrom) (ne .restore "never") }}true{{ end }}{{ end -}}
{{- end -}}

{{- /* Whether they mount the claim. Most claims can only be used on one machine at a time, so they do that only for a restore. */ -}}
{{- define "insi.restore.usesClaim" -}}
{{- with .Values.backup }}{{ if and .existingClaim .restore (ne .restore "never") }}true{{ end }}{{ end -}}
{{- end -}}

{{- /* Whether a Job reads the claim for them instead. */ -}}
{{- define "insi.restore.usesCheck" -}}
{{- with .Values.backup }}{{ if and .enabled .existingClaim (not .restore) }}true{{ end }}{{ end -}}
{{- end -}}

{{- /* The variables of every pod that uses the location. They are not flags, because earlier images would reject those. */ -}}
{{- define "insi.restore.access" -}}
- name: INSI_BACKUP_OWNER
  value: {{ printf "%s/%s" .Release.Namespace (include "insi.fullname" .) | quote }}
{{- with .Values.backup.encryption.existingSecret }}
- name: INSI_BACKUP_KEY
  valueFrom:
    secretKeyRef:
      name: {{ toYaml . }}
      key: {{ $.Values.backup.encryption.key | toYaml }}
{{- end }}
{{- end -}}

{{- define "insi.restore.environment" -}}
{{- $usesS3 := include "insi.restore.usesS3" . -}}
{{- $usesClaim := include "insi.restore.usesClaim" . -}}
{{- if or $usesS3 $usesClaim .Values.backup.encryption.existingSecret }}
{{ include "insi.restore.access" . }}
{{- end }}
{{- if or $usesS3 $usesClaim }}
{{- $location := ternary "/run/insi/backups/" .Values.backup.location (eq $usesClaim "true") -}}
{{- $options := dict "location" $location "restore" .Values.backup.restore "restoreFrom" .Values.backup.restoreFrom "restoreCluster" .Values.backup.restoreCluster -}}
{{- range $name, $value := $options }}
{{- if $value }}{{ include "insi.options" (list "INSI_BACKUP" (dict $name $value)) }}{{ end }}
{{- end }}
{{- end }}
{{- if include "insi.restore.usesCheck" . }}
- name: INSI_BACKUP_CHECKED_BY
  value: {{ printf "the Job %s-backup-check" (include "insi.fullname" .) | quote }}
{{- end }}
{{- if $usesS3 }}
{{- $own := list "NODE_OPTIONS" -}}
{{- range .Values.pod.env }}{{ $own = append $own .name }}{{ end -}}
{{- range .Values.backup.env }}
{{- if not (or (has .name $own) (and (hasPrefix "INSI_" .name) (not (hasPrefix "INSI_BACKUP_KEY" .name)))) }}
{{ include "insi.env" (list .) }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}
