package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
)

// addFile adds the jobs of a file, in order. stack lists the files whose includes led here, and t records where each
// was referenced.
func (s *session) addFile(src *source, stack []*source, t trail) {
	if src.err != nil {
		s.partial = true
		s.add(src.err.Problems...)
		return
	}
	if len(src.docs) == 0 {
		p := src.problem(strict.Problem{Message: "is empty: it must describe a job"})
		p.Context = t.chain(src.name)
		s.add(p)
	}
	stack = append(stack[:len(stack):len(stack)], src)
	for _, doc := range src.docs {
		if s.limitReached(doc.At) {
			s.partial = true
			return
		}
		if include := doc.Field("include"); include != nil {
			for _, n := range asList(include) {
				next := s.openReference(src, n, "include", stack, t)
				if next == nil {
					s.partial = true
					continue
				}
				s.addFile(next, stack, t)
			}
			continue
		}
		if declaresPool(doc) {
			s.addPool(src, doc)
			continue
		}
		s.addDocument(src, doc, t)
	}
}

// unit is one job before a stage is chosen.
type unit struct {
	*session
	src   *source
	layer *strict.Node
	at    strict.Position // where it starts
	trail trail
}

// addDocument adds the jobs of one document.
func (s *session) addDocument(src *source, doc *strict.Node, t trail) {
	if doc.Kind != strict.Map {
		_, problems := api.SpecFromTree(doc)
		s.partial = true
		for _, p := range problems {
			s.add(s.problem(p))
		}
		return
	}
	defer s.budget.scope()()
	s.setCurrentFile(src.name)
	u := unit{session: s, src: src, at: doc.At, trail: maps.Clone(t)}
	if u.trail == nil {
		u.trail = trail{}
	}
	shared := u.applyTemplates(src, doc, []*source{src})
	if shared == nil {
		s.partial = true
		return
	}
	jobs := doc.Field("jobs")
	if jobs == nil {
		u.layer = shared
		u.addStages()
		return
	}
	for _, item := range jobs.Items {
		release := s.budget.scope()
		u.layer, u.at = s.overlay(shared, item, levelLayer), item.At
		u.addStages()
		release()
		if s.limitReached(u.at) {
			return
		}
	}
}

// limitReached reports whether a limit has been reached. It also records the problem.
func (s *session) limitReached(at strict.Position) bool {
	switch {
	case !s.budget.charge(0): // reported by finish
	case s.omitted > 10*strict.MaxProblems: // enough problems reported
	case s.visits > maxVisits:
		s.fail(at, "", "is too much: all jobs together have more than %d values", maxVisits)
	case s.jobCount > maxJobs:
		s.fail(at, "", "is one job too many: at most %d can be read together", maxJobs)
	default:
		return false
	}
	return true
}

// applyTemplates returns doc merged over the templates that it extends, or nil if one of them is invalid.
func (u *unit) applyTemplates(src *source, doc *strict.Node, stack []*source) *strict.Node {
	base, ok := &strict.Node{Kind: strict.Map, At: doc.At}, true
	if extends := doc.Field("extends"); extends != nil {
		for _, n := range asList(extends) {
			if u.limitReached(n.At) {
				return nil
			}
			if next := u.loadTemplate(src, n, stack); next == nil {
				ok = false
			} else {
				base = u.overlay(base, next, levelLayer)
			}
		}
	}
	if !ok {
		return nil
	}
	return u.overlay(base, without(doc, topOnly...), levelLayer)
}

// loadTemplate returns the template in the file that n names, merged over its own templates.
func (u *unit) loadTemplate(src *source, n *strict.Node, stack []*source) *strict.Node {
	next := u.openReference(src, n, "extends", stack, u.trail)
	if next == nil {
		return nil
	}
	reject := func(format string, args ...any) *strict.Node {
		p := u.problem(strict.Problem{
			Path: "extends", Message: next.name + " " + fmt.Sprintf(format, args...), At: n.At,
		})
		p.Context = u.trail.chain(src.name)
		u.add(p)
		return nil
	}
	if len(next.docs) != 1 {
		return reject("has %d documents: a template must be a single one", len(next.docs))
	}
	doc := next.docs[0]
	if doc.Kind != strict.Map {
		return reject("is not a template: it wants a map, not %s", doc.Describe())
	}
	if declaresPool(doc) {
		return reject("is not a template: it declares a pool")
	}
	for _, name := range []string{"include", "jobs"} {
		if doc.Field(name) != nil {
			return reject("is not a template: it has %s", name)
		}
	}
	return u.applyTemplates(next, doc, append(stack[:len(stack):len(stack)], next))
}

// addStages adds the unit's job for each chosen stage.
func (u *unit) addStages() {
	all := field(u.layer, "stages")
	if all == nil {
		u.addJob("")
		return
	}
	var names []string
	for _, f := range all.Fields {
		if !f.Removed {
			names = append(names, f.Name)
		}
	}
	for _, name := range names {
		if !slices.Contains(u.stageNames, name) {
			u.stageNames = append(u.stageNames, name)
		}
	}
	switch chosen := u.opts.Stage; {
	case slices.Contains(names, chosen):
		u.addJob(chosen)
	case u.opts.AllStages && chosen == "":
		for _, name := range names {
			u.addJob(name)
		}
	case chosen == "":
		u.reject("has stages: choose one with --stage " + strings.Join(names, " or --stage "))
	case slices.ContainsFunc(all.Fields, func(f strict.Field) bool { return f.Name == chosen }):
		// The job explicitly opts out of this stage.
	default:
		u.reject(fmt.Sprintf("there is no stage %q%s", strict.Shorten(chosen), formatChoices(chosen, names)))
	}
}

// reject reports why the file as a whole defines no job.
func (u *unit) reject(message string) {
	u.partial = true
	u.add(Problem{Where: u.src.name, File: u.src.name, Message: message, Context: u.trail.chain(u.src.name)})
}

// formatChoices returns the end of an error message that lists the valid names, closest to given first.
func formatChoices(given string, names []string) string {
	near := strict.Nearest(given, names)
	if near == "" {
		return "; known: " + strings.Join(names, ", ")
	}
	text := fmt.Sprintf(": did you mean %q?", near)
	if len(names) > 1 {
		others := slices.DeleteFunc(slices.Clone(names), func(n string) bool { return n == near })
		text += " Known: " + strings.Join(append([]string{near}, others...), ", ")
	}
	return text
}

// addJob adds the unit's job for a stage, "" if it has no stages.
func (u *unit) addJob(stage string) {
	defer u.budget.scope()()
	u.setCurrentFile(u.src.name)
	if !u.budget.charge(0) {
		return // the tree is incomplete
	}
	u.jobCount++
	tree := u.layer
	if stage != "" {
		tree = u.overlay(without(tree, "stages"), field(field(u.layer, "stages"), stage), levelLayer)
	}
	if u.budget.exceeded {
		return
	}
	b := &builder{unit: u, stage: stage, notes: map[strict.Position][]string{}, reported: map[strict.Position]bool{}}
	if stage != "" {
		b.warnOfOverrides(u.layer, field(field(u.layer, "stages"), stage), nil)
	}
	job := b.build(tree)
	u.visits += b.visited
	u.budget.retain(len(b.key)) // problems retain the key
	if job != nil {
		u.jobs = append(u.jobs, *job)
	}
}
