"""The data of a full state. Each part is left out if the release lacks its feature."""

import base64
import json
import subprocess
import urllib.request

from .archive import now
from .cluster import SLEEP, SMALL, batch, service
from .wait import wait

CANARY = {"strategy": "canary", "steps": [{"instances": 1, "manual": True}]}


def fill(c):
    """Starts the scheduler, and creates data that then no longer changes on its own. Returns notes for tests."""
    if "secrets-key" in c.flags:
        c.run("secret", "key", c.dir / "secrets.key")
    if "repositories-file" in c.flags:
        create_repository(c)
    c.start_scheduler({
        "balancer-url": c.peers.url + "/balancer/request",
        "firehose-url": f"file://{c.dir}/firehose.jsonl",
        "identity-issuer": "https://perigee.example.com",
        "mesos-usage-interval": "5s",
        "repositories-file": c.dir / "repositories.yaml",
        "secrets-key": c.dir / "secrets.key",
        "webhooks-proxy": c.peers.url,
        "webhooks-retry-for": "1s",
    })
    notes = {"tokens": add_tokens(c), "secrets": add_secrets(c)}
    for add in (add_webhooks, add_services, add_redeployed_service, add_groups, add_volumes, add_identities, add_runs,
                add_workflows):
        add(c)
    notes["repeatable"] = add_repeatable_request(c)
    add_limits(c)
    wait_for_background_work(c)
    return notes


def create_repository(c):
    """Creates a Git repository with one job, and the file that tells the scheduler about it."""
    work = c.dir / "jobs"
    work.mkdir()
    (work / "site.yaml").write_text(json.dumps(service("git/prod/site")), encoding="utf-8")
    for command in (["init", "--initial-branch=main"], ["add", "."], ["commit", "--message=Add the site"],
                    ["clone", "--bare", "--template=", ".", c.dir / "jobs.git"],
                    ["-C", c.dir / "jobs.git", "remote", "remove", "origin"]):
        subprocess.run(["git", "-c", "user.name=ann", "-c", "user.email=ann@example.com", *command],
                       cwd=work, check=True, capture_output=True)
    (c.dir / "repositories.yaml").write_text(
        json.dumps({"jobs": {"url": f"file://{c.dir}/jobs.git", "teams": ["git"]}}), encoding="utf-8")


def add_tokens(c):
    """Returns the tokens, each with whether it is valid."""
    kept = c.post("/v1/tokens", {"team": "web", "role": "deployer", "stages": ["prod"], "description": "CI",
                                 "never_expires": True})
    revoked = c.post("/v1/tokens", {"team": "etl", "role": "operator", "description": "left"})
    c.request("DELETE", "/v1/tokens/" + revoked["id"])
    browser = urllib.request.build_opener(urllib.request.HTTPCookieProcessor())
    browser.open(c.api + "/ui/sign-in", b"token=" + c.token.encode()).close()
    browser.open(c.api + "/ui/sign-out", b"").close()
    return {kept["text"]: True, revoked["text"]: False}


def add_secrets(c):
    """Returns the current values of secrets, in Base64."""
    if not c.has_route("/v1/secrets"):
        return {}
    certificate = base64.b64encode(bytes(range(256))).decode()
    c.post("/v1/secrets/web/database", {"fields": {"user": "shop", "password": "first"}})
    c.post("/v1/secrets/web/database", {"fields": {"password": "second"}})
    c.post("/v1/secrets/web/tls?stage=prod", {"binary": {"cert": certificate}})
    c.deploy(service("web/prod/secretive", secrets={"DB_PASSWORD": {"from": "database#password"},
                                                    "cert.der": {"from": "tls#cert", "file": True}}))
    return {"web/database": {"user": base64.b64encode(b"shop").decode(),
                             "password": base64.b64encode(b"second").decode()},
            "web/prod/tls": {"cert": certificate}}


def add_webhooks(c):
    def add(path, **fields):
        return c.post("/v1/webhooks", {"url": "http://consumer.invalid/" + path, **fields})["id"]

    add("all", team="*", description="billing")
    add("down", team="*", types=["job.paused"], description="fails")
    disabled = add("off", job="web/prod/*", types=["deploy.*"])
    c.post(f"/v1/webhooks/{disabled}/disable", {"reason": "the consumer moves"})


def add_services(c):
    shop = service("web/prod/shop", instances=2, ports=["http"], owners=["shop-team"], labels={"tier": "front"},
                   spread="rack", env={"VERSION": "1"})
    c.deploy(shop)
    broken = {**shop, "command": "echo no database >&2; exit 3", "ready": {"after": "1m"}, "update": {"retries": 0}}
    c.deploy(broken, "bad", until="rolled_back")
    c.deploy({**shop, "env": {"VERSION": "2"}}, "better")
    c.post("/v1/jobs/web/prod/shop/skip-health?for=500h")

    c.deploy(service("web/prod/canary", instances=3, update=CANARY))
    c.deploy(service("web/prod/canary", instances=3, update=CANARY, env={"VERSION": "2"}), "try", until="in_progress")
    wait_for_promotion(c, "web/prod/canary")

    c.deploy(service("web/prod/paused"))
    c.post("/v1/jobs/web/prod/paused/pause?for=700h&reason=the+database+moves")
    c.deploy(service("web/prod/scaled"))
    c.post("/v1/jobs/web/prod/scaled/scale?for=600h", {"instances": 2})
    c.deploy(service("web/test/removed"))
    c.request("DELETE", "/v1/jobs/web/test/removed")
    if c.has_field("balancer"):
        c.deploy(service("web/prod/balanced", ports=["http"], balancer={"groups": ["main"], "path": "/shop"}))


