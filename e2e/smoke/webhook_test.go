package smoke

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// example runs examples/webhook/consumer.py.
type example struct {
	*program.Process
	w       *e2e.World
	address string
}

// start runs the consumer with its secrets.
func (e *example) start(secrets ...string) {
	e.w.Helper()
	_, port, _ := strings.Cut(e.address, ":")
	p, err := program.StartWith(e2e.Built.Dir, "consumer-"+e.w.Team,
		exec.Command("env", "WEBHOOK_SECRET="+strings.Join(secrets, " "),
			"python3", filepath.Join(e2e.Built.Examples, "webhook/consumer.py"), port))
	require.NoError(e.w, err)
	e.Process = p
}

func (e *example) stop() {
	e.w.Helper()
	require.NoError(e.w, e.End(context.Background(), os.Kill))
}

var (
	hookID     = regexp.MustCompile(`(?m)^Webhook (\S+) sends `)
	hookSecret = regexp.MustCompile(`(?m)^Secret:  (whsec_\S+)$`)
)

// The steps for new users in docs/users/webhooks.md, with the example consumer: create a webhook, test it,
// receive events of runs, rotate the secret, and restart the consumer.
func TestWebhook_AsANewUserWould(t *testing.T) {
	testenv.Program(t, testenv.Python)
	w := e2e.Begin(t)
	address := testport.Address(t)
	consumer := &example{w: w, address: address}
	made := w.Must("webhook", "create", "http://"+address+"/", "--job", w.Team+"/test/*", "--type", "run.*,job.created",
		"-m", "an example")
	id, secret := hookID.FindStringSubmatch(made)[1], hookSecret.FindStringSubmatch(made)[1]
	t.Cleanup(func() { w.CLIQuietly("webhook", "remove", id, "--yes") })

	r := w.CLI("webhook", "test", id)
	require.Equal(t, 1, r.Code)
	require.Contains(t, r.Stderr, "connection refused")
	consumer.start(secret)
	w.Await("", "the consumer is there", func() bool { return w.CLI("webhook", "test", id).Code == 0 })
	require.Contains(t, w.Must("webhook", "test", id), "it responded with 204 in ")
	w.AwaitLine(consumer.Stdout, "dev.perigee.webhook.test "+id)

	job := w.JobName("sum")
	w.Must("deploy",
		w.JobFile("sum", "job: JOB\nkind: batch\ncommand: 'true'\nresources: {cpus: 0.05, memory: 16MiB}\n"))
	w.Must("run", job, "--wait")
	w.AwaitLine(consumer.Stdout, "dev.perigee.job.created "+job)
	w.AwaitLine(consumer.Stdout, "dev.perigee.run.succeeded "+job+" succeeded")

	// Events that occur while the consumer is down are delivered when it is back.
	consumer.stop()
	w.Must("run", job, "--wait")
	w.Await(job, "the webhook fails", func() bool {
		return strings.Contains(w.Must("webhook", "list", "--team", w.Team), "failing")
	})
	rotated := hookSecret.FindStringSubmatch(w.Must("webhook", "rotate", id))[1]
	consumer.start(rotated, secret)
	w.AwaitLine(consumer.Stdout, "dev.perigee.run.succeeded "+job+" succeeded")
	require.Contains(t, w.Must("webhook", "show", id), "2 valid secrets")
	consumer.stop()
	consumer.start(secret) // the old secret is valid for another day
	w.Await("", "the consumer is there", func() bool { return w.CLI("webhook", "test", id).Code == 0 })
	w.Must("webhook", "rotate", id, "--keep", "0s")
	r = w.CLI("webhook", "test", id)
	require.Equal(t, 1, r.Code)
	require.Contains(t, r.Stderr, "responded 401")
	consumer.stop()
	require.Contains(t, w.Must("webhook", "dead-letter", "list", id), "No dead letters")
	require.Contains(t, w.Must("webhook", "disable", id, "--reason", "over"), "is disabled")
	require.Contains(t, w.Must("webhook", "show", id), "over")
	w.Must("run", job, "--wait")
	consumer.start(hookSecret.FindStringSubmatch(w.Must("webhook", "rotate", id))[1])
	require.Contains(t, w.Must("webhook", "enable", id), "starting where it stopped")
	w.AwaitLine(consumer.Stdout, "dev.perigee.run.succeeded "+job+" succeeded")
	consumer.stop()
	require.Contains(t, w.Must("webhook", "update", id, "--type", "deploy.failed"), "sends deploy.failed of "+w.Team)
	require.Contains(t, w.Must("webhook", "remove", id, "--yes"), "is removed")
	require.Equal(t, 4, w.CLI("webhook", "show", id).Code)
	for _, invalid := range []string{"consumer", "ftp://x/", "http://", "http://ann:secret@x/", "http://x:99999/"} {
		r = w.CLI("webhook", "create", invalid, "--team", w.Team)
		require.Equal(t, 3, r.Code, r.Stderr)
		require.Contains(t, r.Stderr, "url: ")
	}
}

