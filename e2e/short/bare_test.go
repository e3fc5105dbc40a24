package short

import (
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler/calls"
	"github.com/stretchr/testify/require"
)

const (
	bareRole = "bare"
	// bareReviveInterval is the minimum time between two REVIVE calls.
	bareReviveInterval = 50 * time.Millisecond
)

// bareFramework is a minimal framework without stored state. It holds offers, fills each with as many tasks as fit,
// revives instead of waiting for the allocation interval, and never waits for a response. Agents checkpoint its tasks.
type bareFramework struct {
	*testing.B
	// define says how a task runs: see inSharedExecutor and inOwnContainer.
	define func(*mesos.TaskInfo)

	master   *mesosClient
	id       string
	events   chan *scheduler.Event
	inFlight sync.WaitGroup
	offers   []mesos.Offer
	revive   <-chan time.Time // nil unless a REVIVE is scheduled

	lastID      int
	queue       []string // IDs of tasks that are not launched yet
	requestedAt map[string]time.Time
	starts      []time.Duration
	ended       int
}

// inSharedExecutor runs all tasks of an agent in one bareExecutor.
func inSharedExecutor(b *testing.B) func(*mesos.TaskInfo) {
	self, err := os.Executable()
	require.NoError(b, err)
	executor := &mesos.ExecutorInfo{
		Type: mesos.ExecutorInfo_CUSTOM, ExecutorID: mesos.ExecutorID{Value: "shared"}, Resources: bareResources(),
		Command: &mesos.CommandInfo{Shell: new(false), Value: &self, Arguments: []string{self, bareExecutorArg}},
	}
	return func(t *mesos.TaskInfo) { t.Executor, t.Data = executor, []byte(*command) }
}

// inOwnContainer runs a task with Mesos's command executor.
func inOwnContainer(t *mesos.TaskInfo) { t.Command = &mesos.CommandInfo{Value: command} }

func startBare(b *testing.B, master string, define func(*mesos.TaskInfo)) *bareFramework {
	b.Helper()
	f := &bareFramework{B: b, define: define, master: newMesosClient("http://" + master + "/api/v1/scheduler"),
		events: make(chan *scheduler.Event, 10_000), requestedAt: map[string]time.Time{}}
	next, err := f.master.subscribe(b.Context(), calls.Subscribe(&mesos.FrameworkInfo{
		User: "root", Name: "bare", Roles: []string{bareRole}, Checkpoint: new(true),
		Capabilities: []mesos.FrameworkInfo_Capability{{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE}},
	}))
	require.NoError(b, err)
	go func() {
		defer close(f.events)
		for e := new(scheduler.Event); next(e) == nil; e = new(scheduler.Event) {
			f.events <- e
		}
	}()
	f.awaitOffer()
	return f
}

func (f *bareFramework) awaitOffer() {
	for len(f.offers) == 0 {
		f.handle(<-f.events)
	}
}

func (f *bareFramework) call(c *scheduler.Call) {
	f.inFlight.Go(func() {
		if err := f.master.call(f.Context(), c.With(calls.Framework(f.id))); err != nil {
			f.Error(err)
		}
	})
}

// run requests n tasks, one per interval, and waits until all have ended.
func (f *bareFramework) run(n int, every time.Duration) result {
	defer f.inFlight.Wait()
	f.starts, f.ended = nil, 0
	began, due, timeout := time.Now(), time.After(0), time.After(runTimeout)
	for requested, next := 0, began; f.ended < n; {
		select {
		case e := <-f.events:
			f.handle(e)
		case <-f.revive:
			f.revive = nil
			f.call(calls.Revive())
		case <-due:
			for ; requested < n && !next.After(time.Now()); requested, next = requested+1, next.Add(every) {
				f.lastID++
				id := strconv.Itoa(f.lastID)
				f.queue, f.requestedAt[id] = append(f.queue, id), time.Now()
			}
			if requested < n {
				due = time.After(time.Until(next))
			}
		case <-timeout:
			f.Fatalf("only %d of %d tasks have ended after %v", f.ended, n, runTimeout)
		}
		f.launch()
	}
	return result{took: time.Since(began), starts: f.starts}
}

func (f *bareFramework) handle(e *scheduler.Event) {
	require.NotNil(f, e, "the master ended the stream")
	switch e.GetType() {
	case scheduler.Event_SUBSCRIBED:
		f.id = e.Subscribed.FrameworkID.Value
	case scheduler.Event_OFFERS:
		f.offers = append(f.offers, e.Offers.Offers...)
	case scheduler.Event_UPDATE:
		f.handleUpdate(&e.Update.Status)
	}
}

func (f *bareFramework) handleUpdate(s *mesos.TaskStatus) {
	switch s.GetState() {
	case mesos.TASK_STARTING:
	case mesos.TASK_RUNNING:
		f.starts = append(f.starts, time.Since(f.requestedAt[s.TaskID.Value]))
	case mesos.TASK_FINISHED:
		f.ended++
		if f.revive == nil {
			f.revive = time.After(bareReviveInterval)
		}
	default:
		require.FailNow(f, s.GetState().String(), s.GetMessage())
	}
	f.call(calls.Acknowledge(s.AgentID.Value, s.TaskID.Value, s.UUID))
}

// launch starts as many tasks as the offers allow.
func (f *bareFramework) launch() {
	for len(f.offers) > 0 && len(f.queue) > 0 {
		offer := f.offers[0]
		f.offers = f.offers[1:]
		free := map[string]float64{}
		for i := range offer.Resources {
			free[offer.Resources[i].Name] += offer.Resources[i].GetScalar().GetValue()
		}
		fit := int(min(free["cpus"]/taskCPUs, free["mem"]/taskMiB) + 0.001)
		if len(offer.ExecutorIDs) == 0 {
			fit-- // the executor needs as much as a task
		}
		tasks := make([]mesos.TaskInfo, min(max(fit, 0), len(f.queue)))
		for i, id := range f.queue[:len(tasks)] {
			tasks[i] = mesos.TaskInfo{
				Name: id, TaskID: mesos.TaskID{Value: id}, AgentID: offer.AgentID, Resources: bareResources(),
			}
			f.define(&tasks[i])
		}
		f.queue = f.queue[len(tasks):]
		f.call(calls.Accept(calls.OfferOperations{calls.OpLaunch(tasks...)}.WithOffers(offer.ID)).
			With(calls.RefuseSeconds(0)))
	}
}

func bareResources() []mesos.Resource {
	scalar := func(name string, v float64) mesos.Resource {
		return mesos.Resource{Name: name, Type: mesos.SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: v},
			AllocationInfo: &mesos.Resource_AllocationInfo{Role: new(bareRole)}}
	}
	return []mesos.Resource{scalar("cpus", taskCPUs), scalar("mem", taskMiB)}
}