def add_redeployed_service(c):
    """Adds a service with many fields that have defaults, and a deploy of each kind."""
    sidecars = {"sidecars": [{"name": "shipper", "command": SLEEP}]} if c.has_field("sidecars") else {}
    spec = service("web/prod/search", artifacts=[{"uri": "file:///bin/sh", "name": "shell"}],
                   health={"command": {"command": "true"}}, **sidecars)
    del spec["ready"]
    c.deploy(spec)
    c.deploy({**spec, "env": {"VERSION": "2"}}, "second")
    for number, kind in ((3, "rollback"), (4, "bounce")):
        c.post(f"/v1/jobs/web/prod/search/{kind}", {"message": kind})
        c.wait_for_state(f"/v1/jobs/web/prod/search/deploys/{number}", "succeeded")


def wait_for_promotion(c, job):
    wait(f"{job} awaits its promotion", lambda: c.get(f"/v1/jobs/{job}/deploys/2")["rollout"]["phase"] == "promotion")


def add_groups(c):
    """Adds a deploy group that has succeeded, and one that is in progress."""
    def deploy(version):
        specs = [service("app/prod/api", env={"VERSION": version}, instances=2, update=CANARY),
                 service("app/prod/worker", env={"VERSION": version})]
        return c.post("/v1/deploy-groups", {"specs": specs, "author": "ann", "message": "version " + version})["id"]

    c.wait_for_state("/v1/deploy-groups/" + deploy("1"), "succeeded")
    deploy("2")
    wait_for_promotion(c, "app/prod/api")


def add_volumes(c):
    """Adds a volume that is in use, and one whose job is gone."""
    if not c.has_route("/v1/volumes"):
        return
    for job in ("store/prod/db", "store/prod/gone"):
        c.deploy(service(job, volumes=[{"name": "data", "path": "data", "size": "32MiB"}]))
    c.request("DELETE", "/v1/jobs/store/prod/gone")
    wait("a volume is orphaned", lambda: any(v["state"] == "orphaned" for v in c.items("/v1/volumes")))


def add_identities(c):
    if not c.has_route("/v1/identity"):
        return
    c.deploy(service("web/prod/identified", identity={"audience": "billing"}))
    c.post("/v1/identity/grants/web/prod/identified", {"team": "etl", "role": "viewer", "force": True})
    c.post("/v1/identity/keys")


def add_runs(c):
    nightly = {"cron": "0 3 * * *", "zone": "Europe/Berlin", "overlap": "queue", "missed": "once"}
    c.deploy(batch("etl/prod/nightly", kind="cron", schedule=nightly))
    c.post("/v1/jobs/etl/prod/nightly/pause?reason=no+nights")
    c.deploy(batch("etl/prod/yearly", kind="cron", schedule={"cron": "0 0 1 1 *"}))

    parameters = {
        "to": {"type": "int", "default": "100"},
        "how": {"values": ["fast", "fail", "last"], "default": "fast"},
        "query": {"default": "select 1; " * 60},  # long enough to be shared by runs
    }
    c.deploy(batch("etl/prod/sum", command=f"case $PARAM_HOW in fail) exit 4;; last) {SLEEP};; esac",
                   parameters=parameters))
    c.start_run("etl/prod/sum", "succeeded", parameters={"to": "9"})
    c.start_run("etl/prod/sum", "failed", parameters={"how": "fail"}, group="build-6")
    c.start_run("etl/prod/sum", "active", parameters={"how": "last"}, priority=3)

    if c.has_field("auto_memory"):
        c.deploy(batch("etl/prod/sized", command="sleep 2", resources={**SMALL, "memory": "auto"}))
        c.start_run("etl/prod/sized", "succeeded")


def add_repeatable_request(c):
    """Starts runs that no agent has room for, and returns the request and its response."""
    c.deploy(batch("etl/prod/large", resources={**SMALL, "cpus": 64}))
    return repeatable(c, "/v1/jobs/etl/prod/large/runs", {"runs": [{"group": "build-7"}] * 2})


def repeatable(c, path, body):
    """Posts a request with an idempotency key, and returns what a test needs to repeat it."""
    key = "kept-for-tests"
    return {"path": path, "body": json.dumps(body), "key": key,
            "response": c.request("POST", path, body, {"Idempotency-Key": key})}


