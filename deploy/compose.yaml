# Three nodes on one machine, with their APIs on 127.0.0.1:8081 to 8083. See
# docs/operations/containers.md.
name: balsa

x-environment: &environment
  BALSA_PEERS: a=a:9080,b=b:9080,c=c:9080
  BALSA_PEER: 0.0.0.0:9080
  # The ports are published only on 127.0.0.1.
  BALSA_INSECURE: plain-clients,plain-peers,no-accounts
  # Other containers use these names.
  BALSA_ALLOWED_HOSTS: a,b,c
  # For `docker compose exec` and the health check.
  BALSA_ENDPOINTS: 127.0.0.1:8080

x-node: &node
  image: ${IMAGE:-localhost/balsa:0.15.0}
  restart: unless-stopped
  init: true
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # A node derives its memory quota from this limit.
  mem_limit: 1g
  healthcheck:
    # A linearizable read, which succeeds only if the node reaches a majority.
    test: [CMD, balsa, list, healthcheck/, --timeout, 3s]
    interval: 10s
    timeout: 5s
    start_period: 1m

# A node's name is its host name. It advertises its published port, so that the dashboard in a
# browser on this machine reaches every node.
services:
  a:
    <<: *node
    hostname: a
    environment:
      <<: *environment
      BALSA_ADVERTISE_API: 127.0.0.1:8081
    ports: ["127.0.0.1:8081:8080"]
    volumes: ["data-a:/data"]
  b:
    <<: *node
    hostname: b
    environment:
      <<: *environment
      BALSA_ADVERTISE_API: 127.0.0.1:8082
    ports: ["127.0.0.1:8082:8080"]
    volumes: ["data-b:/data"]
  c:
    <<: *node
    hostname: c
    environment:
      <<: *environment
      BALSA_ADVERTISE_API: 127.0.0.1:8083
    ports: ["127.0.0.1:8083:8080"]
    volumes: ["data-c:/data"]

volumes:
  data-a:
  data-b:
  data-c:
