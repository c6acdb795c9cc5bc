# InfluxDB 2 for lab 03's practical. The password and the token are public, so the port is open only to this machine.
# There is no restart policy: after `docker compose kill`, the database stays down until you start it.
services:
  influxdb:
    image: influxdb:2
    ports:
      # With INFLUX_PORT=0, Docker picks a free port.
      - "127.0.0.1:${INFLUX_PORT:-8086}:8086"
    environment:
      # Do not send usage reports to InfluxData.
      INFLUXD_REPORTING_DISABLED: "true"
      # The first start creates this user, organization, bucket and token.
      DOCKER_INFLUXDB_INIT_MODE: setup
      DOCKER_INFLUXDB_INIT_USERNAME: student
      DOCKER_INFLUXDB_INIT_PASSWORD: course-password
      DOCKER_INFLUXDB_INIT_ORG: course
      DOCKER_INFLUXDB_INIT_BUCKET: metrics
      DOCKER_INFLUXDB_INIT_ADMIN_TOKEN: course-token
    volumes:
      - data:/var/lib/influxdb2
      - config:/etc/influxdb2

volumes:
  data:
  config:
