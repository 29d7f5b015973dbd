# Start with `docker compose up`. For a first endpoint and the board, see docs/operations.md.
# There are no default passwords: the containers reach PostgreSQL through a socket, each as its own user.

x-restricted: &restricted
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging: {driver: local}  # rotates the logs

x-switchboard: &switchboard
  <<: *restricted
  build: .
  env_file:
    - {path: .env, required: false}
  environment:
    SWITCHBOARD_DATABASE_URL: postgresql:///switchboard?host=/run/postgresql
    SWITCHBOARD_PORT: ${SWITCHBOARD_PORT:-8460}
  volumes:
    - socket:/run/postgresql:ro
    - secrets:/run/secrets

services:
  database:
    <<: *restricted
    build: {context: ., target: database}
    ports: ["127.0.0.1:${POSTGRES_PORT:-5460}:5432"]
    volumes:
      - data:/var/lib/postgresql
      - socket:/run/postgresql
    shm_size: 256m
    stop_grace_period: 1m
    restart: unless-stopped

  # Generates the encryption key and migrates. Also runs commands: docker compose run --rm switchboard --help
  switchboard:
    <<: *switchboard
    user: postgres
    entrypoint:
      - sh
      - -ec
      - |
        key=/run/secrets/switchboard_encryption_keys
        test -s $$key || openssl rand -base64 -out $$key 32
        exec switchboard "$$@"
      - sh
    command: [migrate]
    healthcheck: {disable: true}
    depends_on:
      database: {condition: service_healthy}

  server:
    <<: *switchboard
    ports: ["127.0.0.1:${SWITCHBOARD_PORT:-8460}:${SWITCHBOARD_PORT:-8460}"]
    stop_grace_period: 15s
    restart: unless-stopped
    depends_on:
      switchboard: {condition: service_completed_successfully}

volumes:
  data:
  secrets:
  socket:
