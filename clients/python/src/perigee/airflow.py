"""An operator for Apache Airflow 2.10 and 3."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from airflow.exceptions import AirflowException, AirflowTaskTimeout

try:
    from airflow.sdk import BaseOperator, Connection

    _get_connection = Connection.get
except ImportError:  # Airflow 2
    from airflow.hooks.base import BaseHook
    from airflow.models import BaseOperator

    _get_connection = BaseHook.get_connection

from ._client import Client
from ._errors import Error, Problem, Unavailable
from ._reattach import Execution, Try
from ._rendered import as_mapping, as_resources

__all__ = ["PerigeeRunOperator", "get_client"]

_DEFAULT_CONN_ID = "perigee_default"
# A connection that is given as a URI has its scheme as its type. One that is given as JSON need not have a type.
_CONN_TYPES = ("generic", "http", "https", "perigee", "")


def get_client(conn_id: str = _DEFAULT_CONN_ID) -> Client:
    """Returns a client for an Airflow connection.

    The connection's host has the URLs of the schedulers, separated by commas, and its password is the token. Its extra
    may have ca_file and token_file. The worker's PERIGEE_* variables are ignored: they may be for another cluster.

    A connection of another system's type, such as postgres, is refused, so that its password is not sent as a token.
    """
    conn = _get_connection(conn_id)
    if (conn.conn_type or "").lower() not in _CONN_TYPES:
        raise Error(
            f"the connection {conn_id} has the type {conn.conn_type}: "
            "set perigee_conn_id to a connection of the type generic that has the URLs of the schedulers"
        )
    if not conn.host:
        raise Error(f"the connection {conn_id} has no host: set it to the URLs of the schedulers, separated by commas")
    # For a connection that is given as a URI, Airflow puts the scheme in conn_type and the path in schema.
    scheme = "https" if "https" in (conn.schema, conn.conn_type) else "http"
    path = "" if conn.schema in (None, "", "http", "https") else "/" + conn.schema
    port = f":{conn.port}" if conn.port else ""
    hosts = [host.strip() for host in conn.host.split(",")]
    urls = [(host if "://" in host else f"{scheme}://{host}").rstrip("/") + port + path for host in hosts]
    extra = conn.extra_dejson
    return Client(
        urls, token=conn.password, token_file=extra.get("token_file"), ca_file=extra.get("ca_file"), actor="airflow"
    )


class PerigeeRunOperator(BaseOperator):
    """Starts a run of a Perigee job, streams its log, and returns its values, each of which also becomes an XCom.

    A retry reattaches to the run of an earlier try, unless that run has failed or was cancelled. A task that was
    cleared starts a new run.

    Args:
        job: The batch job, cron job or workflow, as team/stage/name. Templated.
        parameters: The parameters of the run, as a dict or as the text of one. None selects a parameter's default.
            Templated.
        env: Environment variables for this run only, in the same form. The API shows them, so keep passwords in the
            job's secrets. Templated.
        cpus, memory, disk, gpus: The resources of the run, up to the job's resources.max. Sizes are like "8GiB".
            Templated. Airflow's own argument resources does not apply to the run.
        perigee_conn_id: The Airflow connection, by default perigee_default: see get_client. Templated.
        cancel_on_kill: Whether to cancel the run when the task gets SIGTERM. A worker that shuts down sends the same
            signal as a user who stops the task. The run is always cancelled at the task's execution_timeout, and the
            task then fails once the run has stopped.
    """

    template_fields: Sequence[str] = (
        "job",
        "parameters",
        "env",
        "cpus",
        "memory",
        "disk",
        "gpus",
        "perigee_conn_id",
    )
    template_fields_renderers = {"parameters": "json", "env": "json"}  # noqa: RUF012 - as BaseOperator declares it

    def __init__(
        self,
        *,
        job: str,
        parameters: Mapping[str, object] | str | None = None,
        env: Mapping[str, object] | str | None = None,
        cpus: float | str | None = None,
        memory: str | None = None,
        disk: str | None = None,
        gpus: int | str | None = None,
        perigee_conn_id: str | None = None,
        cancel_on_kill: bool = True,
        **kwargs: Any,
    ) -> None:
        super().__init__(**kwargs)
        self.job = job
        self.parameters = parameters
        self.env = env
        self.cpus = cpus
        self.memory = memory
        self.disk = disk
        self.gpus = gpus
        self.perigee_conn_id = perigee_conn_id
        self.cancel_on_kill = cancel_on_kill
        self._execution: Execution | None = None

    def execute(self, context: Any) -> dict[str, str]:
        ti, conn_id = context["ti"], self.perigee_conn_id or _DEFAULT_CONN_ID
        current = Try(
            conn_id=conn_id,
            dag_id=ti.dag_id,
            task_id=ti.task_id,
            run_id=ti.run_id,
            map_index=-1 if ti.map_index is None else ti.map_index,
            try_number=ti.try_number,
            max_tries=ti.max_tries,
            retries=self.retries or 0,
            dag_run_start=str(context["dag_run"].start_date),
        )
        self._execution = execution = Execution(get_client(conn_id), self.job, current, self.log, self._size())
        try:
            run = execution.run(as_mapping("parameters", self.parameters), as_mapping("env", self.env))
        except (Problem, Unavailable):
            self.log.error("A request through the connection %s has failed", conn_id)
            raise
        except AirflowTaskTimeout:
            if self._cancel(execution):
                execution.wait_until_stopped()
            raise
        finally:
            self._execution = None  # Airflow copies and pickles operators
        if self.do_xcom_push:
            for name, value in run.values.items():
                ti.xcom_push(key=name, value=value)
        return run.values

    def _size(self) -> dict[str, Any]:
        if self.resources:
            self.log.warning("resources does not size the run: use cpus, memory, disk and gpus")
        return as_resources({"cpus": self.cpus, "memory": self.memory, "disk": self.disk, "gpus": self.gpus})

    def on_kill(self) -> None:
        if not self._execution:
            return
        if not self.cancel_on_kill:
            # Airflow 3 would let execute continue until it is killed.
            raise AirflowException("the task was stopped; its run continues, since cancel_on_kill is False")
        self._cancel(self._execution)

    def _cancel(self, execution: Execution) -> bool:
        try:
            execution.cancel()
        except Error as error:
            command = f"perigee cancel {self.job} --group {execution.current.group}"
            self.log.error("The run cannot be cancelled, so use `%s`: %s", command, error)
            return False
        return True
