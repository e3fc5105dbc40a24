package mesos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// summaries returns calls in a short form: KILL task.
func summaries(calls []*scheduler.Call) []string {
	var out []string
	for _, c := range calls {
		s := c.Type.String()
		switch c.Type {
		case scheduler.Call_KILL:
			s += " " + c.Kill.TaskID.Value
		case scheduler.Call_ACKNOWLEDGE:
			s += " " + c.Acknowledge.TaskID.Value
		case scheduler.Call_ACCEPT:
			for _, task := range c.Accept.Operations[0].Launch.TaskInfos {
				s += " " + task.TaskID.Value
			}
		case scheduler.Call_DECLINE:
			for _, o := range c.Decline.OfferIDs {
				s += " " + o.Value
			}
			s += fmt.Sprintf(" %gs", c.Decline.Filters.GetRefuseSeconds())
		case scheduler.Call_ACCEPT_INVERSE_OFFERS:
			for _, o := range c.AcceptInverseOffers.InverseOfferIDs {
				s += " " + o.Value
			}
			s += fmt.Sprintf(" %gs", c.AcceptInverseOffers.Filters.GetRefuseSeconds())
		case scheduler.Call_DECLINE_INVERSE_OFFERS:
			for _, o := range c.DeclineInverseOffers.InverseOfferIDs {
				s += " " + o.Value
			}
			s += fmt.Sprintf(" %gs", c.DeclineInverseOffers.Filters.GetRefuseSeconds())
		case scheduler.Call_RECONCILE:
			for _, task := range c.Reconcile.Tasks {
				s += " " + task.TaskID.Value
				if task.AgentID != nil {
					s += "@" + task.AgentID.Value
				}
			}
		}
		out = append(out, s)
	}
	return out
}

// Flush waits for the responses to all calls, even those not sent yet, unless its context ends.
func TestFlush_WaitsForResponses(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
		require.NoError(t, b.Flush(t.Context()), "there is nothing to wait for")
		release := make(chan struct{})
		m.mu.Lock()
		m.respond = func(*scheduler.Call) (int, string) { <-release; return http.StatusAccepted, "" }
		m.mu.Unlock()
		b.Perform([]core.Call{
			core.Kill{Task: "t1", Agent: "a1"}, core.Kill{Task: "t2", Agent: "a2"}, core.Revive{},
			core.Kill{Task: "t3", Agent: "a1"},
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err := b.Flush(ctx)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorContains(t, err, "1 calls are not sent and 3 are in flight")
		flushed := make(chan error, 1)
		go func() { flushed <- b.Flush(t.Context()) }()
		synctest.Wait()
		require.Empty(t, flushed)
		close(release)
		require.NoError(t, <-flushed)
		require.ElementsMatch(t, []string{"REVIVE", "KILL t3"}, summaries(m.received())[2:])

		m.mu.Lock()
		m.respond = func(*scheduler.Call) (int, string) { <-t.Context().Done(); return http.StatusAccepted, "" }
		m.mu.Unlock()
		b.Perform([]core.Call{core.Kill{Task: "t4", Agent: "a1"}})
		go func() { flushed <- b.Flush(context.Background()) }()
		synctest.Wait()
		require.Empty(t, flushed)
		m.endStream()
		require.NoError(t, <-flushed, "the subscription is over, and with it what was not answered")
	})
}

