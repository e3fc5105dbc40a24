package routing

import (
	"io"
	"maps"
	"net/http"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
)

// checkedShop responds with its PID. It fails /ready and /healthz while its sandbox has the file ready or healthz.
const checkedShop = `
job: JOB
kind: service
instances: 2
ports: [http]
command: |
  exec /usr/bin/python3 -c '
  import http.server, os
  class Handler(http.server.BaseHTTPRequestHandler):
      def do_GET(self):
          self.send_response(503 if os.path.isfile(self.path[1:]) else 200)
          self.end_headers()
          self.wfile.write(("%s pid %d" % (os.environ["PERIGEE_INSTANCE"], os.getpid())).encode())
  http.server.ThreadingHTTPServer(("", int(os.environ["PORT_HTTP"])), Handler).serve_forever()'
health: {http: {port: http}, interval: 500ms, timeout: 1m, failures: 1000}
ready: {http: {port: http, path: /ready}, interval: 200ms, timeout: 1m}
resources: {cpus: 0.05, memory: 48MiB}
`

// awaitResponders waits until exactly n instances respond to a series of requests, and returns their sorted responses.
func awaitResponders(w *e2e.World, job, url string, n int) []string {
	w.Helper()
	seen, client := map[string]bool{}, http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	w.Await(job, "HAProxy follows the endpoints", func() bool {
		clear(seen)
		for range 20 {
			resp, err := client.Get(url)
			require.NoError(w, err)
			body, err := io.ReadAll(resp.Body)
			resp.Body.Close()
			require.NoError(w, err)
			require.Equal(w, http.StatusOK, resp.StatusCode)
			seen[string(body)] = true
		}
		return len(seen) == n
	})
	return slices.Sorted(maps.Keys(seen))
}

func TestReady_LeavesHAProxyAndReturnsWithTheSamePID(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("shop")
	w.Must("deploy", w.JobFile("shop", checkedShop))
	url := w.Balance(job)
	both := awaitResponders(w, job, url, 2)

	w.Must("exec", job+"/0", "--", "touch", "ready")
	w.Await(job, "instance 0 is unready", func() bool { return w.GetJob(job).Tasks.Unready == 1 })
	require.Equal(t, both[1:], awaitResponders(w, job, url, 1))
	require.Regexp(t, `/0 is not ready: its readiness check fails \(at least \d+ times.*503`, w.Must("explain", job))
	require.Regexp(t, `healthy +yes`, w.Must("task", "show", job+"/0"))
	require.Contains(t, w.Must("event", "list", "--job", job, "--type", "task.unready"), "/ready: 503")

	// A health check that fails less often than health.failures is shown, and does not affect routing.
	w.Must("exec", job+"/0", "--", "mv", "ready", "healthz")
	require.Equal(t, both, awaitResponders(w, job, url, 2))
	w.Await(job, "instance 0 is unhealthy", func() bool { return w.GetJob(job).Tasks.Unhealthy == 1 })
	require.Regexp(t, `/0 is running, but its health check fails.*503`, w.Must("explain", job))
	require.Regexp(t, `healthy +no`, w.Must("task", "show", job+"/0"))
	require.Contains(t, w.Must("event", "list", "--job", job, "--type", "task.unhealthy"), "/healthz: 503")
	require.NotEmpty(t, w.GetJob(job).Attention)

	w.Must("exec", job+"/0", "--", "rm", "healthz")
	w.Await(job, "nothing needs attention", func() bool { return len(w.GetJob(job).Attention) == 0 })
	require.Len(t, w.AllTasks(job), 2)
}
