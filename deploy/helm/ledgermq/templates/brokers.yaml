{{- $all := dict "root" . }}
{{- include "ledgermq.components" $all }}
{{- range $all.groups }}
---
{{ include "ledgermq.statefulSet" . }}
      terminationGracePeriodSeconds: {{ add .values.quorumWaitSeconds .values.drainSeconds 30 }}
      containers:
        - name: broker
          command: [mqbroker]
          ports:
            - {name: remoting, containerPort: 10911}
            - {name: vip, containerPort: 10909}
            - {name: grpc, containerPort: 8081}
            - {name: raft, containerPort: 40911}
            - {name: http, containerPort: 5557}
          {{- /*
          A rolling update ignores the disruption budget, and deletes the last pod even while the first one is down.
          So a replica that serves (/groupz) waits until the quorum holds without it (/stopz). SIGTERM follows, on
          which the broker hands over its leadership and drains.
          */}}
          lifecycle:
            preStop:
              exec:
                command:
                  - timeout
                  - {{ .values.quorumWaitSeconds | int | quote }}
                  - sh
                  - -c
                  - |
                    {{- $.Files.Get "files/pre-stop.sh" | trim | nindent 20 }}
                  - pre-stop.sh
                  - 127.0.0.1:5557
                  {{- range .pods }}
                  - {{ include "ledgermq.host" (list $ .) }}:5557
                  {{- end }}
          {{- include "ledgermq.probes" . | nindent 10 }}
          {{- include "ledgermq.container" . | nindent 10 }}
{{- end }}
