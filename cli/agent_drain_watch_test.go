package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

// drainingAgents returns drained machines, each with the given number of remaining tasks of one service.
func drainingAgents(left ...int) []api.Agent {
	now, instance := time.Now(), 0
	agents := make([]api.Agent, len(left))
	for i, n := range left {
		hold := &api.AgentHold{State: api.AgentDraining, By: "ann", Reason: "new switch"}
		for range n {
			number := instance
			hold.Leaving = append(hold.Leaving, api.LeavingTask{
				Task: fmt.Sprint("t-", number), Job: "web/prod/shop", Instance: &number, Waits: "is stopping",
			})
			instance++
		}
		if n == 0 {
			hold.DrainedAt = &now
		}
		agents[i] = api.Agent{ID: fmt.Sprint("S", i), Host: fmt.Sprint("10.0.0.", i),
			Attributes: map[string]string{"rack": "r1"}, Tasks: n,
			Hold: hold, Barred: "drained by ann: new switch"}
	}
	return agents
}

// TestHolds_BadInput checks that invalid input is rejected with advice before a request is sent.
func TestHolds_BadInput(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]string{
		"drain":                                "name agents or racks",
		"drain 10.0.0.1 --where rack=r1":       "not both",
		"drain rack!=r1":                       "pass it as --where 'rack!=r1'",
		"freeze a>b":                           "pass it as --where 'a>b'",
		"drain 10.0.0.1 --deadline 0s":         "--deadline 0s: it must be at least 1s",
		"decommission 10.0.0.1 --batch 0":      "--batch 0: it must be at least 1",
		"drain 10.0.0.1 --for 31d":             "at most 30d",
		"drain 10.0.0.1 --detach --timeout 1h": "--detach",
	} {
		r := newFakeAPI(t, nil)
		code, _, errs := r.run(append([]string{"agent"}, strings.Fields(command)...)...)
		require.Equal(t, exit.Usage, code, "%s: %s", command, errs)
		require.Contains(t, errs, want, command)
		require.Empty(t, r.requests, command)
	}
}

// TestHolds_Lists checks that lists may contain commas, and that many agents are counted instead of
// listed.
func TestHolds_Lists(t *testing.T) {
	t.Parallel()
	hosts := strings.Split("a b c d e f g h i j k", " ")
	r := newFakeAPI(t, map[string]any{"POST /v1/agents/freeze": api.AgentsChanged{Hosts: hosts, Changed: true}})
	code, out, errs := r.run("agent", "freeze", "a,b, c", "rack=r1", "--reason", "odd errors")
	require.Zero(t, code, errs)
	require.Contains(t, r.lastWrite(), `{"agents":["a","b","c","rack=r1"],"reason":"odd errors"}`)
	require.Equal(t, "11 agents are frozen.\nThe same applies to agents that join rack=r1 later.\n", out)
}

func TestAgentShow_ListsSeveralHolds(t *testing.T) {
	t.Parallel()
	freeze := api.AgentHold{State: api.AgentFrozen, By: "bob", Reason: "bad disk"}
	drain := api.AgentHold{State: api.AgentDraining, By: "ann", Area: "rack=r1", Waits: true}
	show := func(holds ...api.AgentHold) string {
		agent := api.Agent{ID: "S1", Host: "h1", Hold: &holds[0], Holds: holds}
		r := newFakeAPI(t, map[string]any{
			"GET /v1/agents":    api.Page[api.Agent]{Items: []api.Agent{agent}},
			"GET /v1/agents/S1": agent,
			"GET /v1/tasks":     api.Page[api.Task]{},
		})
		code, out, errs := r.run("agent", "show", "h1")
		require.Zero(t, code, errs)
		return out
	}
	require.Regexp(t, `hold:? +frozen by bob: bad disk\n *hold:? +draining with rack=r1 by ann, in its turn\n`,
		show(freeze, drain))
	require.NotContains(t, show(freeze), "hold")
}

