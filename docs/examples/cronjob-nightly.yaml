# Runs once a night at 02:30 in Belgrade, including across daylight saving changes.
# Runs never overlap, and only the latest missed occurrence starts after an outage.
name: nightly
schedule: "30 2 * * *"
timezone: Europe/Belgrade
concurrencyPolicy: Skip
missed: Latest
startingDeadlineSeconds: 21600
successfulJobsHistoryLimit: 7
failedJobsHistoryLimit: 30
jobTemplate:
  image: docker.io/library/busybox@sha256:73aaf090f3d85aa34ee199857f03fa3a95c8ede2ffd4cc2cdb5b94e566b11662
  command: ["sh", "-c", "echo \"the night of ${MESH_SCHEDULED_AT:-a trigger}\""]
  backoffLimit: 3
  backoff: {kind: Exponential, delaySeconds: 10, factor: 2, maxSeconds: 300, jitter: 0.2}
  activeDeadlineSeconds: 3600
  resources: {cpu: 200m, memory: 64Mi}
