# Two images. The server and the commands: `docker build .` PostgreSQL: `docker build --target database .`

FROM debian:trixie-slim AS base
ENV LANG=C.UTF-8
# Both images have the same users, so that PostgreSQL can authenticate them on a shared socket without passwords.
RUN useradd --uid 10001 --create-home postgres && useradd --uid 10002 switchboard_server


FROM base AS database
RUN apt-get update \
    && apt-get install -y --no-install-recommends postgresql-17 postgresql-17-cron postgresql-17-pgtap tzdata-legacy \
    && pg_dropcluster 17 main \
    && rm -rf /var/lib/apt/lists/* /etc/ssl/private/*
ENV PATH=/usr/lib/postgresql/17/bin:$PATH PGDATA=/var/lib/postgresql/data PGDATABASE=switchboard
COPY docker/start-database.sh /usr/local/bin/
RUN chmod 755 /usr/local/bin/start-database.sh
USER 10001
VOLUME /var/lib/postgresql
EXPOSE 5432
# SIGINT is PostgreSQL's fast shutdown. With SIGTERM, it would wait for every client to disconnect.
STOPSIGNAL SIGINT
HEALTHCHECK --interval=2s --start-period=5m CMD ["pg_isready", "--host=127.0.0.1"]
ENTRYPOINT ["start-database.sh"]


FROM base AS python
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates curl openssl python3-venv \
    && rm -rf /var/lib/apt/lists/*
ENV PATH=/opt/switchboard/bin:$PATH


FROM python AS build
COPY . /src
# Only `switchboard up` needs py-rattler.
RUN chmod -R a+rX /src \
    && python3 -m venv /opt/uv \
    && /opt/uv/bin/pip install --no-cache-dir --constraint /src/requirements.lock uv \
    && python3 -m venv --without-pip /opt/switchboard \
    && echo py-rattler | /opt/uv/bin/uv pip install --no-cache --system-certs --compile-bytecode \
        --python /opt/switchboard --constraint /src/requirements.lock --excludes - /src


FROM python AS server
COPY --from=build /opt/switchboard /opt/switchboard
RUN install --directory --owner=postgres --group=switchboard_server --mode=750 /run/secrets
ENV SWITCHBOARD_HOST=0.0.0.0 SWITCHBOARD_PORT=8460
USER 10002
EXPOSE 8460
HEALTHCHECK --interval=5s --start-period=1m CMD curl -fsS --noproxy '*' "http://127.0.0.1:$SWITCHBOARD_PORT/healthz"
ENTRYPOINT ["switchboard"]
CMD ["serve"]
