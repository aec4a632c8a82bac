openapi: 3.0.3
info:
  title: LedgerMQ console
  version: "1"
  description: |
    All that the pages of mqconsole use, so a script can do all that they do.

    Log in with `POST /session` and send its cookie from then on. Every POST needs `Content-Type: application/json` and an
    `Origin` that names the console. `x-role` is the least role that may call an operation; without it, viewer.
    Times are milliseconds since 1970. What is not known is `null`, never 0. Every GET has an ETag, and can be watched
    through `/events`.
servers:
  - url: /api/v1
security:
  - cookie: []

paths:
  # ---- a visit ----
  /session:
    get:
      summary: Who is logged in
      x-role: none
      security: []
      responses:
        "200": { $ref: "#/components/responses/Session" }
        default: { $ref: "#/components/responses/Problem" }
    post:
      summary: Log in
      description: Fails with 401 `wrongPassword`, and after five failures from one address with 429 `lockedOut`.
      x-role: none
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [user, password]
              properties:
                user: { type: string }
                password: { type: string, format: password }
      responses:
        "200": { $ref: "#/components/responses/Session" }
        default: { $ref: "#/components/responses/Problem" }
  /session/end:
    post:
      summary: Log out
      x-role: none
      security: []
      requestBody:
        required: true
        content: { application/json: { schema: { type: object } } }
      responses:
        "200": { $ref: "#/components/responses/Session" }
        default: { $ref: "#/components/responses/Problem" }
  /events:
    get:
      summary: The answers of other GETs, and from then on their changes
      description: |
        Server-sent events, at most two a second for each path. `see` counts the paths from 0.

        - `state`: `{"see":0,"status":200,"value":...}`, a whole answer or problem
        - `rows`: `{"see":0,"changes":[[["rows",3,"lag"],1204]]}`, ways into the answer before, and the new values there
        - `alive`: nothing has changed for some seconds
      x-role: viewer
      parameters:
        - name: see
          in: query
          required: true
          description: A path of this file with its query, such as `/topics?sort=-lag`.
          schema: { type: array, minItems: 1, maxItems: 16, items: { type: string } }
      responses:
        "200":
          description: The stream. It ends with the login.
          content: { text/event-stream: { schema: { type: string } } }
        default: { $ref: "#/components/responses/Problem" }

  # ---- what the mirror knows ----
  # Rates are per second; `...Millis` are durations.
  /overview:
    get:
      summary: Is anything wrong? Its curves are the series in, out, lag and sendP99 of /history.
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Overview'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /problems:
    get:
      summary: All problems, worst first, silenced ones last.
      parameters: [{$ref: '#/components/parameters/limit'}, {$ref: '#/components/parameters/after'}]
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Problems'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /silences:
    post:
      summary: Silence a problem for up to 30 days; 0 ends the silence.
      x-role: operator
      requestBody:
        content:
          application/json:
            schema: {required: [id, millis], properties: {id: {type: string}, millis: {type: integer}}}
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Silence'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /topics:
    get:
      summary: A window of the topics.
      parameters:
        - {name: type, in: query, schema: {type: string},
           description: 'types with commas, or `all`; default: all but retry, dlq and system'}
        - {name: trait, in: query, schema: {type: string},
           description: 'traits with commas, of which a topic needs one; `none` selects the topics without traits'}
        - $ref: '#/components/parameters/q'
        - $ref: '#/components/parameters/state'
        - $ref: '#/components/parameters/sort'
        - $ref: '#/components/parameters/limit'
        - $ref: '#/components/parameters/after'
        - $ref: '#/components/parameters/fields'
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Topics'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /topics/{topic}:
    get:
      summary: One row of /topics.
      parameters: [{$ref: '#/components/parameters/topic'}]
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Topic'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /topics/{topic}/groups:
    get:
      summary: Consumer management. The groups of a topic, worst first, each with its queues.
      parameters:
        - $ref: '#/components/parameters/topic'
        - $ref: '#/components/parameters/limit'
        - $ref: '#/components/parameters/after'
        - $ref: '#/components/parameters/queueAt'
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Readings'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /topics/{topic}/queues:
    get:
      summary: The queues of a topic.
      parameters:
        - $ref: '#/components/parameters/topic'
        - $ref: '#/components/parameters/limit'
        - $ref: '#/components/parameters/after'
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Queues'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /topics/{topic}/sample:
    get:
      summary: Up to 32 messages of a queue, without bodies. Which one hangs? Which key makes the queue hot?
      parameters:
        - $ref: '#/components/parameters/topic'
        - {name: broker, in: query, required: true, schema: {type: string}}
        - {name: queueId, in: query, required: true, schema: {type: integer}}
        - {name: offset, in: query, schema: {type: integer}, description: 'default: the newest messages'}
        - {name: position, in: query, schema: {type: integer}, description: 'instead: the one that lies there in the log'}
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Sample'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /topics/{topic}/clients:
    get:
      summary: Who has sent the newest messages, and the producers that are connected to the topic's brokers.
      parameters: [{$ref: '#/components/parameters/topic'}]
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Producers'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /topics/{topic}/route:
    get:
      summary: What the nameservers tell clients.
      parameters: [{$ref: '#/components/parameters/topic'}]
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Route'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /topics/{topic}/settings:
    get:
      summary: The topic's settings and attributes on each broker group.
      parameters: [{$ref: '#/components/parameters/topic'}]
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Settings'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /groups:
    get:
      summary: A window of the consumer groups.
      parameters:
        - $ref: '#/components/parameters/q'
        - $ref: '#/components/parameters/state'
        - $ref: '#/components/parameters/sort'
        - $ref: '#/components/parameters/limit'
        - $ref: '#/components/parameters/after'
        - $ref: '#/components/parameters/fields'
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Groups'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /groups/{group}:
    get:
      summary: One row of /groups, with `diagnosis`.
      parameters: [{$ref: '#/components/parameters/group'}]
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Group'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /groups/{group}/queues:
    get:
      summary: The topics of a group, worst first, each with its queues.
      parameters:
        - $ref: '#/components/parameters/group'
        - $ref: '#/components/parameters/limit'
        - $ref: '#/components/parameters/after'
        - $ref: '#/components/parameters/queueAt'
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Readings'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /groups/{group}/clients:
    get:
      summary: The members of a group.
      parameters: [{$ref: '#/components/parameters/group'}]
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Consumers'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /groups/{group}/clients/{client}/stack:
    get:
      summary: What the threads of a client do, in its own words.
      parameters:
        - $ref: '#/components/parameters/group'
        - {name: client, in: path, required: true, schema: {type: string}}
        - {name: messageId, in: query, schema: {type: string}, description: whose thread is looked for}
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Stack'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /cluster:
    get:
      summary: Broker groups with their replicas, and nameservers.
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Cluster'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /cluster/failovers:
    get:
      summary: The terms of the leaders of all broker groups, newest first.
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Terms'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /cluster/migrations:
    get:
      summary: The migrations from RocketMQ into the groups of the setting `migrationTargets`.
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Migrations'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /cluster/scaling:
    get:
      summary: The static queues of each broker group, and how far its retirement is.
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Scaling'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /cluster/{broker}/replicas:
    get:
      summary: One broker group of /cluster.
      parameters: [{$ref: '#/components/parameters/broker'}]
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/BrokerGroup'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /cluster/{broker}/settings:
    get:
      summary: The configuration of a replica.
      parameters:
        - $ref: '#/components/parameters/broker'
        - {name: address, in: query, schema: {type: string}, description: 'of a replica; default: the leader'}
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Settings'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /quotas:
    get:
      summary: The quotas of each broker group. The actions setQuota and deleteQuota change them.
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Quotas'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /accounts/users:
    get:
      summary: The users of each broker group. The actions createUser, changeUser and deleteUser change them.
      x-role: admin
      parameters:
        - {name: q, in: query, schema: {type: string}, description: a part of the name of a user or role}
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/BrokerUsers'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /accounts/users/{user}/connections:
    get:
      summary: The connections on which this user has signed a request, at every replica.
      x-role: admin
      parameters:
        - {name: user, in: path, required: true, schema: {type: string}}
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Connections'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /accounts/rules:
    get:
      summary: The rules of each broker group. The actions setRule and deleteRule change them.
      x-role: admin
      parameters:
        - {name: q, in: query, schema: {type: string}, description: a part of the name of a user or role}
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/BrokerRules'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /doctor:
    get:
      summary: The findings of `mqadmin doctor`. Each call asks all servers anew.
      parameters:
        - {name: backupHours, in: query, schema: {type: integer}, description: 'how old a backup may be; default: 48'}
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Doctor'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /history:
    get:
      summary: Curves. Points of 10 s for an hour, of a minute for a day; older ones from `prometheusUrl`.
      parameters:
        - name: series
          in: query
          required: true
          schema: {type: string}
          description: >
            Up to 16, with commas. Of the cluster: in, out, lag, sendP99 (ms), deadLetters. Else
            broker:B:{in,out,sendP99,fsyncP99}, topic:T:{in,out,lag}, group:G:{in,out,lag,clients,deadLetters},
            and reading:T@G:lag for one group on one topic.
        - {name: from, in: query, schema: {type: integer}, description: 'below 0: ms before now; default -3600000'}
        - {name: to, in: query, schema: {type: integer}, description: 'default: now'}
        - {name: step, in: query, schema: {type: integer}, description: ms; rounded up to what is kept}
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/History'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /search:
    get:
      summary: Topics, groups, clients and broker groups whose name contains `q`; up to 8 of each, the best first.
      parameters: [{$ref: '#/components/parameters/q'}]
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Names'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /model:
    get:
      summary: The settings that topics, consumer groups, quotas and users have, and those of retention.
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Model'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /capabilities:
    get:
      summary: What the brokers can do, and how the console itself is.
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Capabilities'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /support:
    get:
      summary: A support bundle, without secrets and message bodies.
      description: An admin also gets `console`, and the members that `mqadmin supportBundle` writes.
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Support'}}}}
        default: {$ref: '#/components/responses/Problem'}

  # ---- messages ----
  /messages:
    get:
      summary: One page of messages, newest first. Needs a topic or a key.
      description: >
        A key is looked up in the brokers' indexes; without one the topic is read. A page ends at its limit, its
        budget, 2 MiB of rows, 64 MiB read, or a fifth of requestTimeoutMs.
        The timers that wait for the topic come last, if there is a key, text, field or sql.
        `text` and `field` are not for viewers, unless viewerSeesBodies.
        Rows with `whole` are what `mqadmin importMessages` reads.
      parameters:
        - {name: topic, in: query, schema: {type: string}, description: '* reads all, one after another'}
        - {name: key, in: query, schema: {type: string}, description: 'a key, or an id of either kind'}
        - {name: tag, in: query, schema: {type: string}, description: 'a || b'}
        - {name: broker, in: query, schema: {type: string}, description: 'its name'}
        - {name: queueId, in: query, schema: {type: integer}, description: 'at each broker'}
        - {name: minOffset, in: query, schema: {type: integer}, description: 'in each queue, this offset or later'}
        - {name: maxOffset, in: query, schema: {type: integer}, description: 'this offset or earlier'}
        - {name: text, in: query, schema: {type: string}, description: 'in the body or a property; ignores ASCII case'}
        - {name: field, in: query, schema: {type: string}, description: 'of a JSON body: order.id=7'}
        - {name: sql, in: query, schema: {type: string}, description: 'a condition on the properties, as in filters'}
        - {name: charset, in: query, schema: {type: string}, description: 'of bodies and properties (UTF-8)'}
        - {name: from, in: query, schema: {type: integer}, description: 'stored then or later'}
        - {name: to, in: query, schema: {type: integer}, description: 'stored then or earlier'}
        - {name: limit, in: query, schema: {type: integer}, description: 'rows, 1 to 500 (50)'}
        - {name: budget, in: query, schema: {type: integer}, description: 'messages to scan, up to 1000000 (20000)'}
        - {name: next, in: query, schema: {type: string}, description: 'of the page before'}
        - {name: whole, in: query, schema: {type: boolean}, description: 'rows with properties and body'}
        - {name: scan, in: query, schema: {type: boolean}, description: 'read the topic, even for a key'}
        - {name: since, in: query, schema: {type: string}, description: 'the `head` of an earlier scan'}
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Messages'}}}}
        default: {$ref: '#/components/responses/Problem'}
    post:
      summary: Send a message. It is the plan sendMessage, made and applied in one call.
      x-role: operator
      requestBody:
        content:
          application/json:
            schema:
              required: [topic, body]
              properties:
                topic: {type: string}
                body: {type: string}
                tag: {type: string}
                keys: {type: string}
                properties: {type: object, additionalProperties: {type: string}, description: no reserved names}
                delay: {type: string, description: 'with a unit: 30s, 10m, 2h, 1d'}
                broker: {type: string}
                queueId: {type: integer}
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Plan'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /messages/{id}:
    get:
      summary: A message with its properties, and up to 64 KiB of its body.
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}, description: 'of either kind, or a key'}
        - {name: topic, in: query, schema: {type: string}, description: 'where to look for it (all)'}
        - {name: charset, in: query, schema: {type: string}, description: 'of bodies and properties (UTF-8)'}
        - {name: partFrom, in: query, schema: {type: integer}, description: 'the first of these bytes (0)'}
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Message'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /messages/{id}/body:
    get:
      summary: The whole body, inflated. Not for viewers, unless viewerSeesBodies.
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}, description: 'of either kind, or a key'}
        - {name: topic, in: query, schema: {type: string}, description: 'where to look for it (all)'}
      responses:
        '200': {description: OK, content: {application/octet-stream: {schema: {type: string, format: binary}}}}
        default: {$ref: '#/components/responses/Problem'}
  /messages/{id}/life:
    get:
      summary: What has happened to it, as `mqadmin message describe --json` tells it (docs/operate/consumer-lag.md).
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}, description: 'of either kind, or a key'}
        - {name: topic, in: query, schema: {type: string}, description: 'where to look for it (all)'}
        - {name: traceTopic, in: query, schema: {type: string}, description: 'RMQ_SYS_TRACE_TOPIC'}
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Life'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /timers:
    get:
      summary: The delayed messages that are due first. The action cancelTimers cancels them.
      parameters:
        - {name: topic, in: query, schema: {type: string}, description: 'without it, all, and rows have no keys or tags'}
        - {name: id, in: query, schema: {type: string}, description: 'that the sender gave'}
        - {name: key, in: query, schema: {type: string}, description: 'needs a topic'}
        - {name: limit, in: query, schema: {type: integer}, description: 'rows of a state per broker group, to 999 (200)'}
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Waiting'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /transactions:
    get:
      summary: >
        The oldest transactions that were given up, and the oldest undecided ones. The actions resumeTransaction,
        commitTransaction and rollbackTransaction end them.
      parameters:
        - {name: topic, in: query, schema: {type: string}, description: 'without it, all, and rows have no keys or tags'}
        - {name: id, in: query, schema: {type: string}, description: 'that the sender gave'}
        - {name: key, in: query, schema: {type: string}, description: 'needs a topic'}
        - {name: limit, in: query, schema: {type: integer}, description: 'rows of a state per broker group, to 999 (200)'}
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Waiting'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /dead-letters:
    get:
      summary: The 50 groups with the newest dead letters.
      parameters: [{$ref: '#/components/parameters/q'}]
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/DeadLetterGroups'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /dead-letters/{group}:
    get:
      summary: How many a group has, and had at earlier times.
      parameters:
        - $ref: '#/components/parameters/group'
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/DeadLetters'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /dead-letters/{group}/messages:
    get:
      summary: As /messages, with `state` and `lastError`.
      parameters:
        - $ref: '#/components/parameters/group'
        - {name: key, in: query, schema: {type: string}, description: 'a key, or an id of either kind'}
        - {name: tag, in: query, schema: {type: string}, description: 'a || b'}
        - {name: broker, in: query, schema: {type: string}, description: 'its name'}
        - {name: queueId, in: query, schema: {type: integer}, description: 'at each broker'}
        - {name: minOffset, in: query, schema: {type: integer}, description: 'in each queue, this offset or later'}
        - {name: maxOffset, in: query, schema: {type: integer}, description: 'this offset or earlier'}
        - {name: text, in: query, schema: {type: string}, description: 'in the body or a property; ignores ASCII case'}
        - {name: field, in: query, schema: {type: string}, description: 'of a JSON body: order.id=7'}
        - {name: sql, in: query, schema: {type: string}, description: 'a condition on the properties, as in filters'}
        - {name: charset, in: query, schema: {type: string}, description: 'of bodies and properties (UTF-8)'}
        - {name: from, in: query, schema: {type: integer}, description: 'stored then or later'}
        - {name: to, in: query, schema: {type: integer}, description: 'stored then or earlier'}
        - {name: limit, in: query, schema: {type: integer}, description: 'rows, 1 to 500 (50)'}
        - {name: budget, in: query, schema: {type: integer}, description: 'messages to scan, up to 1000000 (20000)'}
        - {name: next, in: query, schema: {type: string}, description: 'of the page before'}
        - {name: whole, in: query, schema: {type: boolean}, description: 'rows with properties and body'}
        - {name: traceTopic, in: query, schema: {type: string}, description: 'RMQ_SYS_TRACE_TOPIC'}
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Messages'}}}}
        default: {$ref: '#/components/responses/Problem'}

  # ---- changes ----
  /actions:
    get:
      summary: What plans can do, with the least risk of each
      x-role: viewer
      responses:
        "200":
          description: OK
          content: { application/json: { schema: { $ref: "#/components/schemas/Actions" } } }
        default: { $ref: "#/components/responses/Problem" }
  /plans:
    get:
      summary: The user's plans that wait to be applied
      x-role: operator
      responses:
        "200":
          description: OK
          content: { application/json: { schema: { $ref: "#/components/schemas/Changes" } } }
        default: { $ref: "#/components/responses/Problem" }
    post:
      summary: Make a plan. Nothing changes
      x-role: operator
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [action, args]
              properties:
                action: { type: string, example: skipBacklog }
                args: { type: object, description: docs/reference/console-api.md names those of each action. }
      responses:
        "200":
          description: OK
          content: { application/json: { schema: { $ref: "#/components/schemas/Plan" } } }
        default: { $ref: "#/components/responses/Problem" }
  /plans/{id}:
    get:
      summary: A plan that waits
      x-role: operator
      parameters: [{ name: id, in: path, required: true, schema: { type: string } }]
      responses:
        "200":
          description: OK
          content: { application/json: { schema: { $ref: "#/components/schemas/Plan" } } }
        default: { $ref: "#/components/responses/Problem" }
  /plans/{id}/apply:
    post:
      summary: Apply one's own plan, once
      x-role: operator
      description: |
        200 says that brokers were told, not that they obeyed: see `result`. After a problem this request has changed
        nothing: 400 `notConfirmed`, 403 `notYourPlan` or `readOnly`, 404 `noSuchPlan`, 409 `alreadyApplied` or
        `outdated`, 503 `busy` or `notRecorded`. The user needs the plan's `role`.
      parameters: [{ name: id, in: path, required: true, schema: { type: string } }]
      requestBody:
        required: true
        content: { application/json: { schema: { type: object, properties: { confirm: { type: string } } } } }
      responses:
        "200":
          description: OK
          content: { application/json: { schema: { $ref: "#/components/schemas/Plan" } } }
        "409":
          description: With `outdated` comes a new plan.
          content:
            application/problem+json:
              schema:
                allOf:
                  - $ref: "#/components/schemas/Error"
                  - { type: object, properties: { plan: { $ref: "#/components/schemas/Plan" } } }
        default: { $ref: "#/components/responses/Problem" }
  /changes:
    get:
      summary: The newest 1,000 changes of the audit log, newest first
      x-role: viewer
      parameters:
        - { name: after, in: query, schema: { type: integer } }
        - { name: limit, in: query, schema: { type: integer } }
      responses:
        "200":
          description: OK
          content: { application/json: { schema: { $ref: "#/components/schemas/Changes" } } }
        default: { $ref: "#/components/responses/Problem" }
  /changes/{id}:
    get:
      summary: A change with its arguments and steps
      description: A change of users or rules needs an admin. The argument `password` is never recorded.
      x-role: operator
      parameters: [{ name: id, in: path, required: true, schema: { type: string } }]
      responses:
        "200":
          description: OK
          content: { application/json: { schema: { $ref: "#/components/schemas/Plan" } } }
        default: { $ref: "#/components/responses/Problem" }
  /topics/{topic}/relays:
    get:
      summary: The relays from and into a topic, and changes of its queues that are under way, for each broker group
      x-role: viewer
      parameters: [{ $ref: "#/components/parameters/topic" }]
      responses:
        "200":
          description: OK
          content: { application/json: { schema: { $ref: "#/components/schemas/Relays" } } }
        default: { $ref: "#/components/responses/Problem" }
  /definitions:
    get:
      summary: Topics, groups and quotas, as the action importDefinitions takes them
      x-role: viewer
      parameters:
        - { name: cluster, in: query, schema: { type: string } }
        - { name: topic, in: query, schema: { type: string } }
      responses:
        "200":
          description: OK
          content: { application/json: { schema: { $ref: "#/components/schemas/Definitions" } } }
        default: { $ref: "#/components/responses/Problem" }
  /users:
    get:
      summary: The users file, without its hashes
      x-role: admin
      responses:
        "200":
          description: OK
          content: { application/json: { schema: { $ref: "#/components/schemas/Users" } } }
        default: { $ref: "#/components/responses/Problem" }

