"""PostgreSQL with pg_cron and pgTAP, in a container of our image."""

import secrets
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from tools import IMAGE, build_image


@dataclass
class Container:
    port: int
    password: str

    def url(self, database: str = "postgres", user: str = "postgres") -> str:
        return f"postgresql://{user}:{self.password}@127.0.0.1:{self.port}/{database}"


@contextmanager
def run_container(settings: dict[str, str]) -> Iterator[Container]:
    from testcontainers.core.config import testcontainers_config  # slow to import
    from testcontainers.core.container import DockerContainer
    from testcontainers.core.wait_strategies import HealthcheckWaitStrategy

    build_image()
    password = secrets.token_hex()
    testcontainers_config.ryuk_disabled = True  # it would need an image from a registry
    container = DockerContainer(IMAGE, command=[f"--{name}={value}" for name, value in settings.items()])
    container.ports["5432"] = ("127.0.0.1", None)  # with_exposed_ports would publish it on every address
    with container.waiting_for(HealthcheckWaitStrategy()):
        assert container.exec(["psql", "-c", f"alter role postgres password '{password}'"]).exit_code == 0
        yield Container(container.get_exposed_port(5432), password)