func TestAgents_Choose(t *testing.T) {
	t.Parallel()
	agents := drainingAgents(2, 0)
	*agents[1].Hold.DrainedAt = time.Now().Add(-72 * time.Hour)
	agents = append(agents, api.Agent{ID: "S9", Host: "shop1.example.com", Attributes: map[string]string{"rack": "r2"}})
	r := newFakeAPI(t, map[string]any{
		"GET /v1/agents": api.Page[api.Agent]{Items: agents}, "GET /v1/events": []*api.Deploy{},
	})
	for command, want := range map[string]string{
		"agent list":                                "10.0.0.0 10.0.0.1 shop1.example.com",
		"agent list rack=r1":                        "10.0.0.0 10.0.0.1",
		"agent list --held":                         "10.0.0.0 10.0.0.1",
		"agent list --where rack!=r1":               "shop1.example.com",
		"agent list 10.0.0.1 S9":                    "10.0.0.1 shop1.example.com",
		"agent list rack=r1 --where host!=10.0.0.1": "10.0.0.0",
	} {
		code, out, errs := r.run(strings.Fields(command)...)
		require.Zero(t, code, "%s: %s", command, errs)
		var hosts []string
		for _, line := range strings.Split(strings.TrimSpace(out), "\n")[1:] {
			hosts = append(hosts, strings.Fields(line)[0])
		}
		require.Equal(t, want, strings.Join(hosts, " "), command)
	}
	_, out, errs := r.run("agent", "list")
	require.Regexp(t, `(?m)^10\.0\.0\.0 .* 2 tasks left; no new tasks: drained by ann: new switch$`, out)
	require.Regexp(t, `(?m)^10\.0\.0\.1 .* empty for 3d; no new tasks: drained by ann: new switch$`, out)
	require.Equal(t, "Drained agents: 1 empty, 1 with 2 tasks left\n", errs)

	for command, want := range map[string]string{
		"agent list shop1":                   "did you mean shop1.example.com?",
		"agent list drian":                   "did you mean `perigee agent drain`?",
		"agent list rack=r7":                 "no agent with rack=r7",
		"agent list shop1.example.com -w":    "not drained: shop1.example.com",
		"agent list --where rack~r1":         "--where: constraint",
		"agent list --watch --where rack=r2": "not drained: shop1.example.com",
	} {
		code, _, errs := r.run(strings.Fields(command)...)
		require.NotZero(t, code, command)
		require.Contains(t, errs, want, command)
	}
}

// TestAgents_WatchEmptyOnes checks that waiting for machines that are already empty ends immediately.
func TestAgents_WatchEmptyOnes(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, map[string]any{
		"GET /v1/agents": api.Page[api.Agent]{Items: drainingAgents(0, 0)}, "GET /v1/events": []*api.Deploy{},
	})
	code, _, errs := r.run("agent", "list", "rack=r1", "--watch")
	require.Zero(t, code, errs)
	require.Equal(t, 2, strings.Count(errs, " is empty and can be switched off\n"))
}

func TestAgents_WatchWarnsOfVolumes(t *testing.T) {
	t.Parallel()
	for want, volumes := range map[string]any{
		"switched off\n":                             api.Page[api.PersistentVolume]{},
		"switched off, but keep its disks":           api.Page[api.PersistentVolume]{Items: []api.PersistentVolume{{}}},
		"switched off, but may have volumes: denied": &api.Problem{Status: 403, Detail: "denied"},
	} {
		r := newFakeAPI(t, map[string]any{
			"GET /v1/agents": api.Page[api.Agent]{Items: drainingAgents(0)}, "GET /v1/events": []*api.Deploy{},
			"GET /v1/volumes": volumes,
		})
		code, _, errs := r.run("agent", "list", "--watch")
		require.Zero(t, code, errs)
		require.Contains(t, errs, want)
		require.Contains(t, r.requests, "GET /v1/volumes?host=10.0.0.0&limit=1")
	}
}

// TestDrainView_Frame checks that the frame fits the terminal with any number of tasks, and shows what
// delays the drain.
func TestDrainView_Frame(t *testing.T) {
	t.Parallel()
	v := &drainView{output: &output{now: time.Now}, total: 3}
	few := strings.Join(v.frame(drainingAgents(1, 2), 80, 24), "\n")
	require.Equal(t,
		"0 of 3 machines empty\n10.0.0.0  1 task left\n  web/prod/shop/0  is stopping\n10.0.0.1  2 tasks left\n"+
			"  web/prod/shop/1  is stopping\n  web/prod/shop/2  is stopping\nCtrl-C stops waiting, not the drain.", few)
	many := drainingAgents(40, 1)
	for i := range 30 {
		many[1].Hold.Leaving = append(many[1].Hold.Leaving,
			api.LeavingTask{Job: fmt.Sprintf("ci/prod/build-%02d", i), Run: "r", Waits: "runs until it ends"})
	}
	for height := 6; height < 50; height++ {
		lines := v.frame(many, 80, height)
		require.Less(t, len(lines), height)
		require.Equal(t, "  41 tasks left of web/prod/shop  is stopping", lines[1])
	}
	require.Contains(t, v.frame(many, 80, 10), "  and of 25 more jobs")

	queued := drainingAgents(3)
	queued[0].Hold.Waits = true
	require.Contains(t, v.frame(queued, 120, 24),
		"1 machine waits for their turn, which comes when drained ones are activated")
}

