package fault

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/gittest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

var outcomeTimeout = 2 * timeout

// fields are the fields of a spec that differ from those of the step before.
type fields map[string]any

// outcomeCase is a change of a service that begins with one instance, and the result that every client has to report.
type outcomeCase struct {
	earlier        []fields            // deployed first, in order
	before, during func(*outcomeWorld) // disturbances; may be nil
	change         fields
	status         int    // of the command line; the change passes if it is 0
	reason         string // part of what each client says about a failure
	ready          int    // confirmed instances after a change that passes
	isProxied      bool
}

func outcomeCases() map[string]outcomeCase {
	var (
		two           = fields{"instances": 2}
		newVersion    = fields{"env": fields{"VERSION": "2"}}
		crashing      = fields{"command": "exit 3", "ready": fields{"after": "1m"}}
		shortDeadline = fields{"update": fields{"deadline": "4s"}}
		holdSecond    = func(w *outcomeWorld) { w.setUnready(1) }
	)
	return map[string]outcomeCase{
		"new version":      {change: newVersion, ready: 1},
		"crashing version": {change: crashing, status: 11, reason: "status 3"},
		"higher count":     {change: two, ready: 2},
		"count that does not fit": {earlier: []fields{{"limits": fields{"host": 1}}, shortDeadline}, change: two,
			status: 10, reason: "no instance became ready within 4s: 1 of 2 are"},
		"lower count": {earlier: []fields{two}, change: fields{"instances": 1}, ready: 1},
		"lower count whose remaining instance is unready": {earlier: []fields{two, shortDeadline},
			before: (*outcomeWorld).breakFirstInstance, change: fields{"instances": 1},
			status: 10, reason: "no instance became ready within 4s: 0 of 1 are"},
		"higher count beside an unready instance": {before: (*outcomeWorld).breakFirstInstance, change: two, ready: 1},
		"zero":      {change: fields{"instances": 0}},
		"no change": {ready: 1},
		"no change with an unconfirmed task": {earlier: []fields{shortDeadline}, before: (*outcomeWorld).loseAgent,
			status: 10, reason: "instance 0 is unconfirmed"},
		"zero with an unconfirmed task": {earlier: []fields{shortDeadline}, before: (*outcomeWorld).loseAgent,
			change: fields{"instances": 0}, status: 10, reason: "surplus instance 0 may still run"},
		"count while a blue-green set is kept": {
			earlier: []fields{{"update": fields{"strategy": "blue-green", "keep": "1h"}}, newVersion},
			change:  two, ready: 2},
		"count during a paused deploy": {earlier: []fields{{"update": fields{"on_failure": "pause"}}, crashing},
			change: two, status: 14, reason: "status 3"},
		"count during a grace period": {earlier: []fields{
			{"instances": 2, "command": "trap '' TERM; while sleep 1; do :; done", "stop": fields{"grace": "20s"}},
			{"update": fields{"stop_first": true, "deadline": "10s"}}, {"instances": 1},
		}, change: two, ready: 2},
		"restart of the scheduler": {before: holdSecond, during: (*outcomeWorld).restartScheduler, change: two, ready: 2},
		"restart behind a proxy": {before: holdSecond, during: (*outcomeWorld).restartScheduler, change: two, ready: 2,
			isProxied: true},
	}
}

// TestOutcomes makes each change through every client, and expects the same result.
func TestOutcomes(t *testing.T) {
	t.Parallel()
	for name, c := range outcomeCases() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newOutcomeWorld(t, c.isProxied)
			for _, step := range append([]fields{nil}, c.earlier...) {
				maps.Copy(w.spec, step)
				w.changeAll(map[string]changeClient{"git": changeWithGit}, nil)
			}
			if c.before != nil {
				c.before(w)
			}
			maps.Copy(w.spec, c.change)
			for name, result := range w.changeAll(changeClients, c.during) {
				if name == "git" && c.change == nil {
					continue // a repository submits only the specs that differ, so it has made no change to report
				}
				assert.Equal(t, c.status == 0, result.passed, "%s: %s", name, result.output)
				assert.Contains(t, result.output, c.reason, name)
				if name == "cli" {
					assert.Equal(t, c.status, result.status, result.output)
				}
				if result.passed {
					assert.Equal(t, c.ready, result.ready, "%s has returned too early: %s", name, result.output)
				}
			}
		})
	}
}

// outcomeWorld has a scheduler, and one service for each client.
type outcomeWorld struct {
	*testing.T
	mesos       *cluster
	scheduler   *scheduler
	url         string // for the clients
	client      *client.Client
	badGateways *atomic.Int32 // responses of the proxy; nil without one
	git         *gittest.Repository
	python      string
	dir         string // which tasks can read
	host        string // of all tasks
	spec        fields
}

