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
          restartPolicy: OnFailure
          containers:
            - name: backup
              command:
                - sh
                - -c
                - |
                  {{- .Files.Get "files/backup.sh" | replace "$" "$$" | trim | nindent 18 }}
              {{- $args := list "backup.sh" .Values.clusterName (print "/var/lib/ledgermq/" .Release.Name) (toJson .Values.backup.keep) }}
              args: {{ concat $args .Values.groups | toJson }}
              {{- include "ledgermq.container" $all.backup | nindent 14 }}
{{- end }}
