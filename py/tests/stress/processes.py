"""Processes that can be killed and started again."""

import os
import shutil
import signal
import subprocess
from contextlib import suppress

import psycopg

from servers import AS_POSTGRES, find_programs, give_to_postgres, main_version
from shell.support import wait_until

SETTINGS = """
listen_addresses = ''
timezone = UTC
shared_preload_libraries = pg_cron
cron.use_background_workers = on
max_worker_processes = 24
max_connections = 200
max_wal_size = 64MB
wal_keep_size = 16MB
wal_recycle = off                  # so that a full disk is noticed at the next segment
dynamic_shared_memory_type = mmap  # so that a killed server leaves nothing in /dev/shm
"""


class Process:
    def __init__(self, command, log, **options):
        self.command, self.log, self.options = command, log, options
        self.popen = None

    def start(self):
        command = ["setpriv", "--pdeathsig=KILL", *self.command]  # It ends even if pytest is killed.
        with self.log.open("a") as file:
            # Linux shares the CPU between sessions, and each PostgreSQL process has its own.
            self.popen = subprocess.Popen(command, stdout=file, stderr=file, start_new_session=True, **self.options)

    def is_running(self):
        return self.popen is not None and self.popen.poll() is None

    def kill(self):
        self.popen.kill()
        assert self.popen.wait() == -signal.SIGKILL, f"The process had ended by itself. See {self.log}."

    def stop(self):
        if self.is_running():
            self.popen.kill()
            self.popen.wait()

    def count_in_log(self, text):
        return self.log.read_text().count(text)


class Postgres(Process):
    """PostgreSQL with pg_cron and durable commits. It listens only on a socket in its folder."""

    def __init__(self, folder, log):
        self.programs = find_programs(main_version())
        command = [self.programs / "postgres", "-D", "data", "-k", folder]
        super().__init__(command, log, cwd=folder, env={}, **AS_POSTGRES)
        self.folder, self.data = folder, folder / "data"
        self.socket = f"{folder}/.s.PGSQL.5432"
        self.url = f"host={folder} dbname=postgres user=postgres"
        folder.chmod(0o700)
        give_to_postgres(folder)

    def run(self, program, *arguments):
        command = [self.programs / program, "--pgdata=data", *arguments]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL, timeout=120, **self.options)

    def create(self):
        self.run("initdb", "--username=postgres", "--auth=trust", "--locale=C.UTF-8", "--no-sync", "--wal-segsize=1")
        with (self.data / "postgresql.conf").open("a") as file:
            file.write(SETTINGS)

    def ensure_running(self):
        def is_ready():
            if not self.is_running():  # A start fails while processes of a killed server remain.
                self.start()
            return psycopg.pq.PGconn.ping(self.url.encode()) == psycopg.pq.Ping.OK

        wait_until(is_ready, 120)

    def column(self, query):
        with psycopg.connect(self.url, autocommit=True) as connection:
            cursor = connection.execute(query)
            return [row[0] for row in cursor] if cursor.description else []

    def kill_all_processes(self):
        children = subprocess.check_output(["pgrep", "--parent", str(self.popen.pid)]).split()
        self.kill()
        for pid in children:
            with suppress(ProcessLookupError):
                os.kill(int(pid), signal.SIGKILL)

    def remove_killed_server(self):
        shared_memory_id = (self.data / "postmaster.pid").read_text().splitlines()[6].split()[1]
        subprocess.run(["ipcrm", "--shmem-id", shared_memory_id], check=True)
        shutil.rmtree(self.data)

    def stop(self):
        if self.is_running():
            self.popen.send_signal(signal.SIGQUIT)
            self.popen.wait()
