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
{{- with .Values.backup }}
{{- if eq .restore "never" }}
- name: INSI_BACKUP_RESTORE
  value: never
{{- else if and $.Values.reconciler.enabled (or .location .restoreFrom .existingClaim) }}
- name: INSI_BACKUP_WITNESS
  value: the reconciler
{{- end }}
{{- if and .enabled .archiveLog }}
- name: INSI_BACKUP_ARCHIVE_LOG
  value: 'true'
{{- end }}
{{- end }}
{{- if include "insi.restore.usesCheck" . }}
- name: INSI_BACKUP_CHECKED_BY
  value: {{ printf "the Job %s-backup-check" (include "insi.fullname" .) | quote }}
{{- else if and .Values.backup.enabled (eq .Values.backup.restore "never") }}
- name: INSI_BACKUP_CHECKED_BY
  value: {{ printf "the CronJob %s-backup" (include "insi.fullname" .) | quote }}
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

{{- /* The certificates that the pods trust for S3. The result is YAML with the lists `env`, `mounts` and `volumes`, or empty. */ -}}
{{- define "insi.restore.caBundle" -}}
{{- $secret := .Values.backup.caBundle.existingSecret -}}
{{- $configMap := .Values.backup.caBundle.existingConfigMap -}}
{{- if and $secret $configMap -}}
{{- fail "backup.caBundle.existingSecret and backup.caBundle.existingConfigMap are two places for the certificates: set only one of them." -}}
{{- end -}}
{{- if or $secret $configMap -}}
{{- $object := dict "name" (or $secret $configMap) "items" (list (dict "key" .Values.backup.caBundle.key "path" "ca.crt")) -}}
{{- $source := dict (ternary "configMap" "secret" (empty $secret)) $object -}}
env: [{ name: AWS_CA_BUNDLE, value: /run/insi/backup-ca/ca.crt }]
mounts: [{ name: backup-ca, mountPath: /run/insi/backup-ca, readOnly: true }]
volumes: [{ name: backup-ca, projected: { sources: [{{ toJson $source }}] } }]
{{- end -}}
{{- end -}}

{{- /* Variables keep their values when their Secret changes, so the key and the credentials are also files. Files override variables, so they
follow the same order: env wins over envFrom, and later entries win. The result is YAML with the lists `env`, `mounts` and `volumes`, and the
pod's `annotations`. It is empty if nothing can change. Arguments: the root, and the container's env and envFrom from the values. */ -}}
{{- define "insi.restore.variableFiles" -}}
{{- $sources := list -}}
{{- range index . 2 -}}
{{- if not .prefix -}}
{{- $sources = append $sources (ternary (dict "secret" .secretRef) (dict "configMap" .configMapRef) (hasKey . "secretRef")) -}}
{{- else if or (hasPrefix "AWS_" .prefix) (hasPrefix .prefix "AWS_") (hasPrefix .prefix "INSI_BACKUP_KEY") -}}
{{- $sources = list -}}
{{- end -}}
{{- end -}}
{{- $variables := dict -}}
{{- range concat (include "insi.restore.access" (index . 0) | fromYamlArray) (include "insi.env" (index . 1) | fromYamlArray) -}}
{{- if regexMatch "^(AWS_[A-Z0-9_]*[A-Z0-9]|INSI_BACKUP_KEY|(HTTPS?|NO)_PROXY|(https?|no)_proxy)$" .name }}{{ $_ := set $variables .name . }}{{ end -}}
{{- end -}}
{{- $single := list -}}
{{- $literals := dict -}}
{{- range $name, $variable := $variables -}}
{{- $from := $variable.valueFrom | default dict -}}
{{- with $from.secretKeyRef | default $from.configMapKeyRef -}}
{{- $source := set (omit . "key") "items" (list (dict "key" .key "path" $name)) -}}
{{- $single = append $single (dict (ternary "secret" "configMap" (hasKey $from "secretKeyRef")) $source) -}}
{{- else -}}
{{- $text := $variable.value | default "" -}}
{{- $_ := set $literals $name $text -}}
{{- /* A literal becomes a file by way of an annotation. Those are not expanded, and log collectors copy them. */ -}}
{{- if or $from (contains "$" $text) (contains "@" $text) (regexMatch "KEY|TOKEN" $name) }}{{ $sources = list }}{{ end -}}
{{- end -}}
{{- end -}}
{{- $annotations := dict -}}
{{- range $name, $text := ternary $literals dict (not (empty $sources)) -}}
{{- $_ := set $annotations (printf "env.insi.io/%s" $name) $text -}}
{{- $item := dict "path" $name "fieldRef" (dict "fieldPath" (printf "metadata.annotations['env.insi.io/%s']" $name)) -}}
{{- $single = append $single (dict "downwardAPI" (dict "items" (list $item))) -}}
{{- end -}}
{{- with concat $sources $single -}}
annotations: {{ toJson $annotations }}
env: [{ name: INSI_BACKUP_ENV_DIR, value: /run/insi/backup-env }]
mounts: [{ name: backup-env, mountPath: /run/insi/backup-env, readOnly: true }]
volumes: [{ name: backup-env, projected: { defaultMode: 0440, sources: {{ toJson . }} } }]
{{- end -}}
{{- end -}}

{{- /* Both of the above, with the same arguments and result. */ -}}
{{- define "insi.restore.files" -}}
{{- $bundle := include "insi.restore.caBundle" (index . 0) | fromYaml -}}
{{- $env := concat ($bundle.env | default list) (index . 1 | default list) -}}
{{- $files := include "insi.restore.variableFiles" (list (index . 0) $env (index . 2)) | fromYaml -}}
{{- range $name, $items := $bundle }}{{ $_ := set $files $name (concat (get $files $name | default list) $items) }}{{ end -}}
{{- toYaml $files -}}
{{- end -}}

{{- define "insi.restore.nodeFiles" -}}
{{- $backup := ternary .Values.backup dict (eq (include "insi.restore.usesS3" .) "true") -}}
{{- include "insi.restore.files" (list . (concat ($backup.env | default list) (.Values.pod.env | default list)) $backup.envFrom) -}}
{{- end -}}

{{- define "insi.restore.jobFiles" -}}
{{- include "insi.restore.files" (list . .Values.backup.env .Values.backup.envFrom) -}}
{{- end -}}