func newOutcomeWorld(t *testing.T, isProxied bool) *outcomeWorld {
	testenv.Program(t, "curl")
	w := &outcomeWorld{T: t, python: testenv.Program(t, "python39"), mesos: startCluster(t), git: gittest.New(t)}
	name := program.UniqueName("outcomes")
	w.dir = filepath.Join(built.dir, name)
	require.NoError(t, os.Mkdir(w.dir, 0o755))
	repositories := filepath.Join(w.dir, "repositories.yaml")
	require.NoError(t, os.WriteFile(repositories,
		fmt.Appendf(nil, "shop: {url: '%s', every: 24h, teams: [shop]}\n", w.git.URL()), 0o600))
	w.scheduler = newScheduler(t, schedulerOptions{name: name, cluster: "outcomes", master: w.mesos.master,
		directory: filepath.Join(w.dir, "journal"), more: []string{"--repositories-file", repositories}})
	w.scheduler.start()
	w.url = w.scheduler.url
	if isProxied {
		w.startProxy()
	}
	var err error
	w.client, err = client.New(w.url)
	require.NoError(t, err)
	eventually(t, "there is an agent", func() error {
		agents, err := w.client.Agents(t.Context())
		if len(agents) == 0 {
			return fmt.Errorf("there is none: %w", err)
		}
		w.host = agents[0].Host
		return nil
	})
	w.spec = fields{"kind": "service", "instances": 1, "command": "exec sleep 1000000",
		"resources": fields{"cpus": 0.1, "memory": "32MiB"}, "constraints": []string{"host = " + w.host},
		"ready": fields{"command": fields{"command": "test ! -e " + w.dir + "/unready-$PERIGEE_INSTANCE"},
			"interval": "1s", "failures": 1}}
	return w
}

func (w *outcomeWorld) startProxy() {
	target, err := url.Parse(w.scheduler.url)
	require.NoError(w, err)
	w.badGateways = new(atomic.Int32)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ErrorHandler = func(rw http.ResponseWriter, _ *http.Request, _ error) {
		w.badGateways.Add(1)
		http.Error(rw, "Bad Gateway", http.StatusBadGateway)
	}
	server := httptest.NewServer(proxy)
	w.Cleanup(server.Close)
	w.url = server.URL
}

// observedResult is a client's result, and how many instances were ready when it had it.
type observedResult struct {
	changeResult
	ready int
}

// changeAll gives all services the world's spec, each through its entry in clients, or else through the Go client. It
// calls during, which may be nil, meanwhile.
func (w *outcomeWorld) changeAll(
	clients map[string]changeClient, during func(*outcomeWorld),
) map[string]observedResult {
	ctx, cancel := context.WithTimeout(w.Context(), outcomeTimeout)
	var (
		running sync.WaitGroup
		mu      sync.Mutex
		results = map[string]observedResult{}
	)
	defer running.Wait()
	defer cancel()
	for name := range changeClients {
		change, job := clients[name], "shop/test/"+name
		if change == nil {
			change = changeWithGo
		}
		w.spec["job"] = job
		spec, err := json.Marshal(w.spec)
		require.NoError(w, err)
		running.Go(func() {
			result, err := change(ctx, w, job, spec)
			if !assert.NoError(w, err, "%s: %s", name, result.output) {
				return
			}
			if j, err := w.client.Job(ctx, job); assert.NoError(w, err, "%s: %s", name, result.output) {
				mu.Lock()
				defer mu.Unlock()
				results[name] = observedResult{result, j.Scale.Ready}
			}
		})
	}
	if during != nil {
		during(w)
	}
	running.Wait()
	require.Len(w, results, len(changeClients))
	return results
}

func (w *outcomeWorld) awaitAll(desc string, cond func(*api.Job) bool) {
	for name := range changeClients {
		eventually(w.T, desc, func() error {
			j, err := w.client.Job(w.Context(), "shop/test/"+name)
			if err == nil && !cond(j) {
				return fmt.Errorf("%s has %+v", j.Job, j.Tasks)
			}
			return err
		})
	}
}

func (w *outcomeWorld) unreadyFile(instance int) string {
	return filepath.Join(w.dir, fmt.Sprint("unready-", instance))
}

func (w *outcomeWorld) setUnready(instance int) {
	require.NoError(w, os.WriteFile(w.unreadyFile(instance), nil, 0o644))
}

func (w *outcomeWorld) breakFirstInstance() {
	w.setUnready(0)
	w.awaitAll("an instance is not ready", func(j *api.Job) bool { return j.Scale.Ready == j.Instances-1 })
}

// loseAgent leaves the tasks unconfirmed for as long as a new master waits for their agent.
func (w *outcomeWorld) loseAgent() {
	w.mesos.killAgent(w.host)
	w.mesos.restartMaster()
	w.awaitAll("the task is unconfirmed", func(j *api.Job) bool { return j.Tasks.Unconfirmed == 1 })
}

// restartScheduler does so while all clients wait for their second instance, and then lets that become ready.
func (w *outcomeWorld) restartScheduler() {
	w.awaitAll("the second instance runs", func(j *api.Job) bool { return j.Tasks.Running == 2 })
	w.scheduler.kill()
	if w.badGateways != nil {
		eventually(w.T, "the clients have got several 502 each", func() error {
			if n := int(w.badGateways.Load()); n < 8*len(changeClients) {
				return fmt.Errorf("%d in all", n)
			}
			return nil
		})
	}
	w.scheduler.start()
	require.NoError(w, os.Remove(w.unreadyFile(1)))
}
