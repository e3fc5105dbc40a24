package mesos

import (
	"bufio"
	"bytes"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/master"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

func TestUpdate(t *testing.T) {
	t.Parallel()
	status := mesos.TaskStatus{
		TaskID: mesos.TaskID{Value: "t"}, AgentID: &mesos.AgentID{Value: "a"},
		State: new(mesos.TASK_RUNNING), Source: new(mesos.SOURCE_EXECUTOR), Message: new("started"),
		UUID: []byte("0123456789abcdef"), Healthy: new(true), Timestamp: new(1700000000.123),
		Data: []byte(`{"phase":"run","successes":2,"later":1}`),
	}
	u, err := coreUpdate(&status)
	require.NoError(t, err)
	require.Equal(t,
		core.Update{Task: "t", Agent: "a", State: core.MesosRunning, Source: core.SourceExecutor, Message: "started",
			UUID: []byte("0123456789abcdef"), Healthy: new(true), Timestamp: 1700000000123,
			Report: &api.Report{Phase: api.PhaseRun, Successes: 2}}, u)

	status.Data = []byte(`{"phase`)
	u, err = coreUpdate(&status)
	require.ErrorContains(t, err, "report of task t")
	require.Nil(t, u.Report)
	require.Equal(t, core.MesosRunning, u.State, "the update is good without it")

	u, err = coreUpdate(&mesos.TaskStatus{TaskID: mesos.TaskID{Value: "t"}, State: new(mesos.TASK_DROPPED),
		Source: new(mesos.SOURCE_MASTER), Reason: new(mesos.REASON_INVALID_OFFERS), Data: []byte("not ours")})
	require.NoError(t, err)
	require.Equal(t, core.Update{
		Task: "t", State: core.MesosDropped, Source: core.SourceMaster, Reason: "INVALID_OFFERS",
	}, u)

	u, err = coreUpdate(&mesos.TaskStatus{State: new(mesos.TaskState(99))})
	require.NoError(t, err)
	require.Equal(t, core.MesosUnknown, u.State)
}

func TestUpdate_StatesHaveMesosNames(t *testing.T) {
	t.Parallel()
	for number, name := range mesos.TaskState_name {
		require.Equal(t, name, "TASK_"+states[mesos.TaskState(number)].String())
	}
}

func TestUpdates_InOrderAndTogether(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
		for _, s := range []mesos.TaskState{mesos.TASK_STARTING, mesos.TASK_RUNNING, mesos.TASK_FINISHED} {
			m.send(&scheduler.Event{Type: scheduler.Event_UPDATE, Update: &scheduler.Event_Update{
				Status: mesos.TaskStatus{TaskID: mesos.TaskID{Value: "t"}, State: &s}}})
		}
		synctest.Wait()
		var got []core.MesosState
		for _, u := range only[core.Update](b.got()) {
			got = append(got, u.State)
		}
		require.Equal(t, []core.MesosState{core.MesosStarting, core.MesosRunning, core.MesosFinished}, got)
	})
}

// If an agent cannot download the executor, its message names neither the file nor the URL.
func TestUpdate_ExecutorNotDownloaded(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
		const output = "Failed to launch container: Failed to fetch all URIs for container 'c': exited with status 1"
		m.send(&scheduler.Event{Type: scheduler.Event_UPDATE, Update: &scheduler.Event_Update{
			Status: mesos.TaskStatus{
				TaskID: mesos.TaskID{Value: "t"}, State: new(mesos.TASK_FAILED), Message: new(output),
			}}})
		synctest.Wait()
		require.Equal(t,
			"the agent cannot download perigee-executor from http://scheduler:7300/executor (executor.url): "+output,
			only[core.Update](b.got())[0].Message)
	})
}

// Core reconciles a task while its agent pulls an image. The response does not mean that the pull has ended.
func TestUpdate_ImageStillPulled(t *testing.T) {
	t.Parallel()
	const job, image = "ci/test/large", "r.example.com/large:1@sha256:1"
	s, known := newSlowImages(), &flagCache{
		agents: map[string]*agentFlags{"a": {url: "http://a:5051", host: "a.example.com"}},
	}
	s.recordLaunches([]core.Launch{{Task: "t", Spec: &api.Spec{Job: job, Image: image}}})
	for range 2 {
		require.Equal(t, "its agent may still pull r.example.com/large:1",
			s.observeUpdate(core.Update{Task: "t", Agent: "a", State: core.MesosStaging,
				Message: "Reconciliation: Latest task state"}, known))
	}
	require.Contains(t,
		s.observeUpdate(core.Update{Task: "t", Agent: "a", State: core.MesosFailed, Message: discardedMessage}, known),
		"now pulls it without that limit")
	require.Equal(t, slowImage{agent: "a", url: "http://a:5051", host: "a.example.com", job: job, image: image},
		<-s.found)
	require.Empty(t, s.starting)
}

