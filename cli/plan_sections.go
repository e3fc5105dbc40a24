package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// maxJobHeadings is the most jobs of a section that each get a line.
const maxJobHeadings = 10

// planSection has the parts of plans that exactly the same jobs have in common.
type planSection struct {
	plans     []*api.Plan
	hasEffect bool // the summary, the steps and the fit
	effect    string
	changes   []api.SpecChange
	notes     string
}

// planSections splits plans into sections, so that nothing is shown twice.
type planSections struct {
	planOf map[string]*api.Plan
	byJobs map[string]*planSection
	all    []*planSection
}

// plansText describes plans. For several, it ends with counts.
func plansText(o *output, plans []*api.Plan) string {
	s := planSections{planOf: map[string]*api.Plan{}, byJobs: map[string]*planSection{}}
	for _, p := range plans {
		s.planOf[p.Job] = p
	}
	s.addEffects(o, plans)
	s.addChanges(plans)
	s.addNotes(o, plans)
	var texts []string
	for _, section := range s.all {
		texts = append(texts, section.text(o))
	}
	if len(plans) > 1 {
		texts = append(texts, planCounts(plans))
	}
	return strings.Join(texts, "\n")
}

func (s *planSections) of(jobs []string) *planSection {
	jobs = slices.Compact(jobs)
	key := strings.Join(jobs, " ")
	if s.byJobs[key] == nil {
		section := &planSection{}
		for _, job := range jobs {
			section.plans = append(section.plans, s.planOf[job])
		}
		s.byJobs[key] = section
		s.all = append(s.all, section)
	}
	return s.byJobs[key]
}

func (s *planSections) addEffects(o *output, plans []*api.Plan) {
	var texts []jobText
	for _, p := range plans {
		texts = append(texts, jobText{p.Job, sharedSummary(o, *p) + "\n" + effectText(o, p)})
	}
	for _, shared := range shareTexts(texts) {
		section := s.of(shared.jobs)
		section.hasEffect = true
		_, section.effect, _ = strings.Cut(shared.text, "\n")
	}
}

// sharedSummary is planSummary without the number of the job's deploy.
func sharedSummary(o *output, p api.Plan) string {
	p.From = 0
	return planSummary(o, &p)
}

func (s *planSections) addChanges(plans []*api.Plan) {
	var texts []jobText
	var changes []api.SpecChange
	for _, p := range plans {
		for _, c := range p.Changes {
			texts = append(texts, jobText{p.Job, fmt.Sprintf("%#v", c)})
			changes = append(changes, c)
		}
	}
	for _, shared := range shareTexts(texts) {
		c := changes[shared.first]
		if job := shared.jobs[0]; shared.isGeneral {
			c.Field = withoutName(c.Field, job)
			c.Old = valueWithoutName(c.Old, job)
			c.New = valueWithoutName(c.New, job)
		}
		section := s.of(shared.jobs)
		section.changes = append(section.changes, c)
	}
}

func valueWithoutName(value any, job string) any {
	switch v := value.(type) {
	case nil:
		return nil
	case string:
		return withoutName(v, job)
	}
	return withoutName(formatValue(value), job)
}

func (s *planSections) addNotes(o *output, plans []*api.Plan) {
	var texts []jobText
	for _, p := range plans {
		for _, warning := range p.Warnings {
			texts = append(texts, jobText{p.Job, o.paint(yellow, "warning:") + " " + warning})
		}
		if p.Blocked != "" {
			texts = append(texts, jobText{p.Job, o.paint(red, "would be rejected now:") + " " + p.Blocked})
		}
	}
	for _, shared := range shareTexts(texts) {
		s.of(shared.jobs).notes += "  " + shared.text + "\n"
	}
}

func (s *planSection) text(o *output) string {
	body := changesText(o, s.changes) + s.effect + s.notes
	if len(s.plans) > maxJobHeadings {
		return s.compactHeading(o, body != "") + body
	}
	var b strings.Builder
	for _, p := range s.plans {
		b.WriteString(o.paint(bold, p.Job))
		if s.hasEffect {
			b.WriteString("  " + planSummary(o, p))
		}
		b.WriteByte('\n')
	}
	if len(s.plans) > 1 && body != "" {
		fmt.Fprintf(&b, "  each of these %d jobs:\n", len(s.plans))
	}
	return b.String() + body
}

func (s *planSection) compactHeading(o *output, hasBody bool) string {
	heading := o.paint(bold, fmt.Sprintf("each of %d jobs", len(s.plans)))
	if s.hasEffect {
		heading += "  " + sharedSummary(o, *s.plans[0])
	}
	if s.plans[0].Action == api.PlanNone && !hasBody {
		return heading + "\n"
	}
	var names []string
	for _, p := range s.plans {
		names = append(names, p.Job)
	}
	return heading + "\n" + wrapNames(names)
}

func planCounts(plans []*api.Plan) string {
	actions := map[api.PlanAction]int{}
	blocked := 0
	for _, p := range plans {
		actions[p.Action]++
		if p.Blocked != "" {
			blocked++
		}
	}
	created, unchanged := actions[api.PlanCreate], actions[api.PlanNone]
	text := fmt.Sprintf("%d jobs: %d to create, %d to change, %d unchanged",
		len(plans), created, len(plans)-created-unchanged, unchanged)
	if blocked > 0 {
		text += fmt.Sprintf("; %d would be rejected now", blocked)
	}
	return text + ".\n"
}