func TestCalls_AsMesosWantsThem(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
		for _, c := range []core.Call{
			core.Decline{Offers: []string{"o1", "o2"}, RefuseSeconds: 600},
			core.Decline{Offers: []string{"o3"}},
			core.RespondInverse{Offers: []string{"i1", "i2"}, Accept: true, RefuseSeconds: 3600},
			core.RespondInverse{Offers: []string{"i3"}},
			core.Kill{Task: "t1", Agent: "a1"}, core.Kill{Task: "t2"},
			core.Acknowledge{Task: "t1", Agent: "a1", UUID: []byte("0123456789abcdef")},
			core.Reconcile{Tasks: []core.TaskAgent{{Task: "t1", Agent: "a1"}, {Task: "t2"}}},
			core.Reconcile{}, core.Suppress{}, core.Revive{},
		} {
			b.Perform([]core.Call{c})
			synctest.Wait()
		}
		calls := m.received()
		require.Equal(t, []string{"DECLINE o1 o2 600s", "DECLINE o3 0s",
			"ACCEPT_INVERSE_OFFERS i1 i2 3600s", "DECLINE_INVERSE_OFFERS i3 0s", "KILL t1", "KILL t2", "ACKNOWLEDGE t1",
			"RECONCILE t1@a1 t2", "RECONCILE", "SUPPRESS", "REVIVE"}, summaries(calls))
		for _, c := range calls {
			require.Equal(t, "f", c.FrameworkID.Value)
		}
		require.NotNil(t, calls[1].Decline.Filters.RefuseSeconds, "absent, it means 5 s")
		require.NotNil(t, calls[3].DeclineInverseOffers.Filters.RefuseSeconds, "likewise")
		require.Equal(t, "a1", calls[4].Kill.AgentID.Value)
		require.Nil(t, calls[5].Kill.AgentID)
		require.Equal(t, "0123456789abcdef", string(calls[6].Acknowledge.UUID))
		require.NotNil(t, calls[8].Reconcile)
		require.EqualValues(t, 2, b.Stats().Calls["KILL"])
		require.EqualValues(t, 1, b.Stats().Calls["ACCEPT_INVERSE_OFFERS"])
	})
}

func TestCalls_BigReconcileIsSplit(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
		tasks := make([]core.TaskAgent, 2*maxReconcileTasks+1)
		for i := range tasks {
			tasks[i].Task = fmt.Sprint(i)
		}
		b.Perform([]core.Call{core.Reconcile{Tasks: tasks}})
		synctest.Wait()
		var requests []string
		for _, c := range m.received() {
			require.LessOrEqual(t, len(c.Reconcile.Tasks), maxReconcileTasks)
			for _, task := range c.Reconcile.Tasks {
				requests = append(requests, task.TaskID.Value)
			}
		}
		require.Len(t, requests, len(tasks))
		require.Equal(t, "2000", requests[2000])
	})
}

// Under load and over real sockets, the calls of one agent arrive in the order
// in which they were performed, and no offer control overtakes one.
func TestOrder_OfLanesAndOfferControls(t *testing.T) {
	t.Parallel()
	m := &fakeMaster{t: t, done: make(chan struct{})}
	var delay sync.Mutex
	random := rand.New(rand.NewPCG(1, 2))
	m.respond = func(*scheduler.Call) (int, string) {
		delay.Lock()
		n := random.IntN(200)
		delay.Unlock()
		for range n { // responses of different lanes overtake each other
			_ = strings.Repeat("x", 100)
		}
		return http.StatusAccepted, ""
	}
	server := httptest.NewServer(m)
	defer server.Close()
	defer m.endStream()
	o := testOptions()
	o.Master = strings.TrimPrefix(server.URL, "http://")
	b := &harness{}
	subscribed := make(chan struct{})
	b.on = func(e core.Input) {
		if _, ok := e.(core.Subscribed); ok {
			close(subscribed)
		}
	}
	o.Deliver = b.deliver
	b.Driver = New(o)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- b.Run(ctx) }()
	<-subscribed

	const agents, rounds, each = 40, 20, 10
	for round := range rounds {
		for n := range each {
			var calls []core.Call
			for a := range agents {
				calls = append(calls, core.Kill{Task: fmt.Sprint(round*each + n), Agent: fmt.Sprint("a", a)})
			}
			b.Perform(calls)
		}
		b.Perform([]core.Call{core.Suppress{}})
	}
	require.Eventually(t, func() bool { return len(m.received()) == agents*rounds*each+rounds }, 2*time.Minute,
		20*time.Millisecond)
	next := make(map[string]int)
	controls := 0
	for _, c := range m.received() {
		if c.Type == scheduler.Call_SUPPRESS {
			controls++
			for a := range agents {
				require.GreaterOrEqual(t, next[fmt.Sprint("a", a)], controls*each)
			}
			continue
		}
		agent := c.Kill.AgentID.Value
		require.Equal(t, fmt.Sprint(next[agent]), c.Kill.TaskID.Value, "the order on agent %s", agent)
		next[agent]++
	}
	cancel()
	require.NoError(t, <-ended)
}

