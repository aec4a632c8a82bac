{{- $all := dict "root" . }}
{{- include "ledgermq.components" $all }}
{{ include "ledgermq.statefulSet" $all.namesrv }}
      containers:
        - name: namesrv
          command: [mqnamesrv]
          ports:
            - {name: remoting, containerPort: 9876}
            - {name: http, containerPort: 5557}
          {{- /* Nodes keep sending new connections until they have learned that the pod terminates. */}}
          lifecycle:
            preStop:
              exec:
                command: [sleep, {{ .Values.broker.drainSeconds | int | quote }}]
          {{- include "ledgermq.probes" $all.namesrv | nindent 10 }}
          {{- include "ledgermq.container" $all.namesrv | nindent 10 }}
      terminationGracePeriodSeconds: {{ add .Values.broker.drainSeconds 30 }}
