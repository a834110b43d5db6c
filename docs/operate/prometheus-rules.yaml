# Rules for Prometheus. Several servers on one PostgreSQL report the same metrics about Jobs,
# schedules and nodes, so the rules take the maximum.
groups:
  - name: mesh
    rules:
      - alert: MeshRunFailed
        # increase() does not see what a series had counted before its first scrape.
        expr: |
          sum by (namespace) (
            (mesh_runs_total{outcome="failed"} unless last_over_time(mesh_runs_total[1d] offset 10m))
            or increase(mesh_runs_total{outcome="failed"}[10m])
          ) > 0
        annotations:
          summary: "Runs of namespace {{ $labels.namespace }} have failed"
          description: "mesh get jobs --failed -n {{ $labels.namespace }} shows which."
      - alert: MeshFailureUnresolved
        # Read from the database, so it also covers a failure just before or after a restart.
        expr: max by (namespace, name) (mesh_problems{kind="failed"}) > 0
        annotations:
          summary: "{{ or $labels.name \"A Job\" }} of namespace {{ $labels.namespace }} has failed, and not succeeded since"
          description: "mesh status shows the cause and what to do."
      - alert: MeshNothingPlaced
        expr: max by (namespace) (mesh_jobs_waiting_seconds) > 600
        for: 5m
        annotations:
          summary: "A Job of namespace {{ $labels.namespace }} has waited for a node for {{ $value | humanizeDuration }}"
          description: "mesh status says why no node takes it."
      - alert: MeshRunsMissed
        expr: max by (namespace, name) (mesh_problems{kind="missed"}) > 0
        annotations:
          summary: "{{ $labels.name }} has missed occurrences"
          description: "mesh status shows the cause and what to do."
      - alert: MeshScheduleBlocked
        expr: max by (namespace, name) (mesh_problems{kind="blocked"}) > 0
        for: 5m
        annotations:
          summary: "A run of {{ $labels.name }} takes too long"
          description: "mesh status shows the cause and what to do."
      - alert: MeshScheduleUnreadable
        expr: max by (namespace, name) (mesh_problems{kind="problem"}) > 0
        annotations:
          summary: "CronJob {{ $labels.namespace }}/{{ $labels.name }} cannot be evaluated"
          description: "mesh status shows the cause and what to do."
      - alert: MeshContainerFailing
        expr: max by (namespace, name) (mesh_problems{kind="container"}) > 0
        annotations:
          summary: "The scheduled container {{ $labels.name }} fails"
          description: "mesh status shows the cause and what to do."
      - alert: MeshModuleNotApplied
        expr: max by (namespace, name) (mesh_problems{kind="node"}) > 0
        for: 5m
        annotations:
          summary: "{{ $labels.name }} cannot be applied"
          description: "mesh status shows the cause and what to do."
      - alert: MeshNodeUnreachable
        expr: max by (namespace, name) (mesh_problems{kind="unreachable"}) > 0
        for: 1m
        annotations:
          summary: "Node {{ $labels.name }} is unreachable"
          description: "mesh status shows the cause and what to do."
      - alert: MeshNodeUnhealthy
        expr: max by (namespace, name) (mesh_problems{kind="unhealthy"}) > 0
        for: 1m
        annotations:
          summary: "Node {{ $labels.name }} cannot run work"
          description: "mesh status shows the cause and what to do."
      - alert: MeshNodeLost
        expr: max by (namespace, name) (mesh_problems{kind="lost"}) > 0
        annotations:
          summary: "Node {{ $labels.name }} is lost"
          description: "mesh status shows the cause and what to do."
      - alert: MeshNodeDuplicated
        expr: max by (namespace, name) (mesh_problems{kind="duplicated"}) > 0
        annotations:
          summary: "Node {{ $labels.name }} has two agents"
          description: "mesh status shows the cause and what to do."
      - alert: MeshNodeAhead
        expr: max by (namespace, name) (mesh_problems{kind="ahead"}) > 0
        annotations:
          summary: "Node {{ $labels.name }} has newer modules than the server"
          description: "mesh status shows the cause and what to do."
      - alert: MeshSchedulesLate
        expr: max(mesh_schedules_overdue_seconds) > 60
        for: 1m
        annotations:
          summary: "A schedule is overdue for {{ $value | humanizeDuration }}"
          description: "GET /v1/health names the stalled controller."
      - alert: MeshHealthFailing
        expr: mesh_health_problems > 0
        for: 2m
        annotations:
          summary: "The server {{ $labels.instance }} is unhealthy"
          description: "GET /v1/health says what is wrong, and what to do."
      - alert: MeshServerDown
        expr: up{job="mesh"} == 0
        for: 2m
        annotations:
          summary: "The server {{ $labels.instance }} is down"
      - alert: MeshNotificationsWaiting
        expr: max(mesh_notifications_waiting) > 0 or max(mesh_problems{kind="undelivered"}) > 0
        for: 15m
        annotations:
          summary: "Notifications could not be delivered"
          description: "mesh status shows the receiver's response, and mesh notify test tries it again."
