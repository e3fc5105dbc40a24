"""Deploys, runs, logs, events and webhooks on a healthy cluster."""

import contextlib
import enum
import io
import os
import threading
import time
import unittest
from collections import UserList
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from pathlib import Path
from types import MappingProxyType
from unittest import mock
from uuid import UUID

from support import DIR, TIMEOUT, Gate, await_line, batch, cli, client, eventually, guide_file, serve, spec, stdout

import perigee


def service(command, **update):
    return spec(command, "service", instances=1, ready={"after": "200ms"}, update={"retries": 0, **update})


def failing(good):
    """Returns a spec that never becomes ready."""
    return {**good, "command": "exit 3", "ready": {"after": "1h"}, "update": {**good["update"], "deadline": "2h"}}


class DeployTest(unittest.TestCase):
    def test_success_no_change_and_rollback(self):
        good = service("exec sleep 3600")
        first = client.deploy(good, message="first")
        self.assertEqual((first.state, first.updated, first.message), ("succeeded", 1, "first"))
        self.assertEqual(client.deploy(good).number, first.number)
        for _ in range(2):  # the second response is a replay
            with self.assertRaises(perigee.DeployFailed) as caught:
                client.deploy(failing(good), idempotency_key=first.job)
            self.assertEqual((caught.exception.deploy.number, caught.exception.deploy.state), (2, "rolled_back"))

    def test_retry_of_a_replaced_deploy_fails(self):
        old = {**service("exec sleep 3600"), "instances": 0}
        client.deploy(old, idempotency_key=old["job"])
        client.deploy({**old, "command": "exec sleep 3601"})
        with self.assertRaisesRegex(perigee.DeployFailed, "superseded.* another spec, from deploy 2"):
            client.deploy(old, idempotency_key=old["job"])

    def test_scaling_waits_for_the_instances(self):
        good = {**service("exec sleep 3600"), "stop": {"grace": "1s"}}
        client.deploy(good)
        for n in (3, 2):
            deploy = client.deploy({**good, "instances": n})
            self.assertEqual((deploy.number, deploy.instances, deploy.updated), (1, n, n))

    def test_scaling_fails_if_the_new_instances_do(self):
        gate = Gate()
        good = service(f"test ! -e {gate.path} && exec sleep 3600")
        good.update(ready={"after": "3s"}, restart={"min": "100ms"})
        client.deploy(good)
        gate.open()
        self.assertRaisesRegex(perigee.DeployFailed, "1 of 2 .* failing", client.deploy, {**good, "instances": 2})
        with self.assertRaisesRegex(perigee.DeployFailed, "has this spec, but 1 of 2"):
            client.deploy({**good, "instances": 2})
        cli("pause", good["job"])

    def test_rendered_job_file_is_a_spec(self):
        path = DIR / "rendered.yaml"
        path.write_text(
            "job: py/devel/rendered\nkind: batch\ncommand: exit 0\nresources: {cpus: 0.05, memory: 32MiB}\n"
            "parameters: {width: {type: int, default: 800}}\n"
        )
        (rendered,) = cli("render", path)
        self.assertEqual(client.start_run(client.deploy(rendered).job).parameters, {"width": "800"})
        self.assertEqual(client.deploy([rendered]).job, "py/devel/rendered")
        self.assertRaisesRegex(ValueError, "2 specs, .* call it for each", client.deploy, [rendered] * 2)
        self.assertRaisesRegex(TypeError, "pass a dict", client.deploy, str(path))

    def test_read_and_remove_a_job(self):
        deploy = client.deploy(spec("exit 0"))
        self.assertEqual(client.wait_for_deploy(deploy.job, deploy).number, 1)
        job = client.get_job(deploy.job)
        self.assertEqual((job.job, job.kind, job.deploy, job.spec["command"]), (deploy.job, "batch", 1, "exit 0"))
        client.remove_job(job.job)
        eventually(lambda: job.job not in str(cli("status")))
        self.assertRaises(perigee.Problem, client.get_job, job.job)

    def test_repeating_a_failed_deploy_fails_again(self):
        bad = failing(service("", on_failure="stop"))
        for _ in range(2):
            self.assertRaisesRegex(perigee.DeployFailed, "deploy 1 of .* ended as failed", client.deploy, bad)

    def test_deploy_that_pauses_on_failure_ends_the_wait(self):
        good = service("exec sleep 3600", on_failure="pause")
        client.deploy(good)
        self.assertRaisesRegex(perigee.DeployFailed, "has failed, and is paused", client.deploy, failing(good))

    def test_timeout_conflict_and_supersede(self):
        good = service("exec sleep 3600")
        slow = {**failing(good), "command": "exec sleep 3601"}
        self.assertRaisesRegex(perigee.Timeout, "it continues", client.deploy, slow, timeout=0)
        with self.assertRaises(perigee.Problem) as caught:
            client.deploy(good)
        self.assertEqual((caught.exception.status, caught.exception.deploy.number), (409, 1))
        self.assertEqual(client.deploy(good, supersede=True).state, "succeeded")
        self.assertRaisesRegex(perigee.DeployFailed, "superseded", client.wait_for_deploy, good["job"], 1)

    def test_deploy_of_a_paused_job_is_not_awaited(self):
        good = service("exec sleep 3600")
        cli("pause", client.deploy(good).job)
        with self.assertLogs("perigee") as logs:
            self.assertFalse(client.deploy({**good, "command": "exec sleep 3601"}).finished)
        self.assertIn("starts when the job is resumed", logs.output[-1])


