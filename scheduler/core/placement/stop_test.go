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
			p, siblings := New(nil), NewSiblings()
			classOf := func(deploy uint32, fields string) *Class {
				spec, err := api.ParseSpec([]byte(`{"job":"a/b/web","kind":"service",` + fields + `}`))
				require.NoError(t, err)
				req, err := ParseRequirements(new(spec.WithDefaults()))
				require.NoError(t, err)
				return NewClass(req, Runtime{}, deploy, Amounts{}, siblings)
			}
			total, ports := Amounts{CPUs: 4000, Memory: 1e9, Disk: 1e9}, []PortRange{{31000, 31001}}
			p.SyncAgents([]Agent{
				{ID: "own", Host: "own", Active: true, Total: total, TotalPorts: ports},
				{ID: "other", Host: "other", Active: true, Total: total, TotalPorts: ports},
			})
			old := &attempt{cl: classOf(1, `"resources":{"cpus":1}`),
				rec: &record.Task{Id: "old", Job: "a/b/web", State: record.TaskState_TASK_STATE_PENDING}}
			p.Track(old)
			p.Enqueue(old)
			p.AddOffers([]Offer{{ID: "first", Agent: "own", Host: "own", Free: total, Ports: ports}})
			p.Pass((&cluster{TB: t, Placer: p}).launch)
			require.Equal(t, "own", old.rec.Agent)

			a := p.agents[test.offering]
			for _, id := range []string{"rescinded", "new"} {
				p.AddOffers([]Offer{{ID: id, Agent: a.id, Host: a.host, Free: a.unused(), Ports: ports}})
			}
			got, obstacle := p.CheckStop(Stop{Task: old.rec, Class: old.cl, Spare: 1, Next: classOf(2, test.next)})
			require.Equal(t, test.want, got, obstacle)
		})
	}
}
