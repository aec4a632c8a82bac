openapi: 3.0.3
info:
  title: LedgerMQ console
  version: "1"
  description: |
    All that the pages of mqconsole use, so a script can do all that they do.

    Log in with `POST /session` and send its cookie from then on. Every POST needs `Content-Type: application/json` and an
    `Origin` that names the console. `x-role` is the least role that may call an operation.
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

  # ---- messages ----

  # ---- changes ----

components:
  securitySchemes:
    cookie: { type: apiKey, in: cookie, name: mqconsole8082, description: The number is the setting listenPort. }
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

    # ---- messages ----

    # ---- changes ----
