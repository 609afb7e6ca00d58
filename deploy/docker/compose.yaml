# A trial network of four validators on one machine. See docs/deploying.md.
name: witan

x-validator: &validator
  image: witan
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 15s
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  volumes: ["homes:/var/lib/witan"]
  environment: &environment
    WITAN_RPC__HOSTS: v0,v1,v2,v3
    WITAN_RPC__LISTEN: 0.0.0.0:27001
    WITAN_RPC: http://127.0.0.1:27001
  healthcheck:
    test: [CMD, witan, status]
    interval: 10s
  depends_on:
    setup: {condition: service_completed_successfully}

services:
  setup:
    image: witan
    build: {context: ../.., dockerfile: deploy/docker/Dockerfile}
    entrypoint: [sh, /setup.sh]
    working_dir: /var/lib/witan
    volumes: ["homes:/var/lib/witan", "./setup.sh:/setup.sh:ro"]
  v0:
    <<: *validator
    environment: {<<: *environment, WITAN_HOME: /var/lib/witan/v0}
    ports: ["127.0.0.1:27001:27001"]
  v1:
    <<: *validator
    environment: {<<: *environment, WITAN_HOME: /var/lib/witan/v1}
  v2:
    <<: *validator
    environment: {<<: *environment, WITAN_HOME: /var/lib/witan/v2}
  v3:
    <<: *validator
    environment: {<<: *environment, WITAN_HOME: /var/lib/witan/v3}

volumes:
  homes:
