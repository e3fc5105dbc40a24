"""A timeout limits the whole call. The servers here never finish a response, so only the client can end it."""

import contextlib
import json
import socket
import threading
import unittest
from unittest import mock

from support import PROBLEM, TIMEOUT, TOKEN, Gate, batch, client, eventually, problem, serve, spec, stay_silent, stdout

import perigee
from perigee import Client

JOB = "py/devel/none"


class TimeoutTest(unittest.TestCase):
    def setUp(self):
        patch = mock.patch("perigee._transport.log")
        patch.start()
        self.addCleanup(patch.stop)

    def check_calls_end(self, urls):
        calls = {
            "deploy": lambda: Client(urls).deploy(spec("true"), timeout=0.3),
            "wait_for_deploy": lambda: Client(urls).wait_for_deploy(JOB, 1, timeout=0.3),
            "wait_for_run": lambda: Client(urls).wait_for_run(JOB, "1", timeout=0.3),
            "log of a run": lambda: list(Client(urls).logs(JOB, "1", follow=True, timeout=0.3)),
            "log of a job": lambda: list(Client(urls).logs(JOB, follow=True, timeout=0.3)),
        }
        for name, call in calls.items():
            with self.subTest(name):
                self.assertRaises(perigee.Timeout, call)
        self.assertRaises(perigee.Unavailable, Client(urls, patience=0.3).get_run, JOB, "1")

    def test_silent_schedulers(self):
        urls = [serve(self, stay_silent)[0] for _ in range(3)]
        timeouts, settimeout = [], socket.socket.settimeout

        def record(sock, seconds):
            timeouts.append(seconds)
            settimeout(sock, seconds)

        with mock.patch.object(socket.socket, "settimeout", record):
            self.check_calls_end(urls)
        self.assertLessEqual(max(timeouts), 0.3)

    def test_response_that_trickles(self):
        for start in (b"HTTP/1.1 200 OK\r\nX-Header: ", b"HTTP/1.1 200 OK\r\nContent-Length: 1000000\r\n\r\n"):

            def trickle(request, start=start):
                with contextlib.suppress(OSError):  # the client has disconnected
                    request.wfile.write(start)
                    while not threading.Event().wait(0.02):
                        request.wfile.write(b" ")

            self.check_calls_end(serve(self, trickle)[0])

    def test_write_that_times_out_names_its_key(self):
        with self.assertRaisesRegex(perigee.Timeout, "may have taken effect: .* key mine") as caught:
            Client(serve(self, stay_silent)[0]).deploy(spec("true"), timeout=0.1, idempotency_key="mine")
        self.assertIsInstance(caught.exception, perigee.Unavailable)

    def test_copy_of_an_image(self):
        url, _ = serve(self, lambda request: request.respond(503, problem("copying", copying=[{"a": "b"}]), PROBLEM))
        self.assertRaises(perigee.Timeout, Client(url).deploy, spec("true"), timeout=0.3)

    def test_log_that_never_pauses(self):
        line = json.dumps({"task": "t", "place": "1", "line": "more", "stream": "stdout"}).encode() + b"\n"

        def flood(request):
            with contextlib.suppress(OSError):
                request.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
                while True:
                    request.wfile.write(line)

        self.assertRaises(perigee.Timeout, list, Client(serve(self, flood)[0]).logs(JOB, follow=True, timeout=0.3))

    def test_log_of_a_run_that_continues(self):
        gate = Gate()
        run = client.start_run(batch(f"{gate.wait}; echo done"))
        with self.assertRaises(perigee.Timeout):
            list(client.logs(run.job, run, follow=True, timeout=0.5))
        gate.open()
        self.assertEqual(stdout(client.logs(run.job, run, follow=True, timeout=300)), ["done"])

    def test_zero_checks_once(self):
        run = client.start_run(batch("true"))
        ended = client.wait_for_run(run.job, run.id)
        self.assertEqual(client.wait_for_run(run.job, run.id, timeout=0), ended)

    def test_silent_scheduler_leaves_time_for_the_next(self):
        job = batch("true")
        run = client.wait_for_run(job, client.start_run(job).id)
        urls = [serve(self, stay_silent)[0], serve(self, lambda request: request.relay())[0]]
        self.assertEqual(Client(urls, token=TOKEN).wait_for_run(job, run.id, timeout=10), run)


class HealthCheckTest(unittest.TestCase):
    def setUp(self):
        patch = mock.patch("perigee._http._HEALTH_INTERVAL", 0.01)
        patch.start()
        self.addCleanup(patch.stop)

    def test_scheduler_that_fails_its_health_check_is_skipped(self):
        job = batch("true")

        def hang(request):
            if request.command == "POST":
                request.forward().close()
            elif request.path != "/healthz":
                return request.relay()  # on a busy machine, the other one may fail its check too
            return stay_silent(request)

        (silent, unanswered), (healthy, _) = serve(self, hang), serve(self, lambda request: request.relay())
        with mock.patch("perigee._http._HEALTH_TIMEOUT", 0.1):
            run = Client([silent, healthy], token=TOKEN).start_run(job)
        eventually(lambda: any(request.path == "/healthz" for request in unanswered))
        self.assertEqual([r.id for r in client.runs(job)], [run.id])

    def test_slow_write_is_not_interrupted(self):
        job, checks = batch("true"), threading.Semaphore(0)

        def delay(request):
            if request.path == "/healthz":
                checks.release()
                return request.respond(200)
            for _ in range(3):
                checks.acquire(timeout=TIMEOUT)
            return request.relay()

        (slow, _), (other, requests) = serve(self, delay), serve(self, lambda request: request.relay())
        with mock.patch("perigee._http._HEALTH_TIMEOUT", TIMEOUT):
            run = Client([slow, other], token=TOKEN).start_run(job)
        self.assertEqual([r.id for r in client.runs(job)], [run.id])
        # Tests that run in parallel may still send requests to a port that this server has since been given.
        self.assertEqual([(r.command, r.path) for r in requests if job in r.path], [])

    def test_skipped_scheduler_gets_its_full_time_if_the_others_fail(self):
        job = batch("true")

        def overloaded(request):
            return request.relay() if refused and request.path != "/healthz" else stay_silent(request)

        (slow, _), (down, refused) = serve(self, overloaded), serve(self, lambda request: request.respond(502))
        with mock.patch("perigee._http._HEALTH_TIMEOUT", 0.1), self.assertLogs("perigee") as logs:
            run = Client([slow, down], token=TOKEN).start_run(job)
        self.assertIn("/healthz", logs.output[0])
        self.assertEqual([r.id for r in client.runs(job)], [run.id])