func TestOfferControls_WaitForEarlierCallsOnly(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
		require.NotEqual(t, laneOf("a", 8), laneOf("b", 8))
		responses := make(chan struct{})
		m.mu.Lock()
		m.respond = func(*scheduler.Call) (int, string) { <-responses; return 202, "" }
		m.mu.Unlock()
		b.Perform([]core.Call{
			core.Kill{Task: "1", Agent: "a"}, core.Revive{}, core.Decline{Offers: []string{"o1"}},
			core.Revive{}, core.Revive{}, core.Suppress{}, core.Kill{Task: "2", Agent: "b"},
		})
		synctest.Wait()
		require.ElementsMatch(t, []string{"KILL 1", "KILL 2"}, summaries(m.received()))
		require.Equal(t, 5, b.Stats().Queued)
		close(responses)
		synctest.Wait()
		require.Equal(t, []string{"DECLINE o1 0s", "REVIVE", "SUPPRESS"}, summaries(m.received())[2:],
			"the last REVIVE replaces the others")
		require.Zero(t, b.Stats().InFlight)
	})
}

// RECONCILE occupies the master for long, but delays no other call, and waits for none.
func TestReconcile_WaitsForNothing(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
		reported, others := make(chan struct{}), make(chan struct{})
		m.mu.Lock()
		m.respond = func(c *scheduler.Call) (int, string) {
			if c.Type == scheduler.Call_RECONCILE {
				<-reported
			} else {
				<-others
			}
			return 202, ""
		}
		m.mu.Unlock()
		b.Perform([]core.Call{core.Kill{Task: "1", Agent: "a"}, core.Suppress{}, core.Reconcile{}, core.Reconcile{}})
		synctest.Wait()
		require.ElementsMatch(t, []string{"KILL 1", "RECONCILE"}, summaries(m.received()), "one after the other")
		b.Perform([]core.Call{core.Revive{}})
		for n, want := range []string{"SUPPRESS", "REVIVE"} {
			others <- struct{}{}
			synctest.Wait()
			require.Len(t, m.received(), 3+n)
			require.Equal(t, want, summaries(m.received())[2+n])
		}
		others <- struct{}{}
		synctest.Wait()
		require.Equal(t, 2, b.Stats().InFlight)
		reported <- struct{}{}
		reported <- struct{}{}
		synctest.Wait()
		require.Zero(t, b.Stats().InFlight)
		require.Zero(t, b.Stats().Queued)
	})
}

func offerEvent(id, agent string, resources ...mesos.Resource) *scheduler.Event {
	return &scheduler.Event{Type: scheduler.Event_OFFERS, Offers: &scheduler.Event_Offers{Offers: []mesos.Offer{{
		ID: mesos.OfferID{Value: id}, AgentID: mesos.AgentID{Value: agent}, Hostname: agent, Resources: resources}}}}
}

var small = placement.Amounts{CPUs: 100, Memory: 32_000}

