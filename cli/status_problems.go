package cli

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/layout"
	"github.com/perigee-sched/perigee/internal/english"
)

// maxSubjectsNamed is how many jobs with the same cause `status` names, unless it shows all.
const maxSubjectsNamed = 2

// problemList is what needs attention in a cluster: each cause once, in the scheduler's order.
type problemList struct {
	causes   []sharedCause
	counts   []api.ImpactCount
	omitted  int // impacts that the scheduler has left out
	shown    int // how many causes are printed
	detailed int // how many of those have their consequence and next step
}

// sharedCause is the impacts that have the same level and cause.
type sharedCause []api.Impact

func newProblemList(s *api.Summary) *problemList {
	l := &problemList{omitted: -len(s.Impacts), counts: s.ImpactCounts}
	for _, c := range s.ImpactCounts {
		l.omitted += c.Total
	}
	for _, impact := range s.Impacts {
		i := slices.IndexFunc(l.causes, func(c sharedCause) bool {
			return c[0].Level == impact.Level && c[0].Cause.Headline() == impact.Cause.Headline()
		})
		if i < 0 {
			l.causes = append(l.causes, sharedCause{impact})
		} else {
			l.causes[i] = append(l.causes[i], impact)
		}
	}
	l.shown, l.detailed = len(l.causes), len(l.causes)
	return l
}

// fit shortens the list until its page fits the terminal. A further cause is worth more than the details of one.
func (l *problemList) fit(o *output, layOut func() layout.Page) {
	if o.showsAll() {
		return
	}
	_, height := o.size()
	l.shown = min(l.shown, height)
	l.detailed = l.shown
	for l.detailed > 0 && !layOut().Fits() {
		l.detailed--
	}
	for l.shown > 1 && !layOut().Fits() {
		l.shown--
	}
}

// has reports whether the list shows a problem of a job.
func (l *problemList) has(job string) bool {
	return slices.ContainsFunc(slices.Concat(l.causes[:l.shown]...), func(i api.Impact) bool {
		return i.Cause.Job == job
	})
}

// hasAgent reports whether the list shows a problem of an agent.
func (l *problemList) hasAgent(host string) bool {
	return slices.ContainsFunc(slices.Concat(l.causes[:l.shown]...), func(i api.Impact) bool {
		return i.Cause.Job == "" && i.Cause.Host == host
	})
}

func (l *problemList) print(o *output) {
	for n, c := range l.causes[:l.shown] {
		if n <= l.detailed {
			o.println()
		}
		if n < l.detailed {
			c.printDetails(o)
		} else {
			o.printf("%s%s: %s\n", c.heading(o), c.otherProblems(), o.paint(bold, c[0].Cause.Headline()))
		}
	}
	switch hidden := len(slices.Concat(l.causes[l.shown:]...)); {
	case l.omitted > 0:
		o.printf("and %d more: `perigee job list --attention` lists all jobs with problems.\n", hidden+l.omitted)
	case hidden > 0:
		o.printf("and %d more: `perigee status -o wide` shows all problems.\n", hidden)
	case l.detailed < l.shown:
		o.println("`perigee status -o wide` shows all next steps.")
	}
}

// heading returns the subjects and their health.
func (c sharedCause) heading(o *output) string {
	subjects := english.ListFunc(c, c.namedLimit(o), func(i api.Impact) string { return i.Cause.Subject() })
	return joinNonEmpty("  ", subjects, o.health(c[0].Health()))
}

func (c sharedCause) printDetails(o *output) {
	first, heading := c[0], c.heading(o)
	if len(c) == 1 {
		heading += impactFacts(o, first)
	}
	o.println(heading + c.otherProblems())
	d := diagnosisOf(first.Cause)
	differs := func(i api.Impact) bool { return i.Cause.Diagnosis.Consequence != d.Consequence }
	if !slices.ContainsFunc(c, differs) {
		printDiagnosis(o, "  ", d)
		return
	}
	d.Consequence = ""
	printDiagnosis(o, "  ", d)
	for _, i := range c[:min(len(c), c.namedLimit(o))] {
		o.println("  " + plain.Line(i.Cause.Subject()+": "+i.Cause.Diagnosis.Consequence))
	}
}

// namedLimit returns how many subjects the output names.
func (c sharedCause) namedLimit(o *output) int {
	if o.showsAll() {
		return len(c)
	}
	return maxSubjectsNamed
}

// impactFacts returns the ready instances and the age, each after a comma.
func impactFacts(o *output, i api.Impact) (text string) {
	if i.Level.IsOutage() {
		text += fmt.Sprintf(", %d/%d ready", i.Ready, i.Wanted)
	}
	return text + prefixed(", for ", o.since(i.Since))
}

// otherProblems returns a suffix that counts the further causes of all subjects, or "".
func (c sharedCause) otherProblems() string {
	more := 0
	for _, i := range c {
		more += i.MoreCauses
	}
	if more == 0 {
		return ""
	}
	return ", and " + english.Count(more, "other problem")
}
