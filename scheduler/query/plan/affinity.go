package plan

import (
	"path"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// addAffinityTasks adds the tasks of the jobs that the spec wants to be near or apart from.
func (p *planner) addAffinityTasks(t *placement.Trial) {
	if len(p.spec.Near) == 0 && len(p.spec.Apart) == 0 {
		return
	}
	p.state.Jobs("", func(j *record.Job) bool {
		if j.Key == p.Job || !refersTo(p.spec.Near, j.Key) && !refersTo(p.spec.Apart, j.Key) {
			return true
		}
		waiting := len(p.observed.Pending[j.Key]) > 0
		p.state.JobTasks(j.Key, "", func(task *record.Task) bool {
			if !task.State.Terminal() && !task.IsPresumedLost() && task.Agent != "" {
				t.CountOther(task)
			}
			return true
		})
		if waiting {
			if spec := p.specOf(&record.Task{Job: j.Key, Deploy: j.Deploy}); spec != nil {
				t.Expect(spec)
			}
		}
		return true
	})
}

func refersTo(jobs map[string]string, job string) bool {
	for pattern := range jobs {
		if ok, _ := path.Match(pattern, job); ok {
			return true
		}
	}
	return false
}