// An agent responds only once it has the image.
func TestPull_HasNoTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var c cluster
		agent, pulled := c.start(t, "a:5051"), false
		agent.server.Handler = http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			time.Sleep(time.Hour)
			pulled = true
		})
		o := testOptions()
		o.dial = c.dial
		require.NoError(t, New(o).Pull(t.Context(), "http://a:5051", "a", "ci/test/large", "r.example.com/large:1"))
		require.True(t, pulled)
	})
}

func TestOffer(t *testing.T) {
	t.Parallel()
	o := &mesos.Offer{
		ID: mesos.OfferID{Value: "o"}, AgentID: mesos.AgentID{Value: "a"}, Hostname: "host",
		URL: &mesos.URL{
			Scheme:  "http",
			Address: mesos.Address{Hostname: new("host"), IP: new("10.0.0.1"), Port: 5051},
			Path:    new("/slave(1)"),
		},
		Domain: &mesos.DomainInfo{FaultDomain: &mesos.DomainInfo_FaultDomain{
			Region: mesos.DomainInfo_FaultDomain_RegionInfo{Name: "eu"},
			Zone:   mesos.DomainInfo_FaultDomain_ZoneInfo{Name: "eu-1"}}},
		Attributes: []mesos.Attribute{
			{Name: "zone", Text: &mesos.Value_Text{Value: "z1"}},
			{Name: "rack", Text: &mesos.Value_Text{Value: "r1"}},
			{Name: "speed", Scalar: &mesos.Value_Scalar{Value: 2.50}},
			{Name: "cores", Scalar: &mesos.Value_Scalar{Value: 16}},
			{
				Name:   "slots",
				Ranges: &mesos.Value_Ranges{Range: []mesos.Value_Range{{Begin: 1, End: 5}, {Begin: 8, End: 8}}},
			},
			{Name: "tags", Set: &mesos.Value_Set{Item: []string{"a", "b"}}},
			{Name: "none"},
		},
		Resources: []mesos.Resource{scalar("cpus", 8), ports(31000, 70000), ports(9, 5), scalar("mem", -1)},
	}
	require.Equal(t, placement.Offer{ID: "o", Agent: "a", Host: "host", URL: "http://10.0.0.1:5051",
		Attributes: placement.Attributes{{Name: "cores", Value: "16"}, {Name: "none"}, {Name: "rack", Value: "r1"},
			{Name: "region", Value: "eu"},
			{Name: "slots", Value: "[1-5, 8-8]"}, {Name: "speed", Value: "2.5"}, {Name: "tags", Value: "{a, b}"},
			{Name: "zone", Value: "z1"}},
		Free: placement.Amounts{CPUs: 8000}, Ports: []placement.PortRange{{First: 31000, Last: 65535}},
	}, coreOffer(o, FrameworkOptions{Role: testRole}))
}

func TestAgents_ListedWhenNeeded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var c cluster
		m := c.start(t, "m1:5050")
		m.agents = []master.Response_GetAgents_Agent{{
			AgentInfo: mesos.AgentInfo{ID: &mesos.AgentID{Value: "a"}, Hostname: "host",
				Attributes: []mesos.Attribute{{Name: "rack", Text: &mesos.Value_Text{Value: "r1"}}}},
			Active: true, PID: new("slave(1)@10.0.0.1:5051"),
			TotalResources: []mesos.Resource{
				{Name: "cpus", Type: new(mesos.SCALAR), Role: new("*"), Scalar: &mesos.Value_Scalar{Value: 8}},
				{Name: "cpus", Type: new(mesos.SCALAR), Role: new("perigee"), Scalar: &mesos.Value_Scalar{Value: 2}},
				{Name: "cpus", Type: new(mesos.SCALAR), Role: new("other"), Scalar: &mesos.Value_Scalar{Value: 4}},
			},
		}, {
			AgentInfo:   mesos.AgentInfo{ID: &mesos.AgentID{Value: "b"}, Hostname: "deactivated"},
			Active:      true,
			Deactivated: new(true),
		}}
		b := c.run(t, testOptions(), &harness{})
		synctest.Wait()
		b.mu.Lock()
		lists := only[core.Agents](b.events)
		b.mu.Unlock()
		require.Equal(t, []core.Agents{{Agents: []placement.Agent{
			{ID: "a", Host: "host", URL: "http://10.0.0.1:5051",
				Attributes: placement.Attributes{{Name: "rack", Value: "r1"}},
				Total:      placement.Amounts{CPUs: 10_000}, Active: true,
				Storage:   &placement.Storage{Unreservable: placement.Amounts{CPUs: 2000}, CannotGrow: true},
				Neighbors: placement.Neighbors{Roles: []string{"other"}}},
			{ID: "b", Host: "deactivated", Attributes: placement.Attributes{}, Barred: placement.BarredDeactivated},
		}}}, lists)

		listed := func() int {
			m.mu.Lock()
			defer m.mu.Unlock()
			return m.listed
		}
		for range 20 { // many new agents at once: one list, one second after the last
			m.send(offerEvent("o", "a1"), offerEvent("o", "a2"), offerEvent("o", "a3"))
		}
		synctest.Wait()
		require.Equal(t, 1, listed())
		time.Sleep(5 * time.Second)
		require.Equal(t, 2, listed())

		b.got()
		m.send(&scheduler.Event{Type: scheduler.Event_FAILURE, Failure: &scheduler.Event_Failure{
			AgentID: &mesos.AgentID{Value: "a1"}, ExecutorID: &mesos.ExecutorID{Value: "e"}, Status: new(int32(9))}})
		time.Sleep(5 * time.Second)
		require.Equal(t, []core.Input{core.ExecutorExited{Agent: "a1", Executor: "e"}}, b.got())
		require.Equal(t, 2, listed())
		m.send(&scheduler.Event{
			Type: scheduler.Event_FAILURE, Failure: &scheduler.Event_Failure{AgentID: &mesos.AgentID{Value: "a1"}},
		})
		time.Sleep(5 * time.Second)
		require.Equal(t, []core.Input{core.AgentRemoved{Agent: "a1"}}, b.got())
		require.Equal(t, 3, listed())
		m.send(offerEvent("o", "a1"), offerEvent("o", "a2")) // a1 is new again
		time.Sleep(5 * time.Second)
		require.Equal(t, 4, listed())
	})
}

