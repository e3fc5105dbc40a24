package placement

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// attempt is a simple implementation of Task.
type attempt struct {
	TaskState
	rec *record.Task
	cl  *Class
}

func (t *attempt) Record() *record.Task { return t.rec }
func (t *attempt) Class() *Class        { return t.cl }

// cluster places tasks of some classes on some agents, at random.
type cluster struct {
	testing.TB
	*Placer
	rng     *rand.Rand
	classes []*Class
	tasks   map[string]*attempt
	ids     int
}

func newCluster(t testing.TB, seed uint64) *cluster {
	c := &cluster{TB: t, Placer: New(nil), rng: rand.New(rand.NewPCG(seed, 0)), tasks: map[string]*attempt{}}
	for i, text := range []string{
		`{"job":"a/b/plain","kind":"batch"}`,
		`{"job":"a/b/apart","kind":"service","limits":{"host":1}}`,
		`{"job":"a/b/spread","kind":"service","spread":"rack","ports":["http"]}`,
		`{"job":"a/b/near","kind":"batch","near":{"a/b/plain":"rack"}}`,
		`{"job":"a/c/apart","kind":"service","apart":{"a/b/*":"host"},"spread":"rack, host"}`,
		`{"job":"a/b/share","kind":"service","instances":9,"min_share":{"rack != r0":"50%"}}`,
		`{"job":"a/b/limited","kind":"service","limits":{"rack":2},"constraints":["rack != r0"]}`,
	} {
		spec, err := api.ParseSpec([]byte(text))
		require.NoError(t, err)
		full := spec.WithDefaults()
		siblings := NewSiblings()
		for deploy := range uint32(2) {
			req, err := ParseRequirements(&full)
			require.NoError(t, err, i)
			cl := NewClass(req, Runtime{}, deploy+1, Amounts{CPUs: 10, Memory: 32_000}, siblings)
			c.classes = append(c.classes, cl)
		}
	}
	return c
}

func (c *cluster) act() {
	agent := fmt.Sprint("a", c.rng.IntN(6))
	switch c.rng.IntN(8) {
	case 0, 1, 2:
		c.ids++
		cl := c.classes[c.rng.IntN(len(c.classes))]
		t := &attempt{cl: cl,
			rec: &record.Task{Id: fmt.Sprint(c.ids), Job: cl.Job, State: record.TaskState_TASK_STATE_PENDING,
				Group: fmt.Sprint(c.rng.IntN(3)), Priority: int32(c.rng.IntN(2))}}
		c.tasks[t.rec.Id] = t
		c.Track(t)
		c.Enqueue(t)
	case 3, 4:
		c.ids++
		c.AddOffers([]Offer{{ID: fmt.Sprint(c.ids), Agent: agent, Host: agent,
			Attributes: Attributes{{"rack", fmt.Sprint("r", agent[1]%3)}},
			Free:       Amounts{CPUs: 3000, Memory: 4_000_000, Disk: 1e9}, Ports: []PortRange{{31000, 31003}}}})
	case 5:
		if held := slices.Sorted(maps.Keys(c.agentByOffer)); len(held) > 0 {
			c.Rescind(held[c.rng.IntN(len(held))])
		}
	case 6:
		c.Remove(agent)
	case 7:
		if ids := slices.Sorted(maps.Keys(c.tasks)); len(ids) > 0 {
			c.end(c.tasks[ids[c.rng.IntN(len(ids))]])
		}
	}
}

func (c *cluster) end(t *attempt) {
	if t.rec.State == record.TaskState_TASK_STATE_PENDING {
		c.Dequeue(t)
	} else {
		if t.Starting() && c.rng.IntN(2) == 0 {
			t.rec.Started = true
			c.FinishStart(t, true)
		}
		c.Vacate(t)
	}
	c.Untrack(t)
	t.cl.Unblock()
	delete(c.tasks, t.rec.Id)
}

func (c *cluster) launch(t Task, at Place) {
	rec := t.Record()
	rec.Agent, rec.Host, rec.AgentUrl, rec.PlacedOn = at.Agent, at.Host, at.URL, at.Attributes
	rec.State = record.TaskState_TASK_STATE_LAUNCHING
	require.Len(c, at.Ports, t.Class().ports)
	if rec.Job == "a/b/near" {
		require.True(c, c.runs("a/b/plain", func(other *record.Task) bool {
			return c.agents[other.Agent].attributes[0] == c.agents[at.Agent].attributes[0]
		}), "is near")
	}
}