components:
  securitySchemes:
    cookie: { type: apiKey, in: cookie, name: mqconsole8082, description: The number is the setting listenPort. }
  parameters:
    topic: {name: topic, in: path, required: true, schema: {type: string}}
    group: {name: group, in: path, required: true, schema: {type: string}}
    broker: {name: broker, in: path, required: true, schema: {type: string}}
    q: {name: q, in: query, schema: {type: string}, description: a part of the name in any case}
    state: {name: state, in: query, schema: {type: string}, description: states with commas}
    sort: {name: sort, in: query, schema: {type: string}, description: 'a column, `-lag` descending; default -state'}
    limit: {name: limit, in: query, schema: {type: integer, default: 200, maximum: 1000}}
    after: {name: after, in: query, schema: {type: integer, default: 0}, description: so many rows are passed over}
    queueAt: {name: queueAt, in: query, schema: {type: integer, default: 0},
      description: 'position of a queue, from 0 through all brokers; each row gives the page with it, or else its last'}
    fields: {name: fields, in: query, schema: {type: string}, description: 'columns with commas; default: all'}
  responses:
    Problem:
      description: It was not done.
      content: { application/problem+json: { schema: { $ref: "#/components/schemas/Error" } } }
    Session:
      description: The user, and what the pages must know to serve him.
      content: { application/json: { schema: { $ref: "#/components/schemas/Session" } } }
  schemas:
    # ---- a visit ----
    Error:
      type: object
      required: [type, title, status, detail]
      properties:
        type: { type: string, description: A code for programs., example: notLoggedIn }
        title: { type: string }
        status: { type: integer }
        detail: { type: string, description: "What was wrong, in English." }
        broker: { type: string, description: The broker that failed. }
        code: { type: integer, description: Its response code. }
    Session:
      type: object
      required: [user, role]
      properties:
        user: { type: string, nullable: true }
        role: { type: string, enum: [none, viewer, operator, admin] }
        readOnly: { type: boolean }
        seesBodies: { type: boolean }
        version: { type: string }
        otherConsoles:
          type: array
          items:
            type: object
            required: [name, url]
            properties: { name: { type: string }, url: { type: string } }

    # ---- what the mirror knows ----
    # Every property is always there, unless `fields` leaves it out.
    State:
      type: string
      enum: [unknown, fine, deadLetters, relayed, neverCommitted, tooSlow, uneven, differing, ahead, lost, nobody, stuck]
    Why:
      description: >
        Why numbers are null. partial: they are not, but lack a broker group. notAsked: RocketMQ's brokers are asked row
        by row, and this one's turn has not come.
      type: string
      nullable: true
      enum: [null, unreachable, silent, refused, noLeader, malformed, tooLarge, notAsked, partial, neverCommitted, broadcasting,
        notSupported]
    Missing:
      description: Broker groups of which the answer has nothing, or not all. `since` is their last good answer.
      type: array
      items:
        properties:
          broker: {type: string}
          why: {$ref: '#/components/schemas/Why'}
          since: {type: integer, nullable: true}
    Overview:
      type: object
      additionalProperties: false
      minProperties: 14
      properties:
        inRate: {type: number, nullable: true}
        outRate: {type: number, nullable: true}
        lag: {type: integer, nullable: true}
        sendP99Millis: {type: number, nullable: true}
        topics: {type: integer}
        groups: {type: integer}
        brokers: {type: integer}
        replicas: {type: integer}
        replicasUp: {type: integer}
        problemCount: {type: integer}  # without silenced ones
        problems: {type: array, items: {$ref: '#/components/schemas/Trouble'}}  # the first 100
        failovers: {type: array, items: {$ref: '#/components/schemas/Term'}}  # the newest 20 that followed another
        noNameserver: {type: boolean}  # none answers: say so above every page
        rowByRow: {type: boolean}  # a broker lacks bulk statistics: say so in the footer
        missing: {$ref: '#/components/schemas/Missing'}
    Problems:
      type: object
      additionalProperties: false
      minProperties: 2
      properties:
        total: {type: integer}
        rows: {type: array, items: {$ref: '#/components/schemas/Trouble'}}
    Trouble:
      type: object
      additionalProperties: false
      minProperties: 13
      properties:
        id: {type: string}
        # a State, or noNameserver, nameserverDown, nameserverListStale, noBrokers,
        # nameserverSilent, routesMissing, memberNotCurrent, groupsDiffer, stranger, strangerRefused,
        # refused, brokerDown, noLeader, replicaDown, replicaBehind (entries), standbyBehind (ms), damaged,
        # leaderFlaps (elections), diskHigh (percent), diskFullSoon (ms), sendsRefused, quotaRefusals, sendSlow (ms), diskSlow (ms),
        # notRegistered, intakeDropped (percent of yesterday), backlogOld (ms),
        # openAccess, openReplicaPort, clearText, certificateExpires, certificateNotReloaded, auditFailing,
        # unreadDeleted, forcedDeletion, owedFillsDisk (ms), unreadHoldsLog, retentionBlocked, catchUpBlocked,
        # archiveBehind, archiveFails, archiveDamaged, archiveSecondWriter,
        # backlogLarge, deadLetters, transactionsGivenUp, incomplete. In brackets the unit of `value`, else messages
        kind: {type: string}
        severity: {enum: [critical, warning]}
        broker: {type: string, nullable: true}
        replica: {type: string, nullable: true}  # its id, or a nameserver's address
        group: {type: string, nullable: true}
        topic: {type: string, nullable: true}
        client: {type: string, nullable: true}
        since: {type: integer}
        value: {type: number, nullable: true}
        link: {type: string}  # the page that explains it
        silencedUntil: {type: integer, nullable: true}
        silencedBy: {type: string, nullable: true}
    Doctor:
      type: object
      additionalProperties: false
      minProperties: 5
      properties:
        verdict: {enum: [ok, warning, critical]}
        nameservers: {type: integer}
        groups: {type: integer}
        replicas: {type: integer}
        findings: {type: array, items: {$ref: '#/components/schemas/Finding'}}  # the most severe first
    Finding:
      type: object
      additionalProperties: false
      minProperties: 8
      properties:
        check: {type: string}  # docs/reference/errors/doctor.md lists them
        severity: {enum: [critical, warning, note]}
        broker: {type: string, nullable: true}
        replica: {type: string, nullable: true}
        address: {type: string, nullable: true}
        seen: {type: string}  # in English, as is `fix`
        fix: {type: string}
        values: {type: object, additionalProperties: {type: string}}  # what was filled into these two
    Silence:
      type: object
      additionalProperties: false
      minProperties: 2
      properties:
        id: {type: string}
        until: {type: integer, nullable: true}
    Topics:
      type: object
      additionalProperties: false
      minProperties: 4
      properties:
        total: {type: integer}  # rows that match
        after: {type: integer}
        rows: {type: array, items: {$ref: '#/components/schemas/Topic'}}
        missing: {$ref: '#/components/schemas/Missing'}
    Topic:
      type: object
      additionalProperties: false
      properties:
        name: {type: string}
        type: {enum: [normal, fifo, delay, transaction, retry, dlq, system]}
        traits: {type: array, items: {enum: [static, compacted, lite, priority, mixed]}}
        retention:
          description: It is the shortest among the topic's broker groups, or null if one of them does not tell.
          type: object
          nullable: true
          required: [millis, by, differs]
          properties:
            millis: {type: integer, nullable: true}  # null: for ever
            by: {enum: [log, archive, topic]}  # fileReservedTime, archiveReservedTime, or the topic's attributes
            differs: {type: boolean}
        state: {$ref: '#/components/schemas/State'}  # of its worst group
        why: {$ref: '#/components/schemas/Why'}
        asOf: {type: integer, nullable: true}  # only if the numbers are older than 10 s
        inRate: {type: number, nullable: true}
        outRate: {type: number, nullable: true}
        lag: {type: integer, nullable: true}  # of the group with the greatest
        lagMillis: {type: integer, nullable: true}
        trend: {type: array, items: {type: number, nullable: true}}  # the lag: 60 points of 10 s, or none
        groups: {type: integer, nullable: true}
        queues: {type: integer}
        messages: {type: integer, nullable: true}  # that are kept
        bytes: {type: integer, nullable: true}  # of one replica, estimated: messages times their recent mean size
        diskShare: {type: number, nullable: true}  # its share of the bytes in the logs, 0 to 1, estimated
        lastMessageAt: {type: integer, nullable: true}
        brokers: {type: array, items: {type: string}}
    Groups:
      type: object
      additionalProperties: false
      minProperties: 4
      properties:
        total: {type: integer}
        after: {type: integer}
        rows: {type: array, items: {$ref: '#/components/schemas/Group'}}
        missing: {$ref: '#/components/schemas/Missing'}
    Group:
      type: object
      additionalProperties: false
      properties:
        name: {type: string}
        state: {$ref: '#/components/schemas/State'}
        why: {$ref: '#/components/schemas/Why'}
        asOf: {type: integer, nullable: true}
        clients: {type: integer, nullable: true}
        topics: {type: integer}
        inRate: {type: number, nullable: true}
        outRate: {type: number, nullable: true}
        lag: {type: integer, nullable: true}
        lagMillis: {type: integer, nullable: true}
        doneInMillis: {type: integer, nullable: true}
        trend: {type: array, items: {type: number, nullable: true}}
        retries: {type: integer, nullable: true}  # wait in its retry topic
        deadLetters: {type: integer, nullable: true}
        deadLettersWaiting: {type: integer, nullable: true}  # were neither resent nor discarded
        paused: {type: boolean}
        broadcasting: {type: boolean}
        diagnosis: {$ref: '#/components/schemas/Diagnosis'}  # of its worst topic, not in lists
    Diagnosis:
      type: object
      additionalProperties: false
      minProperties: 14
      properties:
        state: {$ref: '#/components/schemas/State'}
        cause: {enum: [none, catchingUp, relayed, noOffset, fewClients, fewQueues, hotQueue, subscriptionsDiffer,
          offsetBeyondEnd, expired, clientsLeft, notSubscribed, paused, messageHangs, notPulled, fewPopClients,
          notReceived, deliveryFails, leasesFull, memberLeft, stuckSinceReset, fallingBehind]}
        # the mildest first
        cures: {type: array, items: {enum: [showStack, skipMessage, restartClient, addClients, relayTopic, widenTopic,
          skipBacklog, showKeys, startClient, resumeGroup, deleteGroup, resetOffset, setToMin, setToMax,
          alignSubscriptions, usePop, addPopClients, readBrokerLog]}}
        since: {type: integer, nullable: true}
        topic: {type: string, nullable: true}
        lag: {type: integer, nullable: true}
        inRate: {type: number, nullable: true}
        outRate: {type: number, nullable: true}
        doneInMillis: {type: integer, nullable: true}
        queues: {type: integer}
        clients: {type: integer}
        idleClients: {type: integer}
        lostMessages: {type: integer}
        # The one to look at. Its oldest message is at oldestOffset or oldestPosition: see /topics/T/sample
        queue: {nullable: true, allOf: [{$ref: '#/components/schemas/Place'}]}
    Readings:
      type: object
      additionalProperties: false
      minProperties: 4
      properties:
        total: {type: integer}
        after: {type: integer}
        rows: {type: array, items: {$ref: '#/components/schemas/Reading'}}
        missing: {$ref: '#/components/schemas/Missing'}
    Reading:
      type: object
      additionalProperties: false
      minProperties: 15
      properties:
        topic: {type: string}
        group: {type: string}
        state: {$ref: '#/components/schemas/State'}
        why: {$ref: '#/components/schemas/Why'}
        asOf: {type: integer, nullable: true}
        lag: {type: integer, nullable: true}  # the total diff
        lagMillis: {type: integer, nullable: true}
        inRate: {type: number, nullable: true}
        outRate: {type: number, nullable: true}
        doneInMillis: {type: integer, nullable: true}
        lastTimestamp: {type: integer, nullable: true}
        diagnosis: {$ref: '#/components/schemas/Diagnosis'}
        queuesAfter: {type: integer}  # so many are passed over; diagnosis.queues counts all
        worstQueueAt: {type: integer, nullable: true}  # the position of diagnosis.queue, for queueAt
        # One page: the rows share 96 queues, but each gets 16. An answer has at most 512; later rows get fewer or none,
        # so ask for those with `after`.
        queues: {type: array, items: {$ref: '#/components/schemas/Place'}}
    Place:
      type: object
      additionalProperties: false
      minProperties: 18
      properties:
        broker: {type: string}
        queueId: {type: integer}
        state: {$ref: '#/components/schemas/State'}
        why: {$ref: '#/components/schemas/Why'}
        client: {type: string, nullable: true}  # that pulled last
        minOffset: {type: integer, nullable: true}
        brokerOffset: {type: integer, nullable: true}
        consumerOffset: {type: integer, nullable: true}
        oldestOffset: {type: integer, nullable: true}  # of the message that the queue waits for
        oldestPosition: {type: integer, nullable: true}  # in a lite group, that message's position in the log
        diff: {type: integer, nullable: true}
        lastTimestamp: {type: integer, nullable: true}  # when the last consumed message was STORED
        ready: {type: integer, nullable: true}
        inFlight: {type: integer, nullable: true}
        pop: {type: boolean}  # then diff leaves out acknowledged messages above consumerOffset
        retried: {type: integer, nullable: true}  # with POP: open messages that were delivered more than once
        maxAttempt: {type: integer, nullable: true}  # with POP: the most deliveries of an open message
        lagMillis: {type: integer, nullable: true}
        stillSince: {type: integer, nullable: true}  # a message waits, and the offset has not moved
        lastPullAt: {type: integer, nullable: true}
    Queues:
      type: object
      additionalProperties: false
      minProperties: 4
      properties:
        total: {type: integer}
        after: {type: integer}
        rows: {type: array, items: {$ref: '#/components/schemas/Queue'}}
        missing: {$ref: '#/components/schemas/Missing'}
    Queue:
      type: object
      additionalProperties: false
      minProperties: 9
      properties:
        broker: {type: string}
        queueId: {type: integer}
        why: {$ref: '#/components/schemas/Why'}
        minOffset: {type: integer, nullable: true}
        maxOffset: {type: integer, nullable: true}
        messages: {type: integer, nullable: true}
        inRate: {type: number, nullable: true}
        lastMessageAt: {type: integer, nullable: true}
        locks: {type: array, items: {$ref: '#/components/schemas/Lock'}}
    Lock:
      type: object
      additionalProperties: false
      minProperties: 2
      properties:
        group: {type: string}
        client: {type: string}
    Sample:
      type: object
      additionalProperties: false
      minProperties: 3
      properties:
        count: {type: integer}
        first: {nullable: true, allOf: [{$ref: '#/components/schemas/Sampled'}]}
        # sharding keys, else keys. The most frequent first
        keys: {type: array, items: {$ref: '#/components/schemas/KeyCount'}}
    Sampled:
      type: object
      additionalProperties: false
      minProperties: 6
      properties:
        id: {type: string}
        offsetId: {type: string}  # for /messages/ID
        offset: {type: integer}
        tags: {type: string}
        keys: {type: string}
        shardingKey: {type: string}  # its message group, whose later messages wait for it
        storedAt: {type: integer}
    KeyCount:
      type: object
      additionalProperties: false
      minProperties: 2
      properties:
        key: {type: string}
        count: {type: integer}
    Producers:
      type: object
      additionalProperties: false
      minProperties: 3
      properties:
        senders: {type: array, items: {$ref: '#/components/schemas/Sender'}}
        rows: {type: array, items: {$ref: '#/components/schemas/Producer'}}
        missing: {$ref: '#/components/schemas/Missing'}
    Sender:
      type: object
      additionalProperties: false
      minProperties: 3
      properties:
        address: {type: string}
        messages: {type: integer}  # among the newest
        lastMessageAt: {type: integer}
    Producer:
      type: object
      additionalProperties: false
      minProperties: 7
      properties:
        group: {type: string}
        id: {type: string}
        address: {type: string}
        user: {type: string, nullable: true}  # who has signed on that connection
        language: {type: string}
        version: {type: string}  # "gRPC" for such a client
        protocol: {enum: [remoting, grpc]}
        sends: {type: boolean}  # it is among the senders
    Consumers:
      type: object
      additionalProperties: false
      minProperties: 2
      properties:
        rows: {type: array, items: {$ref: '#/components/schemas/Consumer'}}
        missing: {$ref: '#/components/schemas/Missing'}
    Consumer:
      type: object
      additionalProperties: false
      minProperties: 8
      properties:
        id: {type: string}
        address: {type: string}
        user: {type: string, nullable: true}  # who has signed on that connection
        language: {type: string}
        version: {type: string}  # "gRPC" for such a client
        protocol: {enum: [remoting, grpc]}
        subscriptions: {type: array, items: {$ref: '#/components/schemas/Subscription'}}
        queues: {type: integer, nullable: true}  # that it holds
        lastPullAt: {type: integer, nullable: true}
    Subscription:
      type: object
      additionalProperties: false
      minProperties: 2
      properties:
        topic: {type: string}
        expression: {type: string}
    Stack:
      type: object
      additionalProperties: false
      minProperties: 4
      properties:
        client: {type: string}
        threads: {type: string}  # those that have the message or are in a listener
        stack: {type: string}  # empty if the client tells none
        properties: {type: object}
    Route:
      type: object
      additionalProperties: false
      minProperties: 1
      properties:
        rows: {type: array, items: {$ref: '#/components/schemas/RouteRow'}}
    RouteRow:
      type: object
      additionalProperties: false
      minProperties: 5
      properties:
        broker: {type: string}
        readQueueNums: {type: integer}
        writeQueueNums: {type: integer}
        perm: {type: integer}
        addresses: {type: array, items: {$ref: '#/components/schemas/RouteAddress'}}
    RouteAddress:
      type: object
      additionalProperties: false
      minProperties: 2
      properties:
        brokerId: {type: integer}  # 0 leads
        address: {type: string}
    BrokerUsers:
      type: object
      additionalProperties: false
      minProperties: 3
      properties:
        ownUser: {type: string, nullable: true, description: The console signs as this user and does not change it.}
        missing: {$ref: '#/components/schemas/Missing'}
        rows:
          type: array
          items:
            type: object
            additionalProperties: false
            properties:
              broker: {type: string}
              name: {type: string}
              userType: {enum: [Normal, Super]}
              userStatus: {enum: [enable, disable]}
              roles: {type: array, items: {type: string}}
    Connections:
      type: object
      required: [rows, error]
      properties:
        error: {type: string, nullable: true, description: 'A replica has not answered, so rows may be missing.'}
        rows:
          type: array
          items:
            additionalProperties: false
            minProperties: 6
            properties:
              broker: {type: string}
              replica: {type: string, description: its address}
              address: {type: string, description: of the client}
              protocol: {enum: [remoting, grpc]}
              id: {type: string, nullable: true, description: of the client}
              lastRequestAt: {type: integer}
    BrokerRules:
      type: object
      additionalProperties: false
      minProperties: 3
      properties:
        ownUser: {type: string, nullable: true, description: The console signs as this user and does not change it.}
        missing: {$ref: '#/components/schemas/Missing'}
        rows:
          type: array
          items:
            type: object
            additionalProperties: false
            properties:
              broker: {type: string}
              subject: {type: string, example: 'Role:billing'}
              policyType: {enum: [Custom, Default]}
              resource: {type: string, example: 'Topic:orders*'}
              actions: {type: array, items: {type: string}}
              sourceIps: {type: array, items: {type: string}}
              decision: {enum: [Allow, Deny]}

    Quotas:
      type: object
      additionalProperties: false
      minProperties: 2
      properties:
        rows: {type: array, items: {$ref: '#/components/schemas/Quota'}}
        missing: {$ref: '#/components/schemas/Missing'}
    Quota:
      type: object
      description: A limit of 0 is no limit.
      additionalProperties: false
      minProperties: 8
      properties:
        broker: {type: string}
        subject: {type: string, example: 'User:billing'}
        messagesPerSecond: {type: integer}
        bytesPerSecond: {type: integer}
        connections: {type: integer}
        exists: {type: boolean, description: The broker group has this topic or user.}
        connected: {type: integer, description: The user's counted connections to the leader.}
        refusedSends: {type: integer, description: The sends over a rate that the present leader has refused.}
    Settings:
      type: object
      additionalProperties: false
      minProperties: 2
      properties:
        rows: {type: array, items: {$ref: '#/components/schemas/Setting'}}
        missing: {$ref: '#/components/schemas/Missing'}
    Setting:
      type: object
      additionalProperties: false
      minProperties: 4
      properties:
        broker: {type: string}
        name: {type: string}
        value: {type: string}
        default: {type: string, nullable: true}
    Cluster:
      type: object
      additionalProperties: false
      minProperties: 2
      properties:
        brokers: {type: array, items: {$ref: '#/components/schemas/BrokerGroup'}}
        nameservers: {type: array, items: {$ref: '#/components/schemas/Nameserver'}}
    Nameserver:
      type: object
      additionalProperties: false
      minProperties: 5
      properties:
        address: {type: string}
        up: {type: boolean}
        why: {$ref: '#/components/schemas/Why'}
        answeredAt: {type: integer, nullable: true}
        brokers: {type: integer, nullable: true}
    BrokerGroup:
      type: object
      additionalProperties: false
      minProperties: 33
      properties:
        name: {type: string}
        cluster: {type: string}
        state: {enum: [fine, degraded, noSpare, noLeader, down]}  # noSpare: one more failure stops it
        raft: {type: boolean}  # false: RocketMQ, with null for all about the log
        leader: {type: string, nullable: true}
        term: {type: integer, nullable: true}
        leadsSince: {type: integer, nullable: true}
        voters: {type: integer}
        inStep: {type: integer}
        spare: {type: integer}  # failures that it survives now
        writable: {type: boolean, nullable: true}  # false: taken out of writing
        entriesRate: {type: number, nullable: true}
        inRate: {type: number, nullable: true}
        outRate: {type: number, nullable: true}
        sendP99Millis: {type: number, nullable: true}
        fsyncP99Millis: {type: number, nullable: true}
        diskFreeBytes: {type: integer, nullable: true}  # the least of its replicas
        fullInMillis: {type: integer, nullable: true}  # null: it does not fill
        clients: {type: integer, nullable: true}
        archiveBytes: {type: integer, nullable: true}  # These are null without an archive or a leader.
        archiveObjects: {type: integer, nullable: true}
        archiveWaitingBytes: {type: integer, nullable: true}
        archiveBackupAgeMillis: {type: integer, nullable: true}
        archiveRequests: {type: integer, nullable: true}
        archiveRequestFailures: {type: integer, nullable: true}
        archiveCacheHits: {type: integer, nullable: true}
        archiveCacheMisses: {type: integer, nullable: true}
        archiveLargestTopics:  # up to ten
          type: array
          items:
            type: object
            additionalProperties: false
            minProperties: 2
            properties: {topic: {type: string}, bytes: {type: integer}}
        owedBytes: {type: integer, nullable: true}  # the disk that unread messages hold; an estimate
        owedLimitBytes: {type: integer, nullable: true}  # Sends to their topics stop there. null with an archive
        owedFullTime: {type: integer, nullable: true}  # when they reach it; null: they do not grow
        owedHolders:  # up to ten, the largest first
          type: array
          items:
            type: object
            additionalProperties: false
            minProperties: 6
            properties:
              # operator: dead letters or given-up transactions; policy: the topic's own retention
              kind: {enum: [group, trial, operator, policy]}
              group: {type: string, nullable: true}
              topic: {type: string}
              messages: {type: integer}
              bytes: {type: integer}
              command: {type: string}  # gives the messages up
        replicas: {type: array, items: {$ref: '#/components/schemas/Replica'}}
    Replica:
      type: object
      additionalProperties: false
      minProperties: 30
      properties:
        id: {type: string}
        address: {type: string, nullable: true}
        role: {enum: [leader, follower, candidate, precandidate, learner, standby, unknown]}
        zone: {type: string, nullable: true}
        up: {type: boolean}  # if not, persistedIndex and behind are what its leader says
        why: {$ref: '#/components/schemas/Why'}
        answeredAt: {type: integer, nullable: true}
        inStep: {type: boolean}
        joined: {type: boolean, nullable: true}
        version: {type: string, nullable: true}
        clusterId: {type: string, nullable: true}
        startedAt: {type: integer, nullable: true}
        term: {type: integer, nullable: true}
        ledgerBeginIndex: {type: integer, nullable: true}
        ledgerEndIndex: {type: integer, nullable: true}
        persistedIndex: {type: integer, nullable: true}
        committedIndex: {type: integer, nullable: true}
        appliedIndex: {type: integer, nullable: true}
        checkpointedIndex: {type: integer, nullable: true}
        behind: {type: integer, nullable: true}  # entries
        lagMillis: {type: integer, nullable: true}  # These two are null except for a standby with a leader.
        lagBytes: {type: integer, nullable: true}
        catchesUpInMillis: {type: integer, nullable: true}
        silentMillis: {type: integer, nullable: true}  # since its last ack
        inflightEntries: {type: integer, nullable: true}
        fsyncP99Millis: {type: number, nullable: true}
        logBytes: {type: integer, nullable: true}
        diskUsedBytes: {type: integer, nullable: true}
        diskFreeBytes: {type: integer, nullable: true}
        fullInMillis: {type: integer, nullable: true}
        damaged: {type: string, nullable: true}
    Migrations:
      type: object
      additionalProperties: false
      required: [rows]
      properties:
        rows:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [address]
            properties:
              address: {type: string}
              error: {type: string, description: why the other members are missing}
              broker: {type: string}
              phase: {type: string, enum: [none, copying, switching, fenced, committed, aborted]}
              step: {type: string, description: what mqmigrate last said that it does}
              firstPosition: {type: integer, description: in RocketMQ's commit log}
              position: {type: integer}
              sourceEnd: {type: integer}
              messages: {type: integer}
              updatedAt: {type: integer, description: 0 before the migration begins}
    Terms:
      type: object
      additionalProperties: false
      minProperties: 1
      properties:
        rows: {type: array, items: {$ref: '#/components/schemas/Term'}}
    Term:
      type: object
      additionalProperties: false
      minProperties: 11
      properties:
        broker: {type: string}
        term: {type: integer}
        leader: {type: string}
        electedAt: {type: integer}
        servingAt: {type: integer, nullable: true}
        endedAt: {type: integer, nullable: true}
        # The leader before. It and all below are null for the first known term
        previous: {type: string, nullable: true}
        cause: {type: string, nullable: true}  # why that one went: unreachable, silent, replaced, steppedDown
        gapMillis: {type: integer, nullable: true}  # without a leader
        parked: {type: integer, nullable: true}  # requests that waited for this leader
        refused: {type: integer, nullable: true}  # requests that were refused meanwhile
    History:
      type: object
      additionalProperties: false
      minProperties: 5
      properties:
        step: {type: integer}
        source: {enum: [memory, prometheus]}
        times: {type: array, items: {type: integer}}
        series: {type: array, items: {$ref: '#/components/schemas/Series'}}
        marks: {type: array, items: {$ref: '#/components/schemas/Term'}}  # the failovers in the range
    Series:
      type: object
      additionalProperties: false
      minProperties: 2
      properties:
        name: {type: string}
        values: {type: array, items: {type: number, nullable: true}}
    Names:
      type: object
      additionalProperties: false
      minProperties: 1
      properties:
        rows: {type: array, items: {$ref: '#/components/schemas/Name'}}
    Name:
      type: object
      additionalProperties: false
      minProperties: 3
      properties:
        kind: {enum: [topic, group, client, broker]}
        name: {type: string}
        group: {type: string, nullable: true}  # of a client
    Model:
      type: object
      properties:
        rows:
          type: array
          items:  # as in common/model/model.h
            required: [kind, name, field, type, form, min, max, flags, help]
            properties: {min: {type: integer}, max: {type: integer}, flags: {type: array, items: {type: string}}}
            additionalProperties: {type: string}
    Capabilities:
      type: object
      additionalProperties: false
      minProperties: 9
      properties:
        capabilities: {type: array, items: {$ref: '#/components/schemas/Capability'}}
        version: {type: string}
        startedAt: {type: integer}
        residentBytes: {type: integer, nullable: true}
        mirrorBytes: {type: integer}
        mirrorMaxBytes: {type: integer}
        historyBytes: {type: integer}
        historyMaxBytes: {type: integer}
        polls: {type: array, items: {$ref: '#/components/schemas/Poll'}}
    Capability:
      type: object
      additionalProperties: false
      minProperties: 4
      properties:
        name: {enum: [bulkStatistics, lastPull, raft, failoverHistory, atomicReset, messageLife, relay, longHistory]}
        state: {enum: ['yes', 'no', partly, unknown]}
        sinceLevel: {type: integer, nullable: true}  # of the log's format
        lacking: {type: array, items: {type: string}}  # broker groups
    Poll:
      type: object
      additionalProperties: false
      minProperties: 6
      properties:
        address: {type: string}
        what: {enum: [brokers, status, statistics]}
        count: {type: integer}
        failures: {type: integer}
        tookMillis: {type: integer, nullable: true}
        answeredAt: {type: integer, nullable: true}
    Support:
      type: object
      additionalProperties: false
      minProperties: 7
      properties:
        madeAt: {type: integer}
        overview: {$ref: '#/components/schemas/Overview'}
        cluster: {$ref: '#/components/schemas/Cluster'}
        failovers: {$ref: '#/components/schemas/Terms'}
        capabilities: {$ref: '#/components/schemas/Capabilities'}
        topics: {$ref: '#/components/schemas/Topics'}
        groups: {$ref: '#/components/schemas/Groups'}
        console: {$ref: '#/components/schemas/SupportServer'}
        madeBy: {type: string, description: the version of the tool}
        doctor: {$ref: '#/components/schemas/Doctor'}
        servers: {type: array, items: {$ref: '#/components/schemas/SupportServer'}}
    SupportServer:
      type: object
      additionalProperties: false
      properties:
        program: {enum: [mqbroker, mqnamesrv]}
        broker: {type: string}  # These three are empty where they are unknown or do not apply.
        replica: {type: string}
        address: {type: string}
        state: {enum: [complete, down, old, refused, omitted]}
        cause: {type: string, description: It says why something is missing.}
        version: {type: string}
        commit: {type: string}
        status: {type: object, description: the replica's view of its group}
        runtime: {type: object, description: as from mqadmin brokerStatus}
        settings: {type: object, additionalProperties: {type: string}}
        metrics: {type: array, items: {type: string}}
        log: {type: array, items: {type: string}}

    # ---- messages ----
    Lacking:
      description: Broker groups whose part is not in the answer.
      type: array
      items: {required: [broker, detail], properties: {broker: {type: string}, detail: {type: string}}}
    Messages:
      type: object
      required: [method, scanned, budget, covered, left, passedOver, withoutField, complete, next, head, missing, rows]
      properties:
        method: {enum: [scan, index, offsetId, topics]}
        scanned: {type: integer}
        budget: {type: integer}
        covered: {type: integer, description: 'by this page: messages of a scan, else topics'}
        left: {type: integer, description: 'the same, for later pages'}
        passedOver:
          type: object
          description: Messages of this page whose bodies `text` or `field` could not search, by cause.
          required: [binary, huge, noJson, undecodable]
          properties:
            binary: {type: integer}
            huge: {type: integer}
            noJson: {type: integer}
            undecodable: {type: integer}
        withoutField: {type: integer, description: 'JSON bodies of this page that lack the path of `field`'}
        complete: {type: boolean, description: 'the last page, and no broker group is missing'}
        why: {enum: [noSuchTopic, capped], description: 'capped: 64 hits, and RocketMQ never gives more'}
        next: {type: string, nullable: true}
        head: {type: string, nullable: true}
        missing: {$ref: '#/components/schemas/Lacking'}
        rows: {type: array, items: {$ref: '#/components/schemas/Message'}}
    Message:
      description: >
        See docs/internals/formats/message-lines.md. Bytes that are no text come as base64. Who may not see bodies gets no
        preview, part or body.
      type: object
      additionalProperties: false
      required: [offsetMsgId, msgId, topic, storedIn, brokerName, queueId, queueOffset, storeTimestamp]
      properties:
        offsetMsgId: {type: string}
        msgId: {type: string}
        topic: {type: string}
        storedIn: {type: string}
        brokerName: {type: string}
        bornHost: {type: string}
        storeHost: {type: string}
        tags: {type: string}
        tagsBase64: {type: string}
        keys: {type: string}
        keysBase64: {type: string}
        queueId: {type: integer}
        queueOffset: {type: integer}
        reconsumeTimes: {type: integer}
        bornTimestamp: {type: integer}
        storeTimestamp: {type: integer}
        flag: {type: integer}
        sysFlag: {type: integer}
        size: {type: integer}
        storedSize: {type: integer}
        partFrom: {type: integer}
        compressed: {type: boolean}
        flaw: {enum: [damaged, tooLarge, unknownCompression]}
        properties: {type: object, additionalProperties: {type: string}}
        propertiesBase64: {type: string}
        preview: {type: string}
        previewBase64: {type: string}
        excerpt: {type: string, description: 'the body around the match of `text` or `field`, with … where it is cut'}
        part: {type: string}
        partBase64: {type: string}
        body: {type: string}
        bodyBase64: {type: string}
        state: {enum: [waiting, resent, discarded, unknown], description: of a dead letter}
        resent: {type: boolean, description: The state is resent.}
        resentAt: {type: integer, nullable: true, description: It was resent by then.}
        resentUnknown: {type: boolean, description: The state is unknown.}
        lastError:
          type: object
          nullable: true
          description: From the consumer's trace records.
          properties: {result: {type: string}, client: {type: string}, at: {type: integer}}
    Life:
      type: object
      required: [msgId, topic, events, groups, unknown, unknownCodes]
      properties:
        msgId: {type: string}
        topic: {type: string}
        events:
          type: array
          items:
            required: [time, event, group, who]
            additionalProperties: true
            properties: {time: {type: integer}, event: {type: string}, group: {type: string}, who: {type: string}}
        groups:
          type: array
          items:
            properties:
              group: {type: string}
              state:
                enum: [waiting, delivered, finished, passed, filtered, retrying, dead, skipped, reset, resent, discarded,
                  unknown]
              since: {type: integer, description: An operator's act lies between this and `until`.}
              until: {type: integer}
              attempts: {type: integer}
              ahead: {type: integer, description: messages before one that waits}
              reason: {type: string, description: a code for `why`}
              why: {type: string}
        unknown: {type: array, items: {type: string}}
        unknownCodes: {type: array, items: {enum: [events, groups, forgotten, replicas, copies, traces, others]}}
        others: {type: array, items: {type: string}, description: 'for a key: the offset ids of older messages with it'}
    Waiting:
      type: object
      required: [rows, more, missing]
      properties:
        more: {type: boolean, description: A broker group has more than the limit.}
        missing: {$ref: '#/components/schemas/Missing'}
        rows:
          type: array
          items:
            additionalProperties: false
            required: [broker, topic, queueId, msgId, offsetMsgId, bornAt]
            properties:
              broker: {type: string}
              topic: {type: string}
              queueId: {type: integer}
              msgId: {type: string}
              offsetMsgId: {type: string}
              keys: {type: string}
              tags: {type: string}
              bornAt: {type: integer}
              dueAt: {type: integer, description: 'its delivery, or the next check of a transaction'}
              state: {enum: [UNDECIDED, GIVEN_UP], description: This and the rest are only for transactions.}
              producerGroup: {type: string}
              checks: {type: integer}
              reason: {type: string, description: why it was given up}
              lastAnswer: {type: string, description: of its producer}
    DeadLetterGroups:
      type: object
      required: [total, missing, rows]
      properties:
        total: {type: integer}
        missing: {$ref: '#/components/schemas/Lacking'}
        rows: {type: array, items: {$ref: '#/components/schemas/DeadLetters'}}
    DeadLetters:
      type: object
      required: [group, count, unsent, firstAt, lastAt, why]
      properties:
        group: {type: string}
        count: {type: integer, nullable: true}
        firstAt: {type: integer, nullable: true}
        lastAt: {type: integer, nullable: true}
        unsent: {type: integer, nullable: true, description: 'Those that wait: they were neither resent nor discarded.'}
        why: {type: string, nullable: true}
        times: {type: array, items: {type: integer}}
        counts: {type: array, items: {type: integer, nullable: true}}
        missing: {$ref: '#/components/schemas/Lacking'}

    # ---- changes ----
    Risk: { type: string, enum: [low, medium, high] }
    Actions:
      type: object
      required: [rows]
      properties:
        rows:
          type: array
          items:
            type: object
            required: [name, risk, role]
            properties: { name: { type: string }, risk: { $ref: "#/components/schemas/Risk" }, role: { type: string } }
    Changes:
      type: object
      required: [rows]
      properties:
        rows: { type: array, items: { $ref: "#/components/schemas/Change" } }
        after: { type: integer }
        total: { type: integer }
    Change:
      type: object
      required: [id, time, user, action, object, objects, result, error, risk, role, confirm, skipped, repeated,
                 messages, undoable, undoes, warnings]
      properties:
        id: { type: string }
        time: { type: integer }
        user: { type: string }
        action: { type: string }
        object: { type: string, description: "The first topic, group or broker that it is about." }
        objects: { type: integer }
        result: { type: string, enum: [planned, done, unchanged, partial, refused, unknown] }
        error: { type: string, nullable: true, description: Why a step has failed. }
        risk: { $ref: "#/components/schemas/Risk" }
        role: { type: string, enum: [operator, admin] }
        confirm: { type: string, nullable: true, description: What has to be sent to apply it. }
        skipped: { type: integer }
        repeated: { type: integer }
        messages: { type: integer, description: "That are deleted, sent or copied." }
        undoable: { type: boolean }
        undoes: { type: string, nullable: true }
        warnings: { type: array, items: { type: string, example: clientsOnline } }
    Plan:
      allOf:
        - $ref: "#/components/schemas/Change"
        - type: object
          required: [args, steps]
          properties:
            args: { type: object, description: Empty if they had more than 16 KiB. }
            steps: { type: array, items: { $ref: "#/components/schemas/Step" } }
            outlook: { $ref: "#/components/schemas/Outlook" }
    Outlook:
      type: object
      description: What a retirement waits for, and what will vanish, as it was before the plan's steps.
      required: [notes, omitted, phase]
      properties:
        phase: { type: string }
        omitted: { type: integer }
        notes:
          type: array
          items:
            type: object
            properties:
              code: { type: string }
              waits: { type: boolean }
              broker: { type: string }
              topic: { type: string }
              group: { type: string }
              count: { type: integer }
    Scaling:
      type: object
      required: [rows]
      properties:
        rows:
          type: array
          items:
            type: object
            required: [broker]
            properties:
              broker: { type: string }
              phase: { type: string, enum: [active, moving, closed, retired, cancelling], description: Older brokers have none. }
              staticQueues: { type: integer }
              arriving: { type: integer, description: Queues whose move to this group has not ended. }
              nextSteps: { type: integer, description: The steps that the retirement could take now. }
              outlook: { $ref: "#/components/schemas/Outlook" }
              error: { type: string }
    Step:
      type: object
      required: [kind, broker, topic, group, queueId, before, after, skipped, repeated, messages, result]
      properties:
        kind: { type: string, example: offset }
        subject: { type: string, description: "A quota's or rule's subject, a user, or a message's offset id." }
        setsPassword: { type: boolean, description: "Only a step that gives a user a password has it." }
        broker: { type: string }
        topic: { type: string }
        group: { type: string }
        queueId: { type: integer, nullable: true }
        before: { description: "A number, a text or settings, by the kind; null: there is none." }
        after: { description: Likewise. }
        now: { description: "What was read back, if anything was." }
        skipped: { type: integer, nullable: true }
        repeated: { type: integer, nullable: true }
        messages: { type: integer, nullable: true }
        deletions:
          type: array
          description: The messages that the step takes away, if any. A number that the broker cannot tell is null.
          items:
            type: object
            required: [topic, cause, messages, kept, unread, readers]
            properties:
              topic: { type: string }
              cause: { type: string, enum: [topic, queues, retention], description: A message can count for two causes. }
              messages: { type: integer, nullable: true }
              kept: { type: integer, nullable: true, description: Those that the present policy keeps. }
              unread: { type: integer, nullable: true, description: Those that some reader has not read. }
              waiting: { type: integer, description: Those that are delayed or in a transaction. They count as unread. }
              readers:
                type: array
                items:
                  type: object
                  properties:
                    group: { type: string, description: It is empty if nobody reads the topic. }
                    unread: { type: integer }
        result: { type: string, enum: [planned, done, unchanged, refused, unknown, notTried, following] }
    Relays:
      type: object
      description: admin/drain.h and resize.h explain the members.
      required: [relays, resizes, complete]
      properties:
        complete: { type: boolean, description: All broker groups have answered. }
        relays:
          type: array
          items:
            type: object
            properties:
              broker: { type: string }
              source: { type: string }
              target: { type: string }
              group: { type: string }
              readers: { type: string }
              phase: { type: string }
              trouble: { type: string }
              rate: { type: integer }
              startedAt: { type: integer }
              copied: { type: integer }
              left: { type: integer }
              keyless: { type: integer }
              expired: { type: integer }
              unread: { type: integer }
        resizes:
          type: array
          items:
            type: object
            properties:
              broker: { type: string }
              phase: { type: string }
              waitsFor: { type: string }
              readQueueNums: { type: integer }
              writeQueueNums: { type: integer }
    Definitions:
      type: object
      properties:
        formatVersion: { type: integer, description: "Left out: 1." }
        topics: { type: array, items: { $ref: "#/components/schemas/Definition" } }
        groups: { type: array, items: { $ref: "#/components/schemas/Definition" } }
        quotas: { type: array, items: { $ref: "#/components/schemas/Definition" } }
    Definition:
      type: object
      required: [name]
      properties:
        name: { type: string }
        settings: { type: object }
        brokers: { type: array, items: { type: string }, description: "Left out: all." }
    Users:
      type: object
      required: [rows]
      properties:
        rows:
          type: array
          items:
            type: object
            required: [name, role, hasPassword]
            properties: { name: { type: string }, role: { type: string }, hasPassword: { type: boolean } }