func TestAccept_Outcomes(t *testing.T) {
	t.Parallel()
	accept := func(offers ...string) core.Accept {
		return core.Accept{
			Agent: "a", Offers: offers, Launches: []core.Launch{{Task: "t1", Needs: small}, {Task: "t2", Needs: small}},
		}
	}
	enough := []mesos.Resource{scalar("cpus", 1), scalar("mem", 1024)}

	t.Run("launched", func(t *testing.T) {
		t.Parallel()
		bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
			m.send(offerEvent("o1", "a", enough...), offerEvent("o2", "a", enough...))
			synctest.Wait()
			require.Equal(t, 2, b.Stats().OffersHeld)
			b.got()
			b.Perform([]core.Call{accept("o1", "o2")})
			synctest.Wait()
			require.Equal(t, []core.Input{core.Accepted{Tasks: []string{"t1", "t2"}}}, b.got())
			require.Equal(t, []string{"ACCEPT t1 t2"}, summaries(m.received()))
			call := m.received()[0].Accept
			require.Equal(t, []mesos.OfferID{{Value: "o1"}, {Value: "o2"}}, call.OfferIDs)
			require.Equal(t, 0.0, *call.Filters.RefuseSeconds)
			require.Zero(t, b.Stats().OffersHeld)
		})
	})
	t.Run("an offer was rescinded meanwhile: the other goes back", func(t *testing.T) {
		t.Parallel()
		bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
			m.send(offerEvent("o1", "a", enough...), offerEvent("o2", "a", enough...), rescind("o1"))
			synctest.Wait()
			b.got()
			b.Perform([]core.Call{accept("o1", "o2"), core.Revive{}})
			synctest.Wait()
			require.Equal(t,
				[]core.Input{core.Accepted{Tasks: []string{"t1", "t2"}, Err: "offer o1 is not outstanding (any more)"}},
				b.got())
			require.Equal(t, []string{"DECLINE o2 0s", "REVIVE"}, summaries(m.received()))
		})
	})
	t.Run("all offers were rescinded", func(t *testing.T) {
		t.Parallel()
		bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
			b.Perform([]core.Call{accept("o1"), core.Revive{}})
			synctest.Wait()
			require.NotEmpty(t, only[core.Accepted](b.got())[0].Err)
			require.Equal(t, []string{"REVIVE"}, summaries(m.received()))
		})
	})
	t.Run("more than the offers have", func(t *testing.T) {
		t.Parallel()
		bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
			m.send(offerEvent("o1", "a", scalar("cpus", 0.21), scalar("mem", 1024)))
			synctest.Wait()
			b.Perform([]core.Call{accept("o1")})
			synctest.Wait()
			require.Equal(t, "executor of task t2: the offers have 0.01 too little of cpus (0.01 needed)",
				only[core.Accepted](b.got())[0].Err)
			require.Equal(t, []string{"DECLINE o1 0s"}, summaries(m.received()))
		})
	})
	t.Run("refused", func(t *testing.T) {
		t.Parallel()
		bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
			m.send(offerEvent("o1", "a", enough...))
			synctest.Wait()
			m.mu.Lock()
			m.respond = func(*scheduler.Call) (int, string) { return 400, "Failed to validate scheduler::Call: why" }
			m.mu.Unlock()
			b.Perform([]core.Call{accept("o1")})
			synctest.Wait()
			events := b.got()
			require.Equal(t, "ACCEPT returned 400: Failed to validate scheduler::Call: why",
				only[core.Accepted](events)[0].Err)
			require.Empty(t, only[core.Disconnected](events), "our error, not the stream's")
			require.EqualValues(t, 1, b.Stats().Failures["ACCEPT"])
		})
	})
	t.Run("not answered when the stream ends, or not sent at all", func(t *testing.T) {
		t.Parallel()
		bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
			m.send(offerEvent("o1", "a", enough...), offerEvent("o2", "b", enough...), offerEvent("o3", "b", enough...))
			synctest.Wait()
			b.got()
			b.mu.Lock()
			b.manual = true
			b.mu.Unlock()
			stuck := make(chan struct{})
			defer close(stuck)
			m.mu.Lock()
			m.respond = func(*scheduler.Call) (int, string) { <-stuck; return 202, "" }
			m.mu.Unlock()
			b.Perform([]core.Call{accept("o1"), core.Revive{}})
			for range maxInFlight {
				b.Perform([]core.Call{core.Kill{Task: "t", Agent: "b"}})
			}
			b.Perform([]core.Call{core.Accept{Agent: "b", Offers: []string{"o2"}, Launches: []core.Launch{{Task: "t3"}}}})
			synctest.Wait()
			m.endStream()
			time.Sleep(time.Second)
			require.Equal(t, []core.Input{
				core.Accepted{Tasks: []string{"t1", "t2"}, Err: "the subscription ended before Mesos responded"},
				core.Accepted{Tasks: []string{"t3"}, Err: "the subscription ended before it was sent"},
				core.Disconnected{Reason: "the master closed the stream"},
				core.Connecting{},
			}, b.got())
			require.Zero(t, b.Stats().OffersHeld, "offers are void")
			b.Perform([]core.Call{accept("o1")})
			synctest.Wait()
			require.Equal(t, []core.Input{core.Accepted{Tasks: []string{"t1", "t2"}, Err: "there is no subscription"}},
				b.got())
			require.EqualValues(t, 4+maxInFlight, b.Stats().Dropped)
		})
	})
}

