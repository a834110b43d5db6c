kind: CronJob
name: report-bd453180
schedule: 0 0 * * 0
missed: None
startingDeadlineSeconds: 60
jobTemplate:
  image: report:1
  resources:
    cpu: 1m
    memory: 1Mi
    limits:
      cpu: none
      memory: none
  placement:
    - key: mesh/engine
      operator: not_equals
      value: raw-exec
---
kind: CronJob
name: beat-07b60d38
schedule: 0 * * * *
missed: None
startingDeadlineSeconds: 60
jobTemplate:
  resources:
    cpu: 1m
    memory: 1Mi
    limits:
      cpu: none
      memory: none
  image: mcuadros/ofelia:0.3.20
  entrypoint: []
  command:
    - date
  placement:
    - key: mesh/engine
      operator: not_equals
      value: raw-exec
  networks:
    - shop-default
---
kind: CronJob
name: tidy-64945307
schedule: 0 3 * * *
missed: None
startingDeadlineSeconds: 60
jobTemplate:
  image: app:1
  resources:
    cpu: 1m
    memory: 1Mi
    limits:
      cpu: none
      memory: none
  entrypoint: []
  command:
    - tidy
  placement:
    - key: mesh/engine
      operator: not_equals
      value: raw-exec
  networks:
    - shop-default
