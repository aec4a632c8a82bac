{{- $all := dict "root" . }}
{{- include "ledgermq.components" $all }}
{{- range append $all.groups $all.namesrv }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "ledgermq.metadata" (list . .name) | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "ledgermq.selector" . | nindent 6 }}
{{- end }}
