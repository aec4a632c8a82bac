{{- $all := dict "root" . }}
{{- include "ledgermq.components" $all }}
{{- if .Values.backup.enabled }}
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "ledgermq.metadata" (list $all.backup $all.backup.name) | nindent 2 }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  timeZone: {{ .Values.timeZone | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: {{ int .Values.backup.deadlineSeconds }}
      template:
        metadata:
          {{- include "ledgermq.podMetadata" $all.backup | nindent 10 }}
        spec:
          {{- include "ledgermq.pod" $all.backup | nindent 10 }}
            - name: data
              persistentVolumeClaim: {claimName: {{ .Values.backup.existingClaim | quote }}}
          {{- /* Each group has a container, so that only a backup that failed is repeated. */}}
          restartPolicy: OnFailure
          containers:
            {{- range $all.groups }}
            - name: {{ .name }}
              command:
                - sh
                - -c
                - |
                  {{- $.Files.Get "files/backup.sh" | replace "$" "$$" | trim | nindent 18 }}
              args: {{ list "backup.sh" .group (print "/var/lib/ledgermq/" .name) (toJson $.Values.backup.keep) | toJson }}
              {{- include "ledgermq.container" $all.backup | nindent 14 }}
            {{- end }}
{{- end }}
