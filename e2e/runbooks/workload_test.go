package runbooks

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e/program"
)

const jobFile = "job: shop/test/%s\nresources: {cpus: 0.2, memory: 64MiB}\nenv: {D: %s}\n%s\n"

// jobs are in shop/test. They and the test signal each other through files in $D.
var jobs = map[string]string{
	"web": `kind: service
command: exec sleep 10000
ports: [http]
labels: {traefik.enable: "true", marathon.id: /shop/web}
secrets: {PASSWORD: db#password}
identity: {audience: test}
ready: {command: test ! -e $D/unready, interval: 500ms, failures: 1}`,
	"db": `kind: service
command: ls data >>$D/db-starts; exec sleep 10000
volumes: [{name: data, path: data, size: 8MiB}]`,
	"train": `kind: batch
command: echo $PERIGEE_RUN >>$D/$NAME.starts; until test -e $D/$NAME.end; do sleep 0.5; done; echo $NAME >model
outputs: [model]`,
	"tick": `kind: cron
schedule: {cron: "@every 5s"}
secrets: {PASSWORD: db#password}
command: echo $PASSWORD >$D/tick`,
}

// workload runs on a cluster throughout all procedures.
type workload struct {
	*cluster
	store, consumer *receiver
	volume          string

	// These are of the current procedure.
	webTask, endedRun, longRun string
	restore                    *program.Process // of the volume
	isHistoryLost              bool             // and with it the events that wait for the consumer
}

// receiver is an HTTP server that keeps the bodies of requests.
type receiver struct {
	url    string
	isDown atomic.Bool
	mu     sync.Mutex
	bodies []string
}

func startReceiver(t *testing.T) *receiver {
	r := &receiver{}
	server := httptest.NewServer(r)
	t.Cleanup(server.Close)
	r.url = server.URL
	return r
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if err != nil || r.isDown.Load() {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.bodies = append(r.bodies, string(body))
}

// await waits for a body that matches.
func (r *receiver) await(t *testing.T, what string, matches func(body string) bool) {
	t.Helper()
	require.Eventually(t, func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return slices.ContainsFunc(r.bodies, matches)
	}, 2*recoveryTimeout, pollInterval, what) // a webhook backs off for about as long as it has failed
}

func startWorkload(t *testing.T, setup setup) *workload {
	w := &workload{store: startReceiver(t), consumer: startReceiver(t)}
	w.cluster = startCluster(t, setup, w.store.url+"/outputs")
	w.must("printf swordfish | perigee secret set shop/db password=-")
	w.must("perigee webhook create " + w.consumer.url + " --job shop/test/train --type 'run.*'")
	for name, text := range jobs {
		w.write(name+".yaml", fmt.Sprintf(jobFile, name, w.dir, text))
		w.must("perigee deploy " + name + ".yaml")
	}
	w.volume = w.must(`perigee volume list | awk 'NR == 2 {print $1}'`)
	w.background("watcher", "perigee endpoint list shop/test/web --ca ca.pem --watch "+
		"--template haproxy-servers --file endpoints")
	return w
}

const (
	printWebTask = "perigee exec shop/test/web/0 -- printenv PERIGEE_TASK"
	hasEndpoint  = "grep '^ *server ' endpoints"
)

// begin starts the work that a procedure finds in progress.
func (w *workload) begin() {
	w.isHistoryLost = false
	w.webTask = w.await(printWebTask)
	w.must("rm -f restoring restore.end; perigee pause shop/test/db")
	w.restore = w.background("restore", w.restoreCommand())
	w.await("test -e restoring")
	w.must("rm db-starts; perigee resume shop/test/db")

	w.consumer.isDown.Store(true)
	w.endedRun, w.longRun = program.UniqueName("ended"), program.UniqueName("long")
	const run = "perigee run shop/test/train --group %[1]s --env NAME=%[1]s"
	w.must(fmt.Sprintf(run, w.longRun))
	w.must(fmt.Sprintf("touch %[1]s.end; "+run+" --wait", w.endedRun))
	w.await("test -e " + w.longRun + ".starts")
}

func (w *workload) restoreCommand() string {
	return "perigee volume exec " + w.volume + ` -- sh -c 'rm -f whole; touch half $D/restoring
		until test -e $D/restore.end; do sleep 0.5; done; mv half whole'`
}

// check checks all of the workload after a procedure.
func (w *workload) check(loss loss) {
	w.consumer.isDown.Store(false)
	w.must("rm -f tick; touch restore.end " + w.longRun + ".end")
	for _, s := range w.schedulers {
		w.await(isReady(s.url()))
	}
	const printToken = `perigee exec shop/test/web/0 -- sh -c 'test $PASSWORD = swordfish && cat $PERIGEE_IDENTITY_FILE'`
	token := w.await(printToken)
	w.checkRouting()
	w.checkDatabase(loss)
	w.await("grep swordfish tick")
	w.await(printToken + " | grep -vF " + token)
	for _, run := range []string{w.endedRun, w.longRun} {
		w.store.await(w.T, "the output of "+run, func(body string) bool { return body == run+"\n" })
		if w.isHistoryLost && run == w.endedRun {
			webhook := w.must(`perigee webhook list | awk 'NR == 2 {print $1}'`)
			w.await("perigee webhook show " + webhook + " 2>&1 | grep 'were lost'")
			continue
		}
		id := w.must("grep -m 1 . " + run + ".starts")
		w.consumer.await(w.T, "the success of "+run, func(body string) bool {
			return strings.Contains(body, "run.succeeded") && strings.Contains(body, id)
		})
	}
	if loss < losesService {
		require.Equal(w, w.webTask, w.await(printWebTask))
	}
	if loss < losesTasks {
		require.Equal(w, "1", w.must("wc -l <"+w.longRun+".starts"))
	}
}

// checkRouting checks that the watcher and Mesos both follow the service's readiness.
func (w *workload) checkRouting() {
	w.await(hasEndpoint)
	w.awaitInMesos("TASK_RUNNING")
	w.must("touch unready")
	w.await("! " + hasEndpoint)
	w.awaitInMesos("TASK_STARTING")
	w.must("rm unready")
	w.await(hasEndpoint)
	w.awaitInMesos("TASK_RUNNING")
}

func (w *workload) awaitInMesos(state string) {
	w.Helper()
	type task struct {
		State  string
		Labels json.RawMessage
	}
	matches := func(t task) bool { return t.State == state && strings.Contains(string(t.Labels), "traefik") }
	require.Eventually(w, func() bool {
		var response struct {
			GetTasks struct{ Tasks []task } `json:"get_tasks"`
		}
		err := w.mesos.Operate(map[string]string{"type": "GET_TASKS"}, &response)
		return err == nil && slices.ContainsFunc(response.GetTasks.Tasks, matches)
	}, recoveryTimeout, pollInterval, "Mesos lists the service as "+state)
}

// checkDatabase checks that the database starts, and only on a whole volume.
func (w *workload) checkDatabase(loss loss) {
	select {
	case <-w.restore.Ended:
	case <-time.After(recoveryTimeout):
		w.Fatal("volume exec hangs")
	}
	if !w.restore.Cmd.ProcessState.Success() {
		require.GreaterOrEqual(w, loss, losesConnections, "volume exec has failed: %s", w.restore.Stderr)
		w.await("perigee status shop/test/db | grep 'may be half done' || grep . db-starts")
		w.must("perigee pause shop/test/db")
		w.await(w.restoreCommand())
		w.must("perigee resume shop/test/db")
	}
	require.Equal(w, "whole", w.await("sort -u db-starts | grep ."))
}
