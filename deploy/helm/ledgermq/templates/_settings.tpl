{{/*
The programs' settings. They are environment variables, so that they belong to a pod's revision: a pod that restarts
during a failed rollout keeps the settings that it had. Each template takes a component.
*/}}

{{/* external.host as it stands before a port: an IPv6 address is in brackets. Takes the root. */}}
{{- define "ledgermq.nodeHost" -}}
{{ ternary (printf "[%s]" .Values.external.host) .Values.external.host (contains ":" .Values.external.host) }}
{{- end -}}

{{- define "ledgermq.settings.broker" -}}
{{- $external := .root.Values.external -}}
{{- $host := include "ledgermq.siteHost" (list . .name) -}}
{{- $grpc := print $host ":8081" -}}
{{- $peers := list -}}
{{- range $index, $pod := .pods -}}
  {{- $peers = append $peers (printf "n%d-%s:40911" $index (include "ledgermq.siteHost" (list $ $pod))) -}}
{{- end -}}
brokerClusterName: {{ .root.Values.clusterName | quote }}
{{- with .root.clusterId }}
clusterId: {{ quote . }}
{{- end }}
brokerName: {{ .group | quote }}
brokerIP1: {{ include "ledgermq.siteHost" (list . "$(POD_NAME)") }}
storePathRootDir: /var/lib/ledgermq/store
httpPort: 5557
grpcServerPort: 8081
{{- if .first }}
# The other members come from the leader's log.
dLegerPeers: n$(POD_INDEX)-{{ include "ledgermq.siteHost" (list . "$(POD_NAME)") }}:40911
dLegerJoin: true
{{- else }}
# Every pod names all three replicas. A group then starts only if all three report an empty store.
dLegerPeers: {{ join ";" $peers }}
dLegerJoin: {{ .values.joinOnly }}
{{- end }}
dLegerSelfId: hostname
dLegerFoundOnce: {{ not .values.startAnew }}
exitWhenRemoved: false
{{- with ternary "$(POD_ZONE)" .site.zone (not (empty .site.zoneFromNode)) }}
zoneName: {{ quote . }}
{{- end }}
{{- with .site.preferredLeaderZone }}
preferredLeaderZone: {{ quote . }}
{{- end }}
{{- with .site.barredLeaderZones }}
barredLeaderZones: {{ join "," . | quote }}
{{- end }}
groupAddress: {{ $host }}:10911
groupAddressMode: external
shutdownDrainMs: {{ mul .values.drainSeconds 1000 }}
{{- if eq $external.type "NodePort" }}
{{- $node := include "ledgermq.nodeHost" .root }}
# The pod's index is the last digit of its port.
advertisedListeners: outside-{{ $node }}:{{ div .nodePort 10 }}$(POD_INDEX)
groupAdvertisedListeners: outside-{{ $node }}:{{ .groupNodePort }}
{{- $grpc = ternary (printf "%s:%d" $node (add1 .groupNodePort)) $grpc $external.grpc }}
{{- else if eq $external.type "LoadBalancer" }}
advertisedListeners: outside-$(POD_NAME).{{ $external.host }}:10911
groupAdvertisedListeners: outside-{{ .name }}.{{ $external.host }}:10911
{{- $grpc = ternary (printf "%s.%s:8081" .name $external.host) $grpc $external.grpc }}
{{- end }}
grpcAdvertisedAddress: {{ quote $grpc }}
{{- with .root.Values.archive }}
{{- if .url }}
archiveUrl: {{ quote .url }}
{{- end }}
{{- if .credentialsSecret }}
archiveCredentialsFile: /etc/ledgermq-archive/credentials
{{- end }}
{{- if .keySecret }}
archiveKeyFile: /etc/ledgermq-archive/keys
{{- end }}
{{- end }}
{{- if ne .root.Values.security.mode "disabled" }}
authorizationEnabled: true
initAuthenticationUserFile: /etc/ledgermq/admin.key
{{- end }}
{{- end -}}

{{- define "ledgermq.settings.namesrv" -}}
httpPort: 5557
kvConfigPath: /var/lib/ledgermq/namesrv/kvConfig.json
{{- if ne .root.Values.external.type "none" }}
listeners: "outside-[::]:9877"
{{- end }}
{{- end -}}

{{- define "ledgermq.settings.console" -}}
listenHost: "::"
dataDir: /var/lib/ledgermq/console
allowedHosts: {{ prepend .values.hosts (include "ledgermq.host" (list .root .name)) | join ";" | quote }}
{{- if and (ne .root.Values.security.mode "disabled") (not (hasKey .values.settings "accessKeyFile")) }}
accessKeyFile: /etc/ledgermq/admin.key
{{- end }}
{{- end -}}

