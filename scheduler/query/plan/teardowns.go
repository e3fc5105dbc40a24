package plan

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
)

// suggestTeardowns points out tasks that may be meant as cleanups. A workflow with a teardown has made its choice.
func (p *planner) suggestTeardowns() {
	if len(p.spec.Teardowns()) > 0 {
		return
	}
	var handlers []string
	for _, name := range p.spec.TaskNames() {
		if p.spec.Tasks[name].When == api.WhenEnded {
			handlers = append(handlers, name)
		}
	}
	if len(handlers) > 0 {
		p.warnf("%s: a task with `when: ended` does not run after a cancel. If it cleans up, make it a teardown: "+
			"replace `when` with `undoes: [TASK]`", english.List(handlers, tasksNamed))
	}
}

// warnOfRetriedSetups warns of teardowns that learn of a resource from a setup with retries, since they get the values
// of only one attempt.
func (p *planner) warnOfRetriedSetups() {
	for _, name := range p.spec.Teardowns() {
		teardown := p.spec.Tasks[name]
		for _, setup := range teardown.Undoes {
			if teardown.TakesValuesOf(setup) && p.spec.Tasks[setup].Retries > 0 {
				p.warnf("%s: if %s is retried, this teardown gets the values of only one attempt: "+
					"let all attempts use one name, such as $PERIGEE_WORKFLOW_UID", name, setup)
			}
		}
	}
}