func TestResponses_ThatEndTheSubscription(t *testing.T) {
	t.Parallel()
	for name, response := range map[string]struct {
		status int
		text   string
		ends   bool
	}{
		"stale stream": {400, "The stream ID 'x' included in this request didn't match the stream ID currently " +
			"associated with framework ID f", true},
		"torn down":          {400, "Framework cannot be found", true},
		"not subscribed":     {403, "Framework is not subscribed", true},
		"redirect":           {307, "", true},
		"recovering":         {503, "Master has not finished recovery", true},
		"server error":       {500, "", true},
		"our error":          {400, "Failed to validate scheduler::Call: Not a valid UUID", false},
		"too many, wait":     {429, "", false},
		"accepted otherwise": {200, "text", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
				m.mu.Lock()
				m.respond = func(*scheduler.Call) (int, string) { return response.status, response.text }
				m.mu.Unlock()
				b.Perform([]core.Call{core.Kill{Task: "t", Agent: "a"}})
				time.Sleep(150 * time.Millisecond)
				events := only[core.Disconnected](b.got())
				if !response.ends {
					require.Empty(t, events)
					return
				}
				require.Len(t, events, 1)
				require.Contains(t, events[0].Reason, fmt.Sprintf("KILL returned %d", response.status))
			})
		})
	}
}

func TestCalls_ConnectionClosedWhileIdle(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
		m.server.IdleTimeout = 5 * time.Second
		for n := range 3 {
			b.Perform([]core.Call{core.Kill{Task: fmt.Sprint(n), Agent: "a"}})
			synctest.Wait()
			require.Len(t, m.received(), n+1)
			time.Sleep(10 * time.Second)
			m.send(heartbeat)
		}
		require.Empty(t, b.got(), "no reason to disconnect")
		require.Len(t, m.subscribed(), 1)
	})
}

func TestCalls_MoreThanMaxInFlight(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
		var calls []core.Call
		for n := range 5 * maxInFlight {
			calls = append(calls, core.Acknowledge{Task: fmt.Sprint(n), Agent: "a", UUID: make([]byte, 16)})
		}
		goOn := make(chan struct{})
		m.mu.Lock()
		m.respond = func(*scheduler.Call) (int, string) { <-goOn; return 202, "" }
		m.mu.Unlock()
		b.Perform(calls)
		synctest.Wait()
		l := b.queue.lanes[laneOf("a", 8)]
		require.Len(t, l.sent, maxInFlight)
		close(goOn)
		synctest.Wait()
		require.Len(t, m.received(), 5*maxInFlight)
		for n, c := range m.received() {
			require.Equal(t, fmt.Sprint(n), c.Acknowledge.TaskID.Value)
		}
	})
}
