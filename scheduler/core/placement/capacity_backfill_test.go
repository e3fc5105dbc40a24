package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// farm runs tasks on agents with 4 CPUs in simulated time. Each agent offers its free CPUs ten times a second.
type farm struct {
	*Placer
	t        testing.TB
	rng      *rand.Rand
	holds    bool
	running  []*attempt
	takes    map[*Class]int64 // mean run time, ms
	backlogs []*Class         // always have tasks queued
	started  map[*Class]int
}

func newFarm(t testing.TB, agents int) *farm {
	f := &farm{Placer: New(nil), t: t, rng: rand.New(rand.NewPCG(1, 2)), holds: true, takes: map[*Class]int64{},
		started: map[*Class]int{}}
	var list []Agent
	for i := range agents {
		list = append(list, Agent{ID: fmt.Sprint("a", i), Host: fmt.Sprint("a", i), Active: true,
			Total: Amounts{CPUs: 4000, Memory: 1e9, Disk: 1e9}})
	}
	f.SyncAgents(list)
	return f
}

func (f *farm) class(job string, kind api.Kind, cpus float64, seconds int64) *Class {
	spec := &api.Spec{Job: job, Kind: kind, Isolation: api.IsolationFresh, Resources: api.Resources{CPUs: cpus}}
	req, err := ParseRequirements(spec)
	require.NoError(f.t, err)
	cl := NewClass(req, Runtime{}, 1, Amounts{}, NewSiblings())
	cl.Team, f.takes[cl] = api.JobKey(job).Team(), seconds*1000
	return cl
}

func (f *farm) submit(cl *Class) *Class {
	t := &attempt{cl: cl, rec: &record.Task{Job: cl.Job, State: record.TaskState_TASK_STATE_RUNNING}}
	f.Track(t)
	f.Enqueue(t)
	return cl
}

func (f *farm) flood(cpus float64, seconds int64) *Class {
	f.backlogs = append(f.backlogs, f.class(fmt.Sprint("ci/devel/small", seconds), api.KindBatch, cpus, seconds))
	return f.backlogs[len(f.backlogs)-1]
}

func (f *farm) run(seconds int) {
	for range 10 * seconds {
		f.Begin(f.now + 100)
		f.running = slices.DeleteFunc(f.running, func(t *attempt) bool {
			if t.rec.EndedAt <= f.now {
				f.Vacate(t)
				f.Untrack(t)
			}
			return t.rec.EndedAt <= f.now
		})
		for _, cl := range f.backlogs {
			for cl.queued < 4*len(f.all) {
				f.submit(cl)
			}
		}
		f.ClearOffers()
		for _, a := range f.all {
			f.AddOffers([]Offer{{ID: a.id, Agent: a.id, Host: a.host, Free: a.unused()}})
		}
		f.Pass(func(queued Task, at Place) {
			t, mean := queued.(*attempt), f.takes[queued.Class()]
			t.rec.Agent, t.rec.Host, t.rec.LaunchedAt, t.rec.RunningAt = at.Agent, at.Host, f.now, f.now
			t.rec.EndedAt, f.running = f.now+mean/2+f.rng.Int64N(mean), append(f.running, t)
			f.started[t.cl]++
		})
		if f.holds {
			f.HoldCapacity(1e6)
		}
	}
}

func TestHold_ALargeRunIsNotOvertakenForever(t *testing.T) {
	for holds, want := range map[bool]int{false: 0, true: 1} {
		f := newFarm(t, 2)
		f.holds = holds
		f.flood(0.9, 4)
		f.run(8)
		large := f.submit(f.class("lab/devel/large", api.KindBatch, 3.5, 4))
		f.run(25)
		require.Equal(t, want, f.started[large])
		require.Empty(t, f.claims)
	}
}

func TestHold_BackfillsOnlyWithRunsThatEndInTime(t *testing.T) {
	f := newFarm(t, 1)
	long := f.submit(f.class("ci/devel/long", api.KindBatch, 1, 400))
	short := f.flood(0.9, 2)
	f.run(60)
	large := f.submit(f.class("lab/devel/large", api.KindBatch, 4, 4))
	f.run(15)
	unknown, before := f.submit(f.class("ci/devel/unknown", api.KindBatch, 0.1, 9999)), f.started[short]
	f.run(60)
	require.Greater(t, f.started[short], before+70)
	require.Zero(t, f.started[unknown])
	require.Contains(t, f.Explain(large, "").Summary, "a0 keeps 4 CPUs for it")
	require.Equal(t, []api.Holder{{Job: large.Job, Host: "a0", Holds: "4 CPUs for a pending task"}}, f.Holders(unknown))
	require.Equal(t, 1, f.Holds())
	for long.running > 0 {
		f.run(1)
	}
	f.run(5)
	require.Equal(t, 1, f.started[large])
	require.Zero(t, f.Holds())
}

func TestHold_NotWhereServicesLeaveTooLittle(t *testing.T) {
	f := newFarm(t, 1)
	f.submit(f.class("web/devel/site", api.KindService, 1, 9999))
	f.flood(0.9, 4)
	f.run(8)
	f.submit(f.class("lab/devel/large", api.KindBatch, 3.5, 4))
	for range 60 {
		f.run(1)
		require.Empty(t, f.claims)
	}
}

func TestHold_IsLimitedForATeam(t *testing.T) {
	f := newFarm(t, 4*agentsPerHold)
	f.flood(0.9, 60)
	f.run(60)
	for i := range 20 {
		f.submit(f.class(fmt.Sprint("lab/devel/large", i), api.KindBatch, 3.5, 9999))
	}
	f.run(12)
	require.Len(t, f.claims, 4)
}

func TestHold_IsLimitedToHalfOfTheAgents(t *testing.T) {
	f := newFarm(t, 6)
	f.flood(0.9, 60)
	f.run(60)
	for i := range 6 {
		f.submit(f.class(fmt.Sprintf("lab%d/devel/large", i), api.KindBatch, 3.5, 9999))
	}
	f.run(20)
	require.Len(t, f.claims, 3)
}

// BenchmarkHold floods 100 agents with small runs for ten simulated minutes, while another team submits a run that
// needs a whole agent every ten seconds. It reports the small runs' throughput in percent of that without holds, where
// the large ones starve. So the loss includes the capacity that the large runs use.
func BenchmarkHold(b *testing.B) {
	var small, large [2]float64
	for b.Loop() {
		for i, holds := range []bool{false, true} {
			f := newFarm(b, 100)
			flood := f.flood(0.9, 20)
			f.holds = holds
			for n := range 60 {
				f.run(10)
				f.submit(f.class(fmt.Sprint("lab/devel/large", n), api.KindBatch, 3.5, 4))
			}
			small[i], large[i] = float64(f.started[flood]), float64(len(f.started)-1)
		}
	}
	b.ReportMetric(100*small[1]/small[0], "%throughput")
	b.ReportMetric(large[1], "large-started")
	b.ReportMetric(large[0], "large-started-without")
}
