kind: CronJob
name: report-a-4e6d2a34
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
    - key: host
      operator: equals
      value: a
    - key: mesh/engine
      operator: not_equals
      value: raw-exec
---
kind: CronJob
name: beat-a-7f3e004c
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
    - key: host
      operator: equals
      value: a
    - key: mesh/engine
      operator: not_equals
      value: raw-exec
  networks:
    - shop-default
---
kind: CronJob
name: tidy-a-5cb99ab1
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
    - key: host
      operator: equals
      value: a
    - key: mesh/engine
      operator: not_equals
      value: raw-exec
  networks:
    - shop-default
