package placement

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// An agent's resources are in two offers until the rescind of the first one arrives.
func TestCheckStop_CountsResourcesInTwoOffersOnce(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name, next, offering, want string
	}{
		{"too few ports on its agent", `"ports":["a","b","c"]`, "own", ""},
		{"too few ports on another", `"ports":["a","b","c"]`, "other", ""},
		{"too few CPUs on its agent", `"resources":{"cpus":5}`, "own", ""},
		{"too few CPUs on another", `"resources":{"cpus":5}`, "other", ""},
		{"just enough", `"ports":["a","b"],"resources":{"cpus":4}`, "own", "own"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			p := New(nil)
			total, ports := Amounts{CPUs: 4000, Memory: 1e9, Disk: 1e9}, []PortRange{{31000, 31001}}
			p.SyncAgents([]Agent{
				{ID: "own", Host: "own", Active: true, Total: total, TotalPorts: ports},
				{ID: "other", Host: "other", Active: true, Total: total, TotalPorts: ports},
			})
			p.AddOffers([]Offer{{ID: "first", Agent: "own", Host: "own", Free: total, Ports: ports}})
			stop := launchToStop(t, p, `"resources":{"cpus":1}`, test.next)

			a := p.agents[test.offering]
			for _, id := range []string{"rescinded", "new"} {
				p.AddOffers([]Offer{{ID: id, Agent: a.id, Host: a.host, Free: a.unused(), Ports: ports}})
			}
			got, obstacle := p.CheckStop(stop)
			require.Equal(t, test.want, got, obstacle)
		})
	}
}

// After a launch has failed, Mesos offers its resources again before it reports the task as lost.
func TestCheckStop_LeavesAnotherJobItsPlace(t *testing.T) {
	t.Parallel()
	p := New(nil)
	total := Amounts{CPUs: 4000, Memory: 1e9, Disk: 1e9}
	p.SyncAgents([]Agent{{ID: "own", Host: "own", Active: true, Total: total}})
	p.AddOffers([]Offer{{ID: "first", Agent: "own", Host: "own", Free: total}})
	other := launchToStop(t, p, `"resources":{"cpus":2}`, `"resources":{"cpus":2}`)
	p.Keep(other.Class.siblings, []Kept{{Agent: "own", Class: other.Class, Occupant: other.Class}})
	offerCPUs := func(id string, cpus int64) {
		p.AddOffers([]Offer{{ID: id, Agent: "own", Host: "own", Free: Amounts{CPUs: cpus, Memory: 1e8, Disk: 1e8}}})
	}
	offerCPUs("second", 2000)
	stop := launchToStop(t, p, `"resources":{"cpus":1}`, `"resources":{"cpus":3}`)

	offerCPUs("again", 3000)
	got, _ := p.CheckStop(stop)
	require.Empty(t, got)
}

// An agent that has just returned makes offers before the master's list says which ports it has.
func TestCheckStop_WaitsForThePortsOfAnUnlistedAgent(t *testing.T) {
	t.Parallel()
	fixed := func(port string) string { return `"ports":["a"],"port_mappings":{"a":{"host":` + port + `}}` }
	for _, test := range []struct {
		name, next, unlisted, listed string
	}{
		{"the same port", fixed("31000"), "own", "own"},
		{"any port", `"ports":["a"]`, "own", "own"},
		{"more ports", `"ports":["a","b"]`, "", "own"},
		{"another of its ports", fixed("31001"), "", "own"},
		{"a port that it lacks", fixed("31002"), "", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			p := New(nil)
			total, ports := Amounts{CPUs: 4000, Memory: 1e9, Disk: 1e9}, []PortRange{{31000, 31001}}
			p.AddOffers([]Offer{{ID: "first", Agent: "own", Host: "own", Free: total, Ports: ports}})
			stop := launchToStop(t, p, fixed("31000"), test.next)
			got, obstacle := p.CheckStop(stop)
			require.Equal(t, test.unlisted, got, obstacle)

			p.SyncAgents([]Agent{{ID: "own", Host: "own", Active: true, Total: total, TotalPorts: ports}})
			got, obstacle = p.CheckStop(stop)
			require.Equal(t, test.listed, got, obstacle)
		})
	}
}

// launchToStop launches a service's task on the agent "own", and returns its stop for a deploy with other fields.
func launchToStop(t *testing.T, p *Placer, oldFields, nextFields string) Stop {
	t.Helper()
	siblings := NewSiblings()
	classOf := func(deploy uint32, fields string) *Class {
		spec, err := api.ParseSpec([]byte(`{"job":"a/b/web","kind":"service",` + fields + `}`))
		require.NoError(t, err)
		req, err := ParseRequirements(new(spec.WithDefaults()))
		require.NoError(t, err)
		return NewClass(req, Runtime{}, deploy, Amounts{}, siblings)
	}
	old := &attempt{cl: classOf(1, oldFields),
		rec: &record.Task{Id: "old", Job: "a/b/web", State: record.TaskState_TASK_STATE_PENDING}}
	p.Track(old)
	p.Enqueue(old)
	p.Pass(func(task Task, at Place) {
		(&cluster{TB: t, Placer: p}).launch(task, at)
		old.rec.Ports = at.Ports
	})
	require.Equal(t, "own", old.rec.Agent)
	return Stop{Task: old.rec, Class: old.cl, Next: classOf(2, nextFields)}
}