{{/* The three modes are step1.conf, step2.conf and closed.conf of mqtls. */}}
{{- define "ledgermq.settings.common" -}}
{{- $mode := .root.Values.security.mode -}}
logFormat: {{ .root.Values.logFormat }}
{{- if and .root.Values.external.proxyProtocolFrom (ne .role "console") }}
proxyProtocolTrustedAddresses: {{ join ";" .root.Values.external.proxyProtocolFrom | quote }}
{{- end }}
{{- if ne $mode "disabled" }}
tls.enable: {{ ne $mode "permissive" }}
tls.server.mode: {{ ternary "enforcing" "permissive" (eq $mode "enforcing") }}
{{- range list "server" "client" }}
tls.{{ . }}.certPath: /etc/ledgermq/tls.crt
tls.{{ . }}.keyPath: /etc/ledgermq/tls.key
tls.{{ . }}.trustCertPath: /etc/ledgermq/ca.crt
{{- end }}
{{- if ne .role "console" }}
authenticationEnabled: true
aclPermissive: {{ ne $mode "enforcing" }}
innerClientAuthenticationCredentialsFile: /etc/ledgermq/cluster-key.json
{{- end }}
{{- end }}
{{- end -}}

{{/* Settings that users must not give even where the chart leaves them unset, with the reason. */}}
{{- define "ledgermq.reservedSettings" -}}
"a replica with a lost volume could start a second group; use maintenance and mqrecover": [trustEmptyStore]
"use the value clusterId": [clusterId]
"use joinOnly": [dLegerJoin]
"use startAnew": [dLegerFoundOnce]
"use drainSeconds": [shutdownDrainMs]
"use console.hosts": [allowedHosts]
"use the values under external": [advertisedListeners, groupAdvertisedListeners, listeners, routeListeners]
"use security.mode":
  [authenticationEnabled, authorizationEnabled, aclPermissive, dLegerTls, tls.enable, tls.server.mode, tls.config.file]
"a secret must not be part of a pod's specification":
  [initAuthenticationUser, innerClientAuthenticationCredentials, tls.server.keyPassword, tls.client.keyPassword]
"the chart's Services, probes and certificates depend on it":
  [listenPort, listenHost, httpHost, tls.http.mode, dLegerGroup]
{{- end -}}

{{/* A setting's name as the programs compare it in the environment. */}}
{{- define "ledgermq.settingId" -}}
{{ regexReplaceAll "[._]" . "" | lower }}
{{- end -}}

{{/* The entries of `env` for the chart's settings and the user's. */}}
{{- define "ledgermq.settings" -}}
  {{- $own := include (print "ledgermq.settings." .role) . -}}
  {{- $settings := print $own "\n" (include "ledgermq.settings.common" .) | fromYaml -}}
  {{- $taken := dict -}}
  {{- range keys $settings -}}
    {{- $_ := set $taken (include "ledgermq.settingId" .) "the chart sets it" -}}
  {{- end -}}
  {{- range $reason, $keys := include "ledgermq.reservedSettings" . | fromYaml -}}
    {{- range $keys -}}
      {{- $_ := set $taken (include "ledgermq.settingId" .) $reason -}}
    {{- end -}}
  {{- end -}}
  {{- range $key, $value := .values.settings -}}
    {{- $id := include "ledgermq.settingId" $key -}}
    {{- with get $taken $id -}}
      {{- fail (printf "The setting %s of %s is refused: %s." $key $.name .) -}}
    {{- end -}}
    {{- $_ := set $taken $id (print "it is also given as " $key) -}}
    {{- if kindIs "string" $value -}}
      {{- /* Kubernetes would expand $(NAME) in the user's text. */ -}}
      {{- $value = replace "$" "$$" $value -}}
    {{- else if and (kindIs "float64" $value) (ge (float64 $value) 9007199254740992.0) -}}
      {{- fail (printf "The setting %s of %s needs quotes: Helm rounds numbers from 2^53 on." $key $.name) -}}
    {{- end -}}
    {{- $_ := set $settings $key $value -}}
  {{- end -}}
  {{- $env := list -}}
  {{- range $key, $value := $settings -}}
    {{- $name := regexReplaceAll "([a-z]{2})([A-Z])" $key "${1}_${2}" | replace "." "_" -}}
    {{- /* toString would write a large number with an exponent. */ -}}
    {{- $text := ternary $value (toJson $value) (kindIs "string" $value) -}}
    {{- $env = append $env (dict "name" (printf "mq%s_%s" $.role $name | upper) "value" $text) -}}
  {{- end -}}
  {{- toYaml $env -}}
{{- end -}}