// The example consumer accepts each event once, and rejects unsigned and old ones.
func TestWebhook_TheExampleDropsDuplicates(t *testing.T) {
	testenv.Program(t, testenv.Python)
	w := e2e.Begin(t)
	address := testport.Address(t)
	consumer := &example{w: w, address: address}
	var last atomic.Pointer[http.Request] // with its body
	second := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}
		kept := r.Clone(context.Background())
		kept.Body = io.NopCloser(bytes.NewReader(body))
		last.Store(kept)
		for range 3 { // as after a failover
			rw.Header().Set("X-Seen", "again")
			if status := send(address, r.Header, body); status != http.StatusNoContent {
				rw.WriteHeader(http.StatusBadGateway)
				return
			}
		}
	}))
	t.Cleanup(second.Close)
	made := w.Must("webhook", "create", second.URL, "--team", w.Team, "--type", "job.*")
	id, secret := hookID.FindStringSubmatch(made)[1], hookSecret.FindStringSubmatch(made)[1]
	t.Cleanup(func() { w.CLIQuietly("webhook", "remove", id, "--yes") })
	consumer.start(secret)
	t.Cleanup(consumer.stop)
	w.Await("", "the consumer is there", func() bool { return w.CLI("webhook", "test", id).Code == 0 })
	job := w.JobName("idle")
	w.Must("deploy",
		w.JobFile("idle", "job: JOB\nkind: batch\ncommand: 'true'\nresources: {cpus: 0.05, memory: 16MiB}\n"))
	for range 5 {
		w.Must("pause", job)
		w.Must("resume", job)
	}
	w.Await(job, "everything is reported", func() bool {
		return strings.Count(consumer.Stdout.String(), "job.resumed") >= 5
	})
	require.Equal(t, 5, strings.Count(consumer.Stdout.String(), "job.resumed"))
	require.Equal(t, 5, strings.Count(consumer.Stdout.String(), "job.paused"))

	r := last.Load()
	body, err := io.ReadAll(r.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusNoContent, send(address, r.Header, body))
	require.Equal(t, http.StatusUnauthorized,
		send(address, r.Header, bytes.Replace(body, []byte("idle"), []byte("busy"), 1)))
	for name, value := range map[string]string{
		"Webhook-Timestamp": "1700000000", "Webhook-Id": "i1-1-0", "Webhook-Signature": "v1,AAAA",
	} {
		h := r.Header.Clone()
		h.Set(name, value)
		require.Equal(t, http.StatusUnauthorized, send(address, h, body), name)
		h.Del(name)
		require.Equal(t, http.StatusUnauthorized, send(address, h, body), name)
	}
}

// send sends a POST request to a consumer. It returns 0 if there is no response.
func send(address string, h http.Header, body []byte) int {
	req, err := http.NewRequest(http.MethodPost, "http://"+address+"/", bytes.NewReader(body))
	if err != nil {
		return 0
	}
	req.Header = h.Clone()
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0
	}
	resp.Body.Close()
	return resp.StatusCode
}