class RunTest(unittest.TestCase):
    def test_parameters_and_values(self):
        job = batch('echo "all=$PARAM_DAY $PARAM_FULL $LIST" > "$PERIGEE_VALUES"', parameters={"day": {}, "full": {}})
        parameters, env = {"day": date(2026, 1, 2), "full": True}, {"LIST": [1, "é"]}
        run = client.start_run(job, parameters, env=env, idempotency_key="schlüssel-" + job)
        self.assertEqual(client.start_run(job, parameters, env=env, idempotency_key="schlüssel-" + job).id, run.id)
        ended = client.wait_for_run(job, run.id)
        self.assertEqual(ended.values, {"all": '2026-01-02 true [1, "é"]'})
        self.assertLess(ended.created_at, ended.ended_at)

    def test_ordinary_values(self):
        job = batch("true", parameters={"day": {"default": "today"}})
        values = {
            "PATH_": (Path("/a b"), "/a b"),
            "ID": (UUID(int=1), "00000000-0000-0000-0000-000000000001"),
            "PRICE": (Decimal("0.10"), "0.10"),
            "COLOR": (enum.Enum("Color", {"RED": "red"}, type=str).RED, "red"),
            "DAYS": (UserList([date(2026, 1, 2), None]), '["2026-01-02", null]'),
            "SIZES": (MappingProxyType({date(2026, 1, 2): range(2)}), '{"2026-01-02": [0, 1]}'),
            "TAGS": ({"b", "c", "a"}, '["a", "b", "c"]'),
        }
        env = {name: value for name, (value, _) in values.items()}
        run = client.start_run(job, {"day": None}, env={**env, "UNSET": None})
        self.assertEqual(run.parameters, {"day": "today"})
        self.assertEqual(run.env, {name: text for name, (_, text) in values.items()})

    def test_run_stands_for_its_id_and_has_an_exit_code(self):
        job = batch("echo hello; exit 3")
        run = client.start_run(job)
        self.assertEqual(client.wait_for_run(job, run, check=False).exit_code, 3)
        self.assertEqual(client.get_run(job, run).exit_code, 3)
        self.assertEqual(stdout(client.logs(job, run)), ["hello"])
        self.assertRaisesRegex(ValueError, f"belongs to {job}", client.cancel_run, "py/devel/other", run)

    def test_resources(self):
        resources = {"cpus": 0.05, "memory": "32MiB", "max": {"cpus": 0.5, "memory": "64MiB"}}
        job = batch('echo "size=$PERIGEE_CPUS $PERIGEE_MEMORY_MIB" > "$PERIGEE_VALUES"', resources=resources)
        run = client.wait_for_run(job, client.start_run(job, cpus=0.25, memory="48MiB", gpus=0).id)
        self.assertEqual(run.values, {"size": "0.25 48"})
        self.assertEqual(run.resources, perigee.RunResources(cpus=0.25, memory="48MiB", gpus=0))
        self.assertRaisesRegex(perigee.Problem, "allows at most 64MiB", client.start_run, job, memory="1GiB")

    def test_log_has_all_attempts_of_a_failed_run(self):
        job = batch("printf 'no line ending'; exit 3", retries=5, restart={"min": "100ms"})
        run = client.start_run(job, retries=1)
        self.assertEqual(stdout(client.logs(job, run.id, follow=True)), ["no line ending"] * 2)
        with self.assertRaisesRegex(perigee.RunFailed, "ended as failed") as caught:
            client.wait_for_run(job, run.id)
        self.assertEqual(caught.exception.run.attempts, 2)
        self.assertEqual(stdout(client.logs(job)), ["no line ending"] * 2)
        self.assertEqual(stdout(client.logs(job, since=datetime.now(timezone.utc) + timedelta(hours=1))), [])

    def test_long_lines_are_joined_up_to_a_limit(self):
        job = batch(r"for n in 600000 1500000; do head -c $n /dev/zero | tr '\0' x; echo; done")
        lines = [line for line in client.logs(job, client.start_run(job).id, follow=True) if line.stream == "stdout"]
        self.assertEqual([line.partial for line in lines], [False, True, False])
        self.assertEqual([len(lines[0].text), len(lines[1].text + lines[2].text)], [600000, 1500000])

    def test_log_reports_that_its_start_was_rotated_away(self):
        job = batch("seq -f %01000g 3500", logs={"size": "1MiB", "keep": 2})
        run = client.wait_for_run(job, client.start_run(job).id)
        for lines in (client.logs(job, run.id), client.logs(job)):
            note, *rest = lines
            self.assertRegex(note.text, "^[0-9]{7} bytes of stdout were rotated away")
            self.assertEqual(int(stdout(rest)[-1]), 3500)

    def test_log_of_an_unknown_process(self):
        job = batch("true")
        for run in (None, client.start_run(job).id):
            self.assertRaisesRegex(perigee.Problem, "no process nope", list, client.logs(job, run, process="nope"))

    def test_cancel(self):
        job = batch("echo started; " + Gate().wait)
        run = client.start_run(job)
        await_line(job, run.id, "started")
        self.assertEqual(stdout(client.logs(job, run.id)), ["started"])
        self.assertRaises(perigee.Timeout, client.wait_for_run, job, run.id, timeout=0.1)
        client.cancel_run(job, run.id)
        self.assertEqual(client.wait_for_run(job, run.id, check=False).state, "cancelled")
        client.cancel_run(job, run.id)
        self.assertRaisesRegex(perigee.Problem, "has no run", client.cancel_run, job, "none")


