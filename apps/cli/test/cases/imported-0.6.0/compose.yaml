# The files beside this one are its imports by release 0.6.0, without and with --on host=a.
name: shop
services:
  ofelia:
    image: mcuadros/ofelia:0.3.20
    labels:
      ofelia.job-run.report.schedule: "@weekly"
      ofelia.job-run.report.image: report:1
      ofelia.job-local.beat.schedule: "@hourly"
      ofelia.job-local.beat.command: date
  app:
    image: app:1
    labels:
      ofelia.enabled: "true"
      ofelia.job-exec.tidy.schedule: "0 0 3 * * *"
      ofelia.job-exec.tidy.command: tidy
