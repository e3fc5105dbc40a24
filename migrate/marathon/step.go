package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

// step is a job of Chronos or Metronome, before it becomes a job or a task of a workflow.
type step struct {
	*builder
	scheduler   string
	schedules   []api.Schedule
	parentNames []value
	isSerial    bool // its runs do not overlap
	failsSoftly bool // its children also run after a failure

	parents []*step
	// triggers names the schedules of its ancestors without parents, sorted. Those without one give onRequest.
	triggers   []string
	isVisiting bool
	flow       *flow
	task       string // its name in a workflow
}

const onRequest = "[]"

func (s *step) describe(description value) {
	if description.text() == "" {
		return
	}
	if _, taken := s.Spec.Labels["description"]; taken {
		s.note(migrate.Ignored, description, "a label has this name already")
		return
	}
	s.addLabel("description", description.text(), description)
}

// sortSteps links steps to their parents, and returns them in dependency order.
func sortSteps(steps []*step) (sorted []*step) {
	slices.SortStableFunc(steps, func(a, b *step) int { return cmp.Compare(a.From, b.From) })
	byName := map[[2]string][]*step{}
	for _, s := range steps {
		key := [2]string{s.scheduler, s.From}
		byName[key] = append(byName[key], s)
	}
	var visit func(s *step)
	visit = func(s *step) {
		if s.triggers != nil {
			return
		}
		s.isVisiting = true
		for _, name := range s.parentNames {
			switch found := byName[[2]string{s.scheduler, name.text()}]; {
			case len(found) == 0:
				s.note(migrate.Missing, name, "%s is not among the imported jobs, so this one runs only on request: "+
					"import them together", name.text())
			case len(found) > 1:
				name.failf("%d jobs are named %s: import only one of them", len(found), name.text())
			case found[0].isVisiting:
				name.failf("%s depends on %s in turn: remove a dependency", name.text(), s.From)
			default:
				visit(found[0])
				s.parents = append(s.parents, found[0])
			}
		}
		s.isVisiting, s.triggers, sorted = false, s.inheritedTriggers(), append(sorted, s)
	}
	for _, s := range steps {
		visit(s)
	}
	return sorted
}

func (s *step) inheritedTriggers() (triggers []string) {
	if len(s.parents) == 0 || len(s.parents) < len(s.parentNames) {
		triggers = []string{fmt.Sprint(s.schedules)}
	}
	for _, parent := range s.parents {
		triggers = append(triggers, parent.triggers...)
	}
	slices.Sort(triggers)
	return slices.Compact(triggers)
}

func namesOf(steps []*step) string {
	names := make([]string, len(steps))
	for i, s := range steps {
		names[i] = s.From
	}
	return strings.Join(names, ", ")
}
