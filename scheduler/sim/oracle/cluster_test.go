package oracle

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/migrate"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

// cluster is the product under test: the HTTP handler, core, and a Mesos with one huge agent. It steps core
// synchronously, so days pass quickly and a seed always gives the same history.
type cluster struct {
	*engine.Engine // only builds views from the encoded writes, as a standby does

	handler   http.Handler
	replica   journal.Reader
	core      *core.Core
	now       int64 // Unix ms
	wake      int64
	electedAt int64
	slowKills bool // killed tasks run until the scenario ends them
	serial    int
	inbox     []core.Input       // from Mesos
	live      map[string]*launch // by task ID
	fresh     []*launch          // since takeLaunches
}

// launch is a task definition as an executor receives it.
type launch struct {
	api.Definition
	at             int64     // Unix ms
	alongside      []*launch // the tasks that were running at that time
	part           itemKey
	killedAt       int64
	valuesIfKilled values
	written        values
	succeeded      bool
}

const agent = "agent"

func newCluster() *cluster {
	c := new(cluster)
	c.reset(time.Unix(1, 0))
	server, err := httpapi.New(httpapi.Options{Scheduler: c})
	must(err)
	c.handler = server.Handler()
	return c
}

// replicaTap is a journal that takes an engine's replica and then stops that engine.
type replicaTap struct {
	journal.Journal
	replica journal.Reader
}

var errTapped = errors.New("the test feeds the replica")

func (t *replicaTap) Lead(_ context.Context, a journal.Applier) (journal.Position, error) {
	t.replica = a.(journal.Reader)
	return journal.Position{}, errTapped
}

// reset empties the cluster. It keeps the handler, which is expensive to build.
func (c *cluster) reset(now time.Time) {
	tap := new(replicaTap)
	e := engine.New(engine.Options{Journal: tap})
	if err := e.Run(context.Background()); !errors.Is(err, errTapped) {
		failf("start engine: %v", err)
	}
	must(tap.replica.Reached(0))
	*c = cluster{Engine: e, handler: c.handler, replica: tap.replica, now: now.UnixMilli(), live: map[string]*launch{}}
	c.failOver()
}

func (c *cluster) Leads() bool { return true }

func (c *cluster) Do(_ context.Context, r core.Request) (core.Result, *engine.View, error) {
	reply := c.step(r).Replies[0]
	if reply.Err != nil {
		return reply.Result, c.View(), reply.Err
	}
	return reply.Result, c.View(), nil
}

// failOver replaces core with one that knows only the encoded records.
func (c *cluster) failOver() {
	c.electedAt = c.now
	var err error
	c.core, err = core.Load(core.Config{}, func(yield func(string, core.Record) bool) {
		for key, value := range c.View().Records("") {
			r, err := migrate.Decode(key, value)
			must(err)
			if !yield(key, r) {
				return
			}
		}
	})
	must(err)
	c.step(core.Elected{Scheduler: "oracle", Incarnation: "i1", Secret: []byte("secret")})
	c.step(core.Connecting{}, core.Subscribed{FrameworkID: "framework", Master: "master"})
}

func (c *cluster) step(inputs ...core.Input) core.Ready {
	ready := c.core.Step(c.now, inputs)
	c.wake = ready.Wake
	if c.wake == 0 || ready.Instant != 0 && ready.Instant < c.wake {
		c.wake = ready.Instant
	}
	c.store(ready.Writes)
	for _, call := range ready.Calls {
		c.perform(call)
	}
	return ready
}

func (c *cluster) store(writes []core.Write) {
	if len(writes) == 0 {
		return
	}
	entry := &record.Entry{Index: c.View().Index + 1, Epoch: 1}
	for _, w := range writes {
		if w.Record == nil {
			entry.Deletes = append(entry.Deletes, w.Key)
			continue
		}
		value, err := proto.Marshal(w.Record)
		must(err)
		entry.Puts = append(entry.Puts, &record.Put{Key: w.Key, Value: value})
	}
	must(c.replica.Apply([]*record.Entry{entry}))
}

func (c *cluster) perform(call core.Call) {
	switch call := call.(type) {
	case core.Accept:
		for _, l := range call.Launches {
			if c.live[l.Task] != nil {
				failf("task %s was launched twice", l.Task)
			}
			launched := &launch{at: c.now, alongside: slices.Collect(maps.Values(c.live))}
			must(json.Unmarshal(l.Definition, &launched.Definition))
			launched.part = c.itemKeyOf(launched)
			c.live[l.Task] = launched
			c.fresh = append(c.fresh, launched)
			c.inbox = append(c.inbox, core.Accepted{Tasks: []string{l.Task}})
			c.update(l.Task, core.MesosRunning, nil, c.now)
		}
	case core.Kill:
		if l := c.live[call.Task]; l != nil && c.slowKills {
			l.killedAt = cmp.Or(l.killedAt, c.now)
		} else if l != nil {
			c.end(l, core.MesosKilled, l.valuesIfKilled, c.now)
		}
	case core.Reconcile:
		for _, id := range slices.Sorted(maps.Keys(c.live)) {
			c.inbox = append(c.inbox, core.Update{
				Task: id, Agent: agent, State: core.MesosRunning, Source: core.SourceMaster, Reason: "RECONCILIATION",
			})
		}
	}
}

