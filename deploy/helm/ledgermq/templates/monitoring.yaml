{{- $all := dict "root" . }}
{{- include "ledgermq.components" $all }}
{{- $monitoring := .Values.monitoring }}
{{- $component := dict "root" . "role" "monitoring" }}
{{- $labels := ternary "" (toYaml $monitoring.labels | nindent 4) (empty $monitoring.labels) }}
{{- /* The jobs have the names of deploy/prometheus/prometheus.yml, on which the alert ReplicaDown relies. */}}
{{- $jobs := dict
      "broker" (list (dict "name" "ledgermq" "path" "/metrics" "interval" "15s")
                     (dict "name" "ledgermq-topics" "path" "/metrics/topics" "interval" "1m"))
      "namesrv" (list (dict "name" "ledgermq-namesrv" "path" "/metrics" "interval" "15s")) }}
{{- range $server := ternary (append $all.groups $all.namesrv) list $monitoring.serviceMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "ledgermq.metadata" (list . .name) | nindent 2 }}
  {{- $labels }}
spec:
  selector:
    matchLabels:
      {{- include "ledgermq.selector" . | nindent 6 }}
  endpoints:
    {{- range get $jobs .role }}
    - port: metrics
      path: {{ .path }}
      interval: {{ .interval }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ .name }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
      {{- if has $.Values.security.mode (list "calling" "enforcing") }}
      scheme: https
      tlsConfig:
        serverName: {{ include "ledgermq.host" (list $ $server.name) }}
        ca:
          secret: {name: {{ $.Release.Name }}-tools-tls, key: ca.crt}
        cert:
          secret: {name: {{ $.Release.Name }}-tools-tls, key: tls.crt}
        keySecret: {name: {{ $.Release.Name }}-tools-tls, key: tls.key}
      {{- end }}
    {{- end }}
{{- end }}
{{- if $monitoring.alertRules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "ledgermq.metadata" (list $component (print .Release.Name "-alerts")) | nindent 2 }}
  {{- $labels }}
spec:
  {{- .Files.Get "files/rules.yml" | nindent 2 }}
{{- end }}
{{- if $monitoring.dashboards }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ledgermq.metadata" (list $component (print .Release.Name "-dashboards")) | nindent 2 }}
    {{- merge dict $monitoring.labels (dict "grafana_dashboard" "1") | toYaml | nindent 4 }}
data:
  {{- (.Files.Glob "files/grafana/*.json").AsConfig | nindent 2 }}
{{- end }}