def add_workflows(c):
    """Adds runs of workflows that have succeeded, have failed, are in progress, and cover intervals."""
    if not c.has_field("tasks"):
        return

    def task(command, **fields):
        return {"command": command, "resources": SMALL, **fields}

    stages = {"stages": ["prod"]} if c.has_field("stages", "PoolRequest") else {}
    c.request("PUT", "/v1/pools/data/warehouse", {"slots": 2, **stages})
    tasks = {
        "extract": task("""echo 'regions=["emea","apac"]' >> "$PERIGEE_VALUES" """),
        "transform": task("echo rows=42 >> $PERIGEE_VALUES", each={"from": "extract.regions"}),
        "load": task(f"case $PARAM_HOW in fail) exit 4;; last) {SLEEP};; esac", needs=["transform"], pool="warehouse",
                     parameters={"how": {"from": "parameters.how"}}),
        "publish": task("true", needs=["load"]),
        "alert": task("true", needs=["load"], when="failed"),
    }
    c.deploy({"job": "data/prod/sales", "kind": "workflow", "parameters": {"how": {"default": "fast"}}, "tasks": tasks})
    c.start_run("data/prod/sales", "succeeded")
    c.start_run("data/prod/sales", "failed", parameters={"how": "fail"})
    c.start_run("data/prod/sales", "active", parameters={"how": "last"})
    wait("a task holds the pool", lambda: c.items("/v1/pools")[0]["used"] == 1)

    c.deploy({"job": "data/prod/annual", "kind": "workflow", "schedule": {"cron": "0 0 1 1 *"},
              "tasks": {"report": task("true")}})
    c.post("/v1/jobs/data/prod/annual/backfill", {"from": "2020-01-01T00:00:00Z", "to": "2022-01-01T00:00:00Z"})
    wait("the backfill has succeeded",
         lambda: {run["state"] for run in c.items("/v1/jobs/data/prod/annual/workflow-runs")} == {"succeeded"})

    if c.has_field("undoes", "WorkflowTask"):
        c.deploy({"job": "data/prod/export", "kind": "workflow", "tasks": {
            "create": task("true"), "export": task(SLEEP, needs=["create"]), "drop": task("true", undoes=["create"])}})
        c.start_run("data/prod/export", "active")
        wait("the export runs", lambda: c.get("/v1/jobs/data/prod/export--export")["tasks"]["running"] == 1)


def add_limits(c):
    """Adds a quota, and holds of an agent, an area and the cluster's crons."""
    if not c.has_route("/v1/quotas"):
        return
    c.request("PUT", "/v1/quotas/web", {"production": {"cpus": 8, "memory": "4GiB"}, "other": {"cpus": 2}, "weight": 2})
    c.post("/v1/agents/freeze", {"agents": [c.items("/v1/agents")[0]["host"]], "reason": "a disk fails", "for": "400h"})
    c.post("/v1/agents/freeze", {"agents": ["rack=r4"], "reason": "a new switch"})
    c.post("/v1/holds", {"work": ["crons"], "reason": "the audit", "for": "300h"})


def wait_for_background_work(c):
    failing = next(hook["id"] for hook in c.items("/v1/webhooks") if hook["url"].endswith("/down"))
    wait("there are dead letters", lambda: len(c.items(f"/v1/webhooks/{failing}/dead-letters")) == 2)
    if c.has_route("/v1/repositories"):
        c.wait_for_state("/v1/jobs/git/prod/site/deploys/1", "succeeded")


def wait_until_settled(c):
    """Waits until all writes have ended and history is complete."""
    positions = []

    def is_settled():
        positions.append((c.get("/v1/scheduler")["index"], c.get("/v1/history")["through"]))
        index, through = positions[-1]
        return index == through and positions[-2:-1] == positions[-1:]

    wait("the journal and the history are at rest", is_settled, interval=3)


def paths(c):
    """Yields the API paths of all stored data."""
    lists = ("/v1/jobs", "/v1/deploy-groups", "/v1/agents", "/v1/tokens", "/v1/webhooks", "/v1/quotas", "/v1/holds",
             "/v1/pools", "/v1/secrets", "/v1/volumes", "/v1/repositories", "/v1/identity", "/v1/identity/grants",
             "/v1/quarantines")
    yield from filter(c.has_route, lists)
    yield from ("/v1/tasks?ended=true&limit=1000", "/v1/audit?limit=1000")
    yield from (f"/v1/history/{kind}?limit=1000&to={now()}" for kind in ("tasks", "runs", "deploys", "events"))
    yield from (f"/v1/webhooks/{hook['id']}/dead-letters" for hook in c.items("/v1/webhooks"))
    if c.has_route("/v1/repositories"):
        yield "/v1/repositories/jobs"
    if c.has_route("/v1/jobs/{team}/{stage}/{name}/gaps"):
        yield "/v1/jobs/data/prod/annual/gaps"
    for job in c.items("/v1/jobs"):
        path = "/v1/jobs/" + job["job"]
        yield from (path, path + "/runs", path + "/endpoints")
        yield from (f"{path}/deploys/{deploy['number']}" for deploy in c.items(path + "/deploys"))
        if job["kind"] == "workflow":
            yield from (f"{path}/workflow-runs/{run['id']}" for run in c.items(path + "/workflow-runs"))
