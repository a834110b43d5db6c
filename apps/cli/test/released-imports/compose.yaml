name: shop
services:
  ofelia: {image: "mcuadros/ofelia:0.3.22", command: daemon --docker}
  app:
    image: example.org/shop:1
    environment: {DB_PASSWORD: hunter2hunter2}
    labels:
      ofelia.enabled: "true"
      ofelia.job-exec.backup.schedule: "0 0 3 1 1 *"
      ofelia.job-exec.backup.command: backup --all
      ofelia.job-exec.backup-the-whole-catalogue-and-its-index.schedule: "0 0 3 1 1 *"
      ofelia.job-exec.backup-the-whole-catalogue-and-its-index.command: backup --catalogue
