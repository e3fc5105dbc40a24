// Package neighbor is a second framework for tests, on devcluster or real Mesos. It competes for resources with the
// scheduler under test, through ordinary offers: it gets none of the resources that the scheduler holds in an offer.
//
// It is suppressed except while a method waits for an offer, and declines all offers that it does not need. It supports
// neither credentials nor TLS, and does not resubscribe. Call its methods from the test's goroutine.
package neighbor

import (
	"context"
	"fmt"
	"os/user"
	"sync"
	"testing"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	operator "github.com/mesos/mesos-go/api/v1/lib/master"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler/calls"
	"github.com/stretchr/testify/require"
)

// Name is the framework's name and principal.
const Name = "neighbor"

const (
	timeout      = 2 * time.Minute // of each wait
	pollInterval = 20 * time.Millisecond
)

// Size is the resources of a task. Memory and Disk are in MiB.
type Size struct{ CPUs, Memory, Disk float64 }

// Framework is a subscribed framework. Its methods fail the test if they do not succeed in time.
type Framework struct {
	t        testing.TB
	master   *client
	id, role string
	launched int
	tornDown bool

	// mu is held during calls about offers, so that no DECLINE sets a filter after the REVIVE of a new request.
	mu      sync.Mutex
	request *request // nil while suppressed
	tasks   map[string]mesos.TaskStatus
	err     error // why events are no longer handled
}

// request waits for an offer on a host. Its plan returns nil if the offer does not suffice.
type request struct {
	host string
	plan func(*mesos.Offer) []mesos.Offer_Operation
}

// Subscribe subscribes a new framework in a role with the leading master at host:port. It is torn down when the test
// ends.
func Subscribe(t testing.TB, master, role string) *Framework {
	t.Helper()
	self, err := user.Current()
	require.NoError(t, err)
	call := calls.Subscribe(&mesos.FrameworkInfo{
		User: self.Username, Name: Name, Principal: new(Name), Roles: []string{role},
		Checkpoint: new(true), FailoverTimeout: new(time.Hour.Seconds()),
		Capabilities: []mesos.FrameworkInfo_Capability{
			{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE},
			{Type: mesos.FrameworkInfo_Capability_RESERVATION_REFINEMENT},
		},
	})
	call.Subscribe.SuppressedRoles = []string{role}

	f := &Framework{t: t, master: &client{address: master}, role: role, tasks: map[string]mesos.TaskStatus{}}
	ctx, cancel := context.WithCancel(context.Background())
	var handler sync.WaitGroup
	t.Cleanup(func() {
		cancel()
		handler.Wait()
	})
	deadline := time.AfterFunc(timeout, cancel)
	defer deadline.Stop()
	events, err := f.master.subscribe(ctx, call)
	require.NoError(t, err)
	first, err := events.next()
	require.NoError(t, err)
	require.NotNil(t, first.Subscribed, "subscribe in role %s: %s", role, first.Error.GetMessage())
	f.id = first.Subscribed.FrameworkID.Value
	handler.Go(func() { f.handleEvents(events) })
	t.Cleanup(f.TearDown)
	return f
}

// Launch starts a command task on a host, and returns its ID once it is running. The task uses the role's reservations
// before unreserved resources, and runs until it is killed.
func (f *Framework) Launch(host string, size Size) string {
	f.t.Helper()
	f.launched++
	id := fmt.Sprint(Name, "-", f.launched)
	f.accept(host, func(o *mesos.Offer) []mesos.Offer_Operation {
		resources, ok := take(o.Resources, size)
		if !ok {
			return nil
		}
		return []mesos.Offer_Operation{calls.OpLaunch(mesos.TaskInfo{
			Name: id, TaskID: mesos.TaskID{Value: id}, AgentID: o.AgentID, Resources: resources,
			Command: &mesos.CommandInfo{Value: new("exec sleep 86400")},
		})}
	})
	f.awaitState(id, mesos.TASK_RUNNING)
	return id
}

// Kill kills a task, and waits until its resources are free.
func (f *Framework) Kill(id string) {
	f.t.Helper()
	require.NoError(f.t, f.call(calls.Kill(id, "")))
	f.awaitState(id, mesos.TASK_KILLED)
}

// CreateVolume creates a persistent volume of size MiB on a host's root disk, and waits until the master lists it. It
// reserves the space unless the role has a static reservation with enough room. No task uses the volume.
func (f *Framework) CreateVolume(host, id string, size float64) {
	f.t.Helper()
	f.accept(host, func(o *mesos.Offer) []mesos.Offer_Operation { return planVolume(o, id, size) })
	f.await("volume "+id+" on "+host, func() (bool, error) {
		resp, err := f.master.operate(&operator.Call{Type: operator.Call_GET_AGENTS})
		return hasVolume(resp.GetGetAgents().GetAgents(), host, id), err
	})
}

// TearDown removes the framework with its tasks, unless it has done so already. Its volumes remain, as always in Mesos.
func (f *Framework) TearDown() {
	f.t.Helper()
	if f.tornDown {
		return
	}
	f.tornDown = true
	// Unlike the scheduler API, the operator API does not need the stream, which a restart of the master breaks.
	_, err := f.master.operate(&operator.Call{Type: operator.Call_TEARDOWN,
		Teardown: &operator.Call_Teardown{FrameworkID: mesos.FrameworkID{Value: f.id}}})
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err == nil { // otherwise the master may be down, or may not know the framework
		require.NoError(f.t, err)
	}
}

func (f *Framework) call(c *scheduler.Call) error {
	return f.master.call(c.With(calls.Framework(f.id)))
}

// accept waits for an offer on the host that suffices for the plan, and accepts it.
func (f *Framework) accept(host string, plan func(*mesos.Offer) []mesos.Offer_Operation) {
	f.t.Helper()
	f.mu.Lock()
	f.request = &request{host, plan}
	err := f.call(calls.Revive())
	f.mu.Unlock()
	require.NoError(f.t, err)
	f.await("a large enough offer on "+host, func() (bool, error) { return f.request == nil, nil })
}

func (f *Framework) awaitState(id string, state mesos.TaskState) {
	f.t.Helper()
	f.await(fmt.Sprintf("%s to be %v", id, state), func() (bool, error) {
		status := f.tasks[id]
		switch got := status.GetState(); got {
		case state:
			return true, nil
		case mesos.TASK_STAGING, mesos.TASK_STARTING, mesos.TASK_RUNNING:
			return false, nil
		default:
			return false, fmt.Errorf("it is %v: %s", got, status.GetMessage())
		}
	})
}

// await polls a condition, with the mutex held.
func (f *Framework) await(goal string, isMet func() (bool, error)) {
	f.t.Helper()
	deadline := time.Now().Add(timeout)
	for now := range time.Tick(pollInterval) {
		f.mu.Lock()
		met, err := isMet()
		streamErr := f.err
		f.mu.Unlock()
		require.NoError(f.t, err, "neighbor waits for %s", goal)
		require.NoError(f.t, streamErr, "neighbor waits for %s", goal)
		if met {
			return
		}
		require.True(f.t, now.Before(deadline), "neighbor has waited %v for %s", timeout, goal)
	}
}