// TestDrainView_Log checks that there is one line for each machine, and one for a job that makes no
// progress, but none for each task.
func TestDrainView_Log(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	now := time.Date(2026, 11, 21, 14, 23, 20, 0, time.Local)
	v := &drainView{output: &output{Err: &log, now: func() time.Time { return now }}, total: 2}
	for left := 40; left >= 10; left-- {
		v.show(drainingAgents(left, 2))
		now = now.Add(time.Second)
	}
	for range 100 {
		v.show(drainingAgents(10, 2))
		now = now.Add(time.Second)
	}
	require.Equal(t, `14:23:20  10.0.0.0 has 40 tasks
14:23:20  10.0.0.1 has 2 tasks
14:23:50  12 tasks left on 2 machines
14:24:20  web/prod/shop/0 on 10.0.0.0: is stopping (and 11 more tasks of this job)
`, log.String())
}

// TestDrainWatch_OutlivesTheScheduler checks that the command keeps waiting while no scheduler is reachable.
func TestDrainWatch_OutlivesTheScheduler(t *testing.T) {
	t.Parallel()
	agents := api.Page[api.Agent]{Items: drainingAgents(1)}
	r := newFakeAPI(t, map[string]any{"GET /v1/events": []*api.Deploy{}, "GET /v1/agents": agents})
	p := openPTY(t)
	code := p.run(r, "agent", "list", "--watch")
	p.await("1 task left")
	respond := func(p *api.Problem) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.responses["GET /v1/agents"] = p
	}
	respond(&api.Problem{Status: http.StatusServiceUnavailable, Detail: "nobody leads"})
	p.await("no scheduler is reachable; the drain continues when one leads again")
	require.Empty(t, code)
	respond(&api.Problem{Status: http.StatusForbidden, Detail: "no"})
	require.Equal(t, exit.Invalid, <-code)
}

// TestDrainWatch_EmptyMachineReturnsToService checks that the exit status describes the selected machines at the end
// of the wait, except in batches, which advance only when empty machines are activated.
func TestDrainWatch_EmptyMachineReturnsToService(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		command string
		hold    *api.AgentHold
		want    int
	}{
		"activated":  {"agent drain rack=r1 --yes", nil, exit.Failed},
		"frozen":     {"agent drain rack=r1 --yes", &api.AgentHold{State: api.AgentFrozen}, exit.Failed},
		"watched":    {"agent list rack=r1 --watch", nil, exit.Failed},
		"any drain":  {"agent list --watch", nil, 0},
		"in batches": {"agent drain rack=r1 --yes --batch 1", nil, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newFakeAPI(t, map[string]any{
				"GET /v1/events": []*api.Deploy{}, "GET /v1/agents": api.Page[api.Agent]{Items: drainingAgents(0, 1)},
				"POST /v1/agents/drain": api.AgentsChanged{Hosts: []string{"10.0.0.0", "10.0.0.1"}},
			})
			p := openPTY(t)
			code := p.run(r, strings.Fields(test.command)...)
			p.await("10.0.0.0 is empty")
			later := drainingAgents(0, 0)
			later[0].Hold = test.hold
			r.mu.Lock()
			r.responses["GET /v1/agents"] = api.Page[api.Agent]{Items: later}
			r.mu.Unlock()
			require.Equal(t, test.want, <-code)
		})
	}
}

func TestDrainWatch_EndsIfAFreezeReplacesTheDrain(t *testing.T) {
	t.Parallel()
	frozen := &api.Event{Type: api.EventPrefix + "agent.frozen", Data: api.EventData{Host: "10.0.0.0"}}
	stream, err := json.Marshal(frozen)
	require.NoError(t, err)
	r := newFakeAPI(t, map[string]any{
		"GET /v1/events": "data: " + string(stream) + "\n\n",
		"GET /v1/agents": api.Page[api.Agent]{Items: drainingAgents(1)},
	})
	code, _, errs := r.run("agent", "list", "--watch", "--timeout", "10s")
	require.Equal(t, exit.Failed, code, errs)
	require.Contains(t, errs, "10.0.0.0 was frozen before its tasks had left")
	require.Contains(t, r.requests[0], "agent.frozen")
}