// runs reports whether a launched task of a job meets a condition.
func (c *cluster) runs(job string, match func(*record.Task) bool) bool {
	for _, t := range c.tasks {
		if t.rec.Job == job && t.rec.State != record.TaskState_TASK_STATE_PENDING && match(t.rec) {
			return true
		}
	}
	return false
}

// checkAffinities compares the affinity indexes with a new count.
func (c *cluster) checkAffinities() {
	for key, crowd := range c.affinities {
		values := map[string]int{}
		for _, t := range c.tasks {
			counts := key.matches(t.rec.Job)
			if key.repeller != "" {
				counts = key.repeller == t.rec.Job
			}
			if counts && !t.Queued() {
				value, _ := c.agents[t.rec.Agent].value(key.attribute)
				values[value]++
			}
		}
		require.Equal(c, values, crowd.values, "%+v", key)
	}
	require.False(c, c.runs("a/c/apart", func(t *record.Task) bool {
		for _, other := range c.tasks {
			if other.rec.Host == t.Host && other.rec.Job[:4] == "a/b/" {
				return true
			}
		}
		return false
	}), "a/c/apart runs on a host with a task of a/b/*")
}

// check compares the running counts with a new count.
func (c *cluster) check() {
	type counts struct{ live, running int }
	shares, classes, agents, starting := map[*share]counts{}, map[*Class]int{}, map[string]int{}, map[string]int{}
	siblings := map[*Siblings]*Siblings{}
	for _, cl := range c.classes {
		siblings[cl.siblings] = NewSiblings()
	}
	c.checkAffinities()
	queued, inDomain := 0, map[string]int{}
	for _, t := range c.tasks {
		s := shares[t.share]
		s.live++
		if t.Queued() {
			classes[t.cl]++
			queued++
		} else {
			s.running++
			agents[t.rec.Agent]++
			if t.Starting() {
				starting[t.rec.Agent]++
			}
			siblings[t.cl.siblings].hosts[t.rec.Host]++
			for _, l := range t.cl.limits {
				value, _ := c.agents[t.rec.Agent].value(l.attribute)
				inDomain[fmt.Sprint(t.cl.Job, l.attribute, value)]++
			}
		}
		shares[t.share] = s
	}
	require.Equal(c, queued, c.Queued())
	require.Len(c, c.shares, len(shares))
	for s, n := range shares {
		require.Equal(c, n, counts{live: s.live, running: s.running}, "share %q", s.key)
	}
	for _, cl := range c.classes {
		require.Equal(c, classes[cl], cl.queued, cl.Job)
		require.False(c, cl.blocked && cl.queued == 0, "blocked, and nobody asks")
		require.Equal(c, siblings[cl.siblings].hosts, cl.siblings.hosts, cl.Job)
		for _, l := range cl.limits {
			for _, a := range c.agents {
				value, _ := a.value(l.attribute)
				n := cl.siblings.countsBy(c.Placer, l.attribute)[value]
				require.Equal(c, inDomain[fmt.Sprint(cl.Job, l.attribute, value)], n, cl.Job)
				require.LessOrEqual(c, n, l.maxTasks, "%s on %s", cl.Job, value)
			}
		}
	}
	for id, a := range c.agents {
		require.Equal(c, agents[id], a.tasks, "tasks on %s", id)
		require.Equal(c, starting[id], a.starts.inFlight, "executors starting on %s", id)
		require.Equal(c, len(a.offers) > 0, a.offeredIndex >= 0, "%s is among those that offer", id)
		require.GreaterOrEqual(c, min(a.free.CPUs, a.free.Memory, a.free.Disk, int64(a.nports)), int64(0),
			"%s gave more than it has", id)
	}
}

// Whatever happens, the running counts are right, no agent gives more than it offers, and no limit
// is exceeded.
func TestPlacer_CountsStayConsistent(t *testing.T) {
	t.Parallel()
	for seed := range uint64(50) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, seed)
			for step := range int64(100) {
				c.Begin(step * 1000)
				for range c.rng.IntN(10) {
					c.act()
				}
				c.Pass(c.launch)
				c.check()
			}
			for _, task := range maps.Clone(c.tasks) {
				c.end(task)
			}
			c.check()
			require.Empty(t, c.shares)
			require.Empty(t, c.lanes)
		})
	}
}