class EventTest(unittest.TestCase):
    def test_past_events(self):
        job = batch("true")
        with client.events(job=job, types=["run.succeeded", "run.failed"]) as events:
            start = events.last_id
            run = client.start_run(job)
            live = next(events)
        self.assertEqual((live.type, live.data.run), ("dev.perigee.run.succeeded", run.id))
        self.assertEqual(list(events), [], "it is closed")
        self.assertEqual(list(client.events(job=job, types="run.succeeded", after=start, follow=False)), [live])
        self.assertEqual(list(client.events(job=job, types="run.succeeded", after=live.id, follow=False)), [])

    def test_past_events_begin_with_the_oldest(self):
        job = batch("true")
        run = client.wait_for_run(job, client.start_run(job).id)
        events = client.events(job=job, types="run.succeeded", follow=False)
        self.assertEqual(list(client.events(job=job, types="run.succeeded", after=events.last_id, follow=False)), [])
        self.assertEqual([event.data.run for event in events], [run.id])

    def test_close_interrupts_another_thread(self):
        def stay_silent(request):
            request.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\nid: 1\n\n")
            request.rfile.read()  # until the client disconnects

        with mock.patch("perigee._transport._IDLE_TIMEOUT", 2 * TIMEOUT):
            events, results = perigee.Client(serve(self, stay_silent)[0]).events(), []
        reader = threading.Thread(target=lambda: results.append(list(events)), daemon=True)
        reader.start()
        eventually(events._reading.locked)
        events.close()
        reader.join(TIMEOUT)
        self.assertEqual(results, [[]])

    def test_events_of_another_cluster_are_gone(self):
        with self.assertRaises(perigee.Problem) as caught:
            client.events(after="zzzz-1-0")
        self.assertEqual(caught.exception.status, 410)

    def test_webhook(self):
        job = batch("true")
        url, requests = serve(self, lambda request: request.respond(204))
        secret = cli("webhook", "create", url, "--job", job, "--type", "run.succeeded")["secret"]
        run = client.start_run(job)
        delivery = eventually(lambda: requests)[0]
        headers, body, other = dict(delivery.headers), delivery.body, "whsec_" + "A" * 32

        self.assertEqual(perigee.verify_webhook([other, secret], headers, body).data.run, run.id)
        asgi = [(name.lower().encode(), value.encode()) for name, value in headers.items()]
        for arguments in ((headers, body.decode()), (asgi, body), (dict(asgi), body)):
            self.assertEqual(perigee.verify_webhook(secret, *arguments).data.run, run.id)
        self.assertRaisesRegex(TypeError, "the body is a dict", perigee.verify_webhook, secret, headers, {})
        for name, arguments in {
            "secret": (other, headers, body),
            "body": (secret, headers, body + b" "),
            "ID": (secret, {**headers, "Webhook-Id": "other"}, body),
            "timestamp": (secret, {**headers, "Webhook-Timestamp": str(int(time.time()) + 60)}, body),
            "signature": (secret, {**headers, "Webhook-Signature": "v1,é"}, body),
            "no headers": (secret, {}, body),
        }.items():
            with self.subTest(name):
                self.assertRaises(perigee.InvalidSignature, perigee.verify_webhook, *arguments)
        with mock.patch("time.time", return_value=time.time() + 301):
            self.assertRaisesRegex(perigee.InvalidSignature, "300s", perigee.verify_webhook, secret, headers, body)
        self.assertRaises(ValueError, perigee.verify_webhook, "", headers, body)

        example = {}
        exec(guide_file("receive.py"), example)
        with mock.patch.dict(os.environ, WEBHOOK_SECRET=secret), contextlib.redirect_stdout(io.StringIO()):
            self.assertEqual([example["receive"](delivery.headers, b) for b in (body, b"{}")], [204, 401])