// Without demand, Mesos offers no agents, and a request for the list may fail. The driver reports new
// agents anyway.
func TestAgents_ListedPeriodically(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var c cluster
		m := c.start(t, "m1:5050")
		m.reregisterTimeout = "1hrs"
		o := testOptions()
		o.MaxSilence = 1000 // this master sends no heartbeats
		b := c.run(t, o, &harness{})
		synctest.Wait()
		b.got()
		lists := func(after time.Duration) (all []core.Input) {
			time.Sleep(after)
			synctest.Wait()
			b.mu.Lock()
			defer b.mu.Unlock()
			for _, e := range b.events {
				switch e.(type) {
				case core.Agents, core.ListingAgents:
					all = append(all, e)
				}
			}
			b.events = nil
			return all
		}
		change := func(do func()) {
			m.mu.Lock()
			defer m.mu.Unlock()
			do()
		}
		empty := core.Agents{Agents: []placement.Agent{}}
		require.Equal(t, []core.Input{core.ListingAgents{}, empty}, lists(40*time.Second))
		require.Equal(t, []core.Input{core.ListingAgents{}, empty}, lists(30*time.Second))
		change(func() { m.rejectAgents = true })
		require.Len(t, lists(10*time.Minute), 24, "1, 2, 4, 8, 16 and then 30 s apart")
		change(func() { m.rejectAgents = false })
		all := lists(31 * time.Second)
		require.Equal(t, []core.Input{core.ListingAgents{}, empty}, all[len(all)-2:])
		change(func() { m.rejectAgents = true })
		for len(lists(time.Second)) == 0 {
		}
		change(func() { m.rejectAgents = false })
		require.Len(t, lists(time.Second), 2, "soon again after the first failure")

		change(func() { m.recovered = []mesos.AgentInfo{{ID: &mesos.AgentID{Value: "a"}}} })
		lists(30 * time.Second)
		awaited := core.Agents{Agents: []placement.Agent{}, Recovered: []string{"a"}}
		require.Equal(t, []core.Input{core.ListingAgents{}, awaited}, lists(time.Second),
			"every second while an agent may reregister")
		change(func() { m.recovered = nil })
		require.Equal(t, []core.Input{core.ListingAgents{}, empty}, lists(20*time.Second))
	})
}

// Its corpus is in testdata/fuzz.
func FuzzRecordReader(f *testing.F) {
	f.Fuzz(func(t *testing.T, stream []byte) {
		d := &recordReader{r: bufio.NewReader(bytes.NewReader(stream))}
		rest := stream
		for {
			got, err := d.next()
			if err != nil {
				if err == io.EOF {
					require.Empty(t, rest, "the end comes between records")
				}
				return
			}
			length, after, found := bytes.Cut(rest, []byte("\n"))
			require.True(t, found)
			require.NotEmpty(t, length)
			require.True(t, bytes.Equal(after[:len(got)], got))
			rest = after[len(got):]
		}
	})
}

// A new reason of Mesos fails this test until core.Causes has it.
func TestReasons_AreDecided(t *testing.T) {
	t.Parallel()
	require.NotEmpty(t, mesos.TaskStatus_Reason_name)
	for _, name := range mesos.TaskStatus_Reason_name {
		cause, decided := core.Causes[strings.TrimPrefix(name, "REASON_")]
		require.True(t, decided, "core.Causes lacks %s", name)
		require.NotEmpty(t, cause.By, name)
		require.NotEmpty(t, cause.Description, name)
		require.Equal(t, cause.By == core.ByJob, cause.IsFailure, "%s: only what a job does itself counts", name)
	}
	require.Len(t, core.Causes, len(mesos.TaskStatus_Reason_name), "core.Causes has reasons that Mesos has not")
}