func (c *cluster) takeLaunches() []*launch {
	fresh := c.fresh
	c.fresh = nil
	return fresh
}

// runIDs returns the IDs of a job's runs, sorted.
func (c *cluster) runIDs(job string) (ids []string) {
	c.View().RunsDescending(jobPrefix+job, "", func(r *record.Run) bool {
		ids = append(ids, r.Id)
		return true
	})
	slices.Reverse(ids)
	return ids
}

// hasJustBegun reports whether a run of the same interval began in this second.
func (c *cluster) hasJustBegun(target *run) (found bool) {
	c.View().RunsDescending(jobPrefix+target.job.name, "", func(r *record.Run) bool {
		found = r.Instant == target.end.Unix() && r.StartedAt/1000 == c.now/1000
		return !found
	})
	return found
}

func (c *cluster) newID() string {
	c.serial++
	return strconv.Itoa(c.serial)
}

func (c *cluster) update(id string, state core.MesosState, report *api.Report, at int64) {
	c.inbox = append(c.inbox, core.Update{
		Task: id, Agent: agent, State: state, Source: core.SourceExecutor, UUID: []byte(c.newID()), Report: report,
		Timestamp: at,
	})
}

// end reports that a task has ended at a time, in Unix ms, and has written some values.
func (c *cluster) end(l *launch, state core.MesosState, v values, at int64) {
	report := &api.Report{Phase: api.PhaseEnd, Exited: true}
	if state != core.MesosFinished {
		report.ExitCode = 1
	}
	if len(v) > 0 && (state == core.MesosFinished || l.HasTeardowns) {
		report.Values = toJSON(v)
		l.written = v
	}
	l.succeeded = state == core.MesosFinished
	delete(c.live, l.Task)
	c.update(l.Task, state, report, at)
	c.inbox = append(c.inbox, core.ExecutorExited{Agent: agent, Executor: l.Task})
}

func (c *cluster) deliver() {
	inputs := c.inbox
	c.inbox = nil
	c.step(inputs...)
}

// quiesce exchanges updates and offers with core until nothing more happens. It calls between before each step.
func (c *cluster) quiesce(between func()) {
	for range 100 {
		between()
		if len(c.inbox) > 0 {
			c.deliver()
			continue
		}
		offer := placement.Offer{
			ID: c.newID(), Agent: agent, Host: agent, Free: placement.Amounts{CPUs: 1e9, Memory: 1e12, Disk: 1e12},
		}
		c.step(core.Offers{Offers: []placement.Offer{offer}})
		if len(c.inbox) > 0 {
			continue
		}
		c.step(core.Rescinded{Offer: offer.ID})
		if c.wake/1000 == c.now/1000 {
			c.now = max(c.now, c.wake) // core spreads expensive work over some milliseconds
		} else if len(c.inbox) == 0 {
			return
		}
	}
	failf("core does not quiesce")
}

// advanceTo advances the clock to t, stepping core at each of its wake-up times.
func (c *cluster) advanceTo(t time.Time) {
	for c.wake != 0 && c.wake <= t.UnixMilli() {
		c.now = max(c.now, c.wake)
		c.deliver()
		if len(c.inbox) > 0 && c.now < t.UnixMilli() {
			c.deliver()
		}
	}
	c.now = t.UnixMilli()
}

const jobPrefix = "data/test/"

// request calls a route of a job, and decodes the response into out. It returns the body of a rejection as an error.
func (c *cluster) request(method, path string, body, out any) error {
	var text string
	if body != nil {
		text = toJSON(body)
	}
	req, err := http.NewRequest(method, "http://localhost/v1/jobs/"+jobPrefix+path, strings.NewReader(text))
	must(err)
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set(api.HeaderActor, "user")
	resp := httptest.NewRecorder()
	c.handler.ServeHTTP(resp, req)
	switch {
	case resp.Code >= 500:
		failf("%s %s: %s", method, path, resp.Body)
	case resp.Code >= 300:
		return errors.New(strings.TrimSpace(resp.Body.String()))
	case out != nil:
		must(json.Unmarshal(resp.Body.Bytes(), out))
	}
	return nil
}

func (c *cluster) get(path string, out any) { must(c.request("GET", path, nil, out)) }

type object = map[string]any

func toJSON(v any) string {
	text, err := json.Marshal(v)
	must(err)
	return string(text)
}
