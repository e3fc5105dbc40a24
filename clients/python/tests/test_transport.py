"""Credentials, errors and retries. Faults that a scheduler cannot be made to produce come from a proxy before it."""

import json
import os
import pickle
import ssl
import subprocess
import tempfile
import unittest
import urllib.error
from pathlib import Path
from unittest import mock

from support import CA, DIR, PROBLEM, TOKEN, URLS, batch, client, get, problem, serve, spec, stay_silent, stdout

import perigee
from perigee import Client


def serve_tls(test, days):
    """Returns the URL of a proxy whose certificate is valid for some days, and a CA as plain openssl makes it."""
    directory = Path(tempfile.mkdtemp(dir=DIR))
    (directory / "names").write_text("subjectAltName=IP:127.0.0.1\n")
    key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
    for arguments in (
        f"req -x509 {key} -subj /CN=plain -keyout ca.key -out ca.pem",
        f"req {key} -subj /CN=proxy -keyout key.pem -out request.pem",
        f"x509 -req -in request.pem -CA ca.pem -CAkey ca.key -set_serial 1 -days {days} -extfile names -out cert.pem",
    ):
        subprocess.run(["openssl", *arguments.split()], cwd=directory, check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(directory / "cert.pem", directory / "key.pem")
    return serve(test, lambda request: request.relay(), tls)[0], directory / "ca.pem"


class CredentialsTest(unittest.TestCase):
    def test_explicit_urls_do_not_get_the_token_of_the_environment(self):
        with self.assertRaises(perigee.Problem) as caught:
            Client(URLS, ca_file=CA).get_run("py/devel/none", "1")
        self.assertEqual((caught.exception.status, caught.exception.type), (401, "urn:perigee:unauthorized"))

    def test_token_file_is_read_for_each_request(self):
        job, path = batch("true"), DIR / "token"
        with mock.patch.dict(os.environ, PERIGEE_TOKEN="", PERIGEE_TOKEN_FILE=str(path)):
            from_file = Client.from_env()
        self.assertRaisesRegex(perigee.Error, "read the token", list, from_file.runs(job))
        path.write_text(TOKEN + "\n")
        self.assertEqual(list(from_file.runs(job)), [])

    def test_redirects_are_not_followed(self):
        elsewhere, leaked = serve(self, lambda request: request.respond(200))
        url, _ = serve(self, lambda request: request.respond(307, headers={"Location": elsewhere}))
        with self.assertRaisesRegex(perigee.Problem, "redirects to " + elsewhere):
            Client(url, token=TOKEN).get_run("py/devel/none", "1")
        self.assertEqual(leaked, [])

    def test_misconfigured_tls_is_explained(self):
        plain, _ = serve(self, lambda request: request.respond(200))
        for url, message in [
            (URLS[0], "is not trusted .* ca_file"),
            (URLS[0].replace("https", "http"), "this is an https server: use " + URLS[0]),
            (plain.replace("http", "https"), "this is an http server: use " + plain),
        ]:
            with self.subTest(url), self.assertRaisesRegex(perigee.Error, message):
                Client(url).get_run("py/devel/none", "1")

    def test_advice_fits_the_certificate(self):
        expired, ca = serve_tls(self, days=0)
        for url, message in [(expired, "has expired.*: renew it"), (URLS[0], f"check that {ca} has the CA")]:
            with self.subTest(url), self.assertRaisesRegex(perigee.Error, message):
                Client(url, ca_file=ca).get_run("py/devel/none", "1")

    def test_ca_without_optional_extensions_is_trusted(self):
        (url, ca), create = serve_tls(self, days=1), ssl.create_default_context

        def as_in_python_3_13(**arguments):
            context = create(**arguments)
            context.verify_flags |= ssl.VERIFY_X509_STRICT
            return context

        with mock.patch("ssl.create_default_context", as_in_python_3_13):
            self.assertEqual(list(Client(url, token=TOKEN, ca_file=ca).runs(batch("true"))), [])

    def test_client_survives_pickling(self):
        self.assertEqual(list(pickle.loads(pickle.dumps(client)).runs(batch("true"))), [])

    def test_invalid_arguments(self):
        for message, call in {
            "either https or http": lambda: Client([URLS[0], URLS[1].replace("https", "http")]),
            "at least one": lambda: Client([]),
            "not the address": lambda: Client("ftp://127.0.0.1"),
            "user or password": lambda: Client("https://ann:secret@127.0.0.1"),
            "one word": lambda: Client(URLS, token="Bearer abc"),
            "team/stage/name": lambda: client.get_run("py/devel", "1"),
            "not a valid run": lambda: client.cancel_run("py/devel/none", ""),
        }.items():
            with self.subTest(message):
                self.assertRaisesRegex(ValueError, message, call)
        self.assertRaisesRegex(TypeError, "day has .* type bytes", client.start_run, "py/devel/none", {"day": [b""]})
        self.assertRaisesRegex(TypeError, "parameters is of type str", client.start_run, "py/devel/none", "{}")
        self.assertRaisesRegex(TypeError, "pass a Run or its ID", client.get_run, "py/devel/none", 1)
        self.assertRaisesRegex(TypeError, "the job is None", client.start_run, None)
        with mock.patch.dict(os.environ, PERIGEE_API=""):
            self.assertRaisesRegex(perigee.Error, "PERIGEE_API is not set.*contexts", Client.from_env)


class RetryTest(unittest.TestCase):
    def setUp(self):
        patch = mock.patch("perigee._transport.log")
        patch.start()
        self.addCleanup(patch.stop)

    def test_problem_names_the_field_and_survives_pickling(self):
        with self.assertRaises(perigee.Problem) as caught:
            client.deploy(spec("true", comand="true"))
        error = pickle.loads(pickle.dumps(caught.exception))
        self.assertEqual((error.status, error.errors[0].location), (422, "body.spec.comand"))
        self.assertIn('did you mean "command"', str(error))

    def test_lost_response_starts_one_run(self):
        job = batch("true")
        lossy, lost = serve(self, lambda request: request.forward().close())
        healthy, requests = serve(self, lambda request: request.relay())
        run = Client([lossy, healthy], token=TOKEN).start_run(job)
        self.assertEqual([r.id for r in client.runs(job)], [run.id])
        methods = [request.command for request in lost if request.path != "/healthz"]
        self.assertEqual(methods, ["POST"], "the client stays with the scheduler that responds")
        self.assertRegex(requests[-1].path, "min_index=[1-9]", "it reads its own write")

    def test_expired_certificate_does_not_end_a_failover(self):
        expired, ca = serve_tls(self, days=0)
        ca.write_text(ca.read_text() + Path(CA).read_text())
        self.assertEqual(list(Client([expired, URLS[0]], token=TOKEN, ca_file=ca).runs(batch("true"))), [])

    def test_bad_server_does_not_end_a_failover(self):
        job = batch("true")
        for name, response in {
            "web page": (200, b"<html>Sign in</html>"),
            "redirect": (302, b"", {"Location": "/login"}),
            "proxy without a route": (404, b"no route"),
            "internal error": (500, problem("internal"), PROBLEM),
            "long maintenance": (503, b"", {"Retry-After": "3600"}),
            "limit of a proxy": (429, b"", {"Retry-After": "3600"}),
        }.items():
            with self.subTest(name):
                bad, _ = serve(self, lambda request, response=response: request.respond(*response))
                electing = iter([lambda request: request.respond(503, problem("unavailable"), PROBLEM)])
                good, _ = serve(self, lambda request, steps=electing: next(steps, type(request).relay)(request))
                self.assertEqual(list(Client([bad, good], token=TOKEN).runs(job)), [])

    def test_json_of_another_server_is_never_a_result(self):
        job = "py/devel/none"
        foreign, _ = serve(self, lambda r: r.respond(200, b'{"ok":true}\n', {"Content-Type": "application/json"}))
        scheduler, _ = serve(self, lambda request: request.respond(403, problem("forbidden"), PROBLEM))
        for name, call in {
            "start_run": lambda c: c.start_run(job),
            "get_run": lambda c: c.get_run(job, "1"),
            "cancel_run": lambda c: c.cancel_run(job, "1"),
            "cancel_group": lambda c: c.cancel_group(job, "group"),
            "wait_for_run": lambda c: c.wait_for_run(job, "1"),
            "runs": lambda c: list(c.runs(job)),
            "deploy": lambda c: c.deploy(spec("true")),
            "wait_for_deploy": lambda c: c.wait_for_deploy(job, 1),
            "get_job": lambda c: c.get_job(job),
            "remove_job": lambda c: c.remove_job(job),
            "logs": lambda c: list(c.logs(job)),
            "events": lambda c: c.events(),
        }.items():
            with self.subTest(name):
                self.assertRaisesRegex(perigee.Problem, "forbidden", call, Client([foreign, scheduler]))
                self.assertRaisesRegex(perigee.Error, "the response .* is not", call, Client(foreign))

    def test_errors_of_all_misconfigured_urls_are_reported(self):
        urls = [serve(self, lambda request: request.respond(200))[0].replace("http", "https"), URLS[0]]
        with self.assertRaisesRegex(perigee.Error, "this is an http server.* is not trusted"):
            Client(urls).get_run("py/devel/none", "1")

    def test_stream_that_is_cut_off_moves_to_another_scheduler(self):
        job = batch("echo hello")
        client.wait_for_run(job, client.start_run(job).id)
        bad, _ = serve(self, lambda request: request.respond(200, headers={"Content-Length": 9}))
        good, _ = serve(self, lambda request: request.relay())
        self.assertEqual(stdout(Client([bad, good], token=TOKEN).logs(job)), ["hello"])
        self.assertRaisesRegex(perigee.Unavailable, "cut off", list, Client(bad, patience=0).logs(job))

    def test_retry_after_is_honored(self):
        job, limit = batch("true"), (429, problem("too-many-requests"), {**PROBLEM, "Retry-After": "7"})
        url, requests = serve(self, lambda request: request.respond(*limit) if len(requests) == 1 else request.relay())
        with mock.patch("time.sleep") as sleep:
            self.assertEqual(list(Client(url, token=TOKEN).runs(job)), [])
        self.assertTrue(7 <= sleep.call_args[0][0] < 9, sleep.call_args)

    def test_copying_an_image_needs_no_patience(self):
        copying = (503, problem("copying", copying=[{"image": "app"}]), PROBLEM)
        url, requests = serve(self, lambda request: request.respond(*copying) if len(requests) < 5 else request.relay())
        self.assertEqual(Client(url, token=TOKEN, patience=0).deploy(spec("true")).state, "succeeded")

    def test_patience_ends_with_the_key_of_the_write(self):
        url, requests = serve(self, lambda request: request.respond(502, b"no upstream"))
        with self.assertRaisesRegex(perigee.Unavailable, "502 Bad Gateway: no upstream") as caught:
            Client(url, patience=0.3).start_run("py/devel/none")
        self.assertGreater(len(requests), 1)
        (key,) = {request.headers["Idempotency-Key"] for request in requests}
        self.assertIn(key, str(caught.exception))

    def test_unknown_field_names_both_versions(self):
        version = get(URLS[0] + "/v1/scheduler")["version"]
        both = f"(this client has version {perigee.__version__}, and the scheduler {version})"
        unknown = {"job": "py/devel/none", "kind": "batch", "from_the_future": True}

        def drop_version(request):
            try:
                request.relay()
            except urllib.error.HTTPError as error:
                request.respond(error.code, error.read(), PROBLEM)

        without_header = Client(serve(self, drop_version)[0], token=TOKEN)
        for c in (client, without_header):
            with self.assertRaises(perigee.Problem) as caught:
                c.deploy(unknown)
            self.assertIn(both, str(caught.exception))
            with self.assertRaises(perigee.Problem) as caught:
                c.deploy({"job": "py/devel/none", "kind": "batch"})
            self.assertNotIn("version", caught.exception.detail)

    def test_index_is_forgotten_after_a_restore(self):
        def handle(request):
            if "min_index" in request.path:
                request.respond(504, problem("behind"), {**PROBLEM, "X-Perigee-Role": "leader"})
            else:
                request.respond(200, b'{"items": []}', {"X-Perigee-Index": 9})

        restored = Client(serve(self, handle)[0], patience=0)
        self.assertEqual(list(restored.runs("py/devel/none")), [])
        self.assertRaises(perigee.Unavailable, list, restored.runs("py/devel/none"))
        self.assertEqual(list(restored.runs("py/devel/none")), [])

    def test_index_is_forgotten_if_the_leader_waits_longer_than_the_patience(self):
        def handle(request):
            if "min_index" in request.path:
                return stay_silent(request)
            return request.respond(200, b'{"items": []}', {"X-Perigee-Index": 9})

        restored = Client(serve(self, handle)[0])
        self.assertEqual(list(restored.runs("py/devel/none")), [])
        with mock.patch.object(restored._transport, "patience", 0.1):
            self.assertRaises(perigee.Unavailable, list, restored.runs("py/devel/none"))
        self.assertEqual(list(restored.runs("py/devel/none")), [])

    def test_response_of_another_server(self):
        url, _ = serve(self, lambda request: request.respond(200, b"<html>Sign in</html>"))
        self.assertRaisesRegex(perigee.Error, "not from Perigee's API", Client(url).get_run, "py/devel/none", "1")
        self.assertRaisesRegex(perigee.Error, "not a stream of events", Client(url).events)

    def test_close_ends_the_reconnecting_of_events(self):
        def handle(request):
            if len(requests) == 1:
                return request.respond(200, b"id: 1\n\n", {"Content-Type": "text/event-stream"})
            events.close()
            return request.respond(502)

        url, requests = serve(self, handle)
        events = Client(url).events()
        self.assertEqual((list(events), len(requests)), ([], 2))

    def test_log_resumes_after_each_line(self):
        job = batch('for i in 1 2; do echo "out $i"; echo "err $i" >&2; done')
        run = client.wait_for_run(job, client.start_run(job).id)

        def cut_off(request):
            if "/log" not in request.path:
                return request.relay()
            with request.forward() as response:
                line = response.readline()
            request.wfile.write(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
            return request.wfile.write(b"%x\r\n%s\r\n" % (len(line), line))

        lines = list(Client(serve(self, cut_off)[0], token=TOKEN).logs(job))
        self.assertEqual(stdout(lines), ["out 1", "out 2"])
        self.assertEqual(
            [(line.text, line.run) for line in lines if line.stream == "stderr"], [("err 1", run.id), ("err 2", run.id)]
        )

    def test_gaps_in_a_log_are_reported(self):
        job = batch("true")
        run = client.wait_for_run(job, client.start_run(job).id)
        gap = json.dumps({"task": "other", "place": "9", "line": "rest", "stream": "stdout", "missing": 5}) + "\n"
        url, _ = serve(self, lambda r: r.respond(200, gap.encode()) if "/log" in r.path else r.relay())
        rotated, rest, absent = Client(url, token=TOKEN).logs(job, run.id)
        self.assertEqual((rotated.stream, rest.text, absent.stream), ("note", "rest", "note"))
        self.assertIn("5 bytes of stdout", rotated.text)
        self.assertIn(f"the log of task {run.task} is missing", absent.text)

    def test_runs_continue_over_pages_and_in_history(self):
        def page(ids, **fields):
            run = {"job": "py/devel/none", "state": "failed", "deploy": 1, "attempts": 1, "added_later": True}
            return {"items": [{**run, "id": i, "created_at": "2026-01-01T00:00:00.12Z"} for i in ids], **fields}

        pages = [page("", next="1"), page("dc", older="/v1/history/runs"), page("cb", next="2"), page("a")]
        url, requests = serve(self, lambda request: request.respond(200, json.dumps(pages.pop(0)).encode()))
        self.assertEqual([run.id for run in Client(url).runs("py/devel/none")], list("dcba"))
        self.assertEqual([r.path.partition("cursor=")[2] for r in requests], ["", "1", "", "2"])
