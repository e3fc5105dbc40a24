package placement

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// BenchmarkPreempt searches 1,000 full agents with 100 tasks each for victims for a large production task. In the worst
// case, none of them may be preempted.
func BenchmarkPreempt(b *testing.B) {
	for _, stubborn := range []bool{false, true} {
		b.Run(fmt.Sprintf("none_may_end=%v", stubborn), func(b *testing.B) {
			p := New(nil)
			small := benchClass(b, "ci/devel/build", 0.3, false)
			for i := range 1000 {
				id := fmt.Sprint("a", i)
				a := p.agent(id, "host-"+id, "")
				a.total, a.listed = Amounts{CPUs: 32_000, Memory: 64_000_000, Disk: 1e9}, true
				for n := range 100 {
					t := &benchTask{
						class: small,
						rec: &record.Task{
							Id:    fmt.Sprintf("%s-%d", id, n),
							Job:   small.Job,
							Agent: id,
							Host:  a.host,
							State: record.TaskState_TASK_STATE_RUNNING,
						},
					}
					p.Track(t)
					p.Occupy(t)
				}
			}
			big := benchClass(b, "web/prod/shop", 8, true)
			mayEnd := func(Task, []Task) bool { return !stubborn }
			for b.Loop() {
				require.Equal(b, stubborn, p.Preempt(big, 0, mayEnd) == nil)
			}
		})
	}
}

type benchTask struct {
	TaskState
	rec   *record.Task
	class *Class
}

func (t *benchTask) Record() *record.Task { return t.rec }
func (t *benchTask) Class() *Class        { return t.class }

func benchClass(b *testing.B, job string, cpus float64, production bool) *Class {
	spec := (&api.Spec{Job: job, Kind: api.KindBatch,
		Resources: api.Resources{CPUs: cpus, Memory: 64 * api.MiB}}).WithDefaults()
	req, err := ParseRequirements(&spec)
	require.NoError(b, err)
	cl := NewClass(req, Runtime{}, 1, Amounts{CPUs: 10, Memory: 32_000}, NewSiblings())
	cl.Production = production
	return cl
}
