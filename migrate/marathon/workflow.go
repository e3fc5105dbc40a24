package marathon

import (
	"slices"
	"strconv"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/cron"
	"github.com/perigee-sched/perigee/migrate"
)

// flow is a set of connected steps that run equally often. It becomes one job for each of its schedules.
type flow struct {
	steps     []*step
	schedules []api.Schedule
	job       *migrate.Job
}

func (im *importer) assembleSteps() {
	steps := sortSteps(im.steps)
	for _, s := range steps {
		s.Spec.Isolation = api.IsolationFresh
		s.flow = &flow{steps: []*step{s}}
		for _, parent := range s.parents {
			if parent.flow != s.flow && slices.Equal(parent.triggers, s.triggers) {
				parent.flow.absorb(s.flow)
			}
		}
	}
	for _, s := range steps {
		im.assemble(s.flow)
	}
}

func (f *flow) absorb(other *flow) {
	for _, s := range other.steps {
		s.flow, f.steps = f, append(f.steps, s)
	}
}

// upstream returns the other flows that have parents of its steps. These have fewer triggers, so there are no cycles.
func (f *flow) upstream() (flows []*flow) {
	for _, s := range f.steps {
		for _, parent := range s.parents {
			if parent.flow != f && !slices.Contains(flows, parent.flow) {
				flows = append(flows, parent.flow)
			}
		}
	}
	return flows
}

func (im *importer) assemble(f *flow) {
	if f.job != nil {
		return
	}
	first, upstream := f.steps[0], f.upstream()
	f.job, f.schedules = first.Job, first.schedules
	switch {
	case len(f.steps) > 1 || len(upstream) > 0:
		f.job = im.workflowOf(f)
		im.waitFor(f, upstream)
		f.reportOverlap()
	case len(f.schedules) > 0:
		f.job.Spec.Kind = api.KindCron
	default:
		f.job.Spec.Kind = api.KindBatch
		if first.isSerial {
			f.job.Spec.MaxRunning = 1
		}
	}
	im.jobs = append(im.jobs, f.job)
	im.applySchedules(f)
}

// reportOverlap asks for a decision if a slow task can hold up the next run of its parent. Each job ran by itself
// before, whereas a workflow's run lasts until its last task has ended.
func (f *flow) reportOverlap() {
	for _, c := range f.schedules {
		switch {
		case len(f.steps) == 1:
		case c.Overlap != api.OverlapAllow:
			f.job.AddNote(migrate.Decide, "overlap", "**a slow task makes the whole workflow skip runs**, also those "+
				"of %s, which kept its own schedule before: if a run can outlast the period, set `schedule.overlap: "+
				"allow`, and give each task that must not overlap itself a `pool` with one slot", f.steps[0].From)
		case slices.ContainsFunc(f.steps, func(s *step) bool { return s.isSerial }):
			f.job.AddNote(migrate.Decide, "overlap",
				"runs of the workflow may overlap, and so may all its tasks: give "+
					"each task that must not overlap itself a `pool` with one slot")
		}
	}
}

func (im *importer) workflowOf(f *flow) *migrate.Job {
	spec := &api.Spec{Job: im.Scope + "/" + shorten(jobName(f.steps[0].From)), Kind: api.KindWorkflow}
	job := &migrate.Job{From: namesOf(f.steps), Spec: spec}
	job.AddNote(migrate.Changed, "dependencies", "these jobs become the tasks of one workflow, whose schedule and "+
		"`schedule.overlap` apply to all of them together")
	names := nameSet{api.FromInterval: true, api.FromParameters: true, api.FromItem: true}
	for _, s := range f.steps {
		s.task = names.claim("job", s.From)
	}
	for _, s := range f.steps {
		migrate.Put(&spec.Tasks, s.task, s.asTask())
		for _, n := range s.Notes {
			job.AddNote(n.Urgency, s.From+": "+n.Subject, "%s", n.Detail)
		}
	}
	spec.Owners = f.steps[0].Spec.Owners
	return job
}

func (s *step) asTask() *api.WorkflowTask {
	task, soft := &api.WorkflowTask{Spec: *s.Spec}, 0
	task.Job = ""
	for _, parent := range s.parents {
		if parent.flow == s.flow && !slices.Contains(task.Needs, parent.task) {
			task.Needs = append(task.Needs, parent.task)
		}
		if parent.failsSoftly && parent.flow == s.flow {
			soft++
		}
	}
	if soft > 0 && soft == len(s.parents) {
		task.When = api.WhenEnded
		s.reportSkippedParents()
	} else if slices.ContainsFunc(s.parents, func(parent *step) bool { return parent.failsSoftly }) {
		s.AddNote(migrate.Missing, "parents", "it no longer runs after a failure of a parent with softError: "+
			"let that command exit with 0")
	}
	return task
}

// reportSkippedParents asks about a task that runs even if a parent is skipped. Chronos waited for the parent to run.
func (s *step) reportSkippedParents() {
	for _, parent := range s.parents {
		if slices.ContainsFunc(parent.parents, func(p *step) bool { return p.flow == s.flow && !p.failsSoftly }) {
			s.AddNote(migrate.Decide, "parents", "**it also runs if %[1]s is skipped** after an earlier failure: "+
				"unless that is safe, remove `when: ended`, and end the command of %[1]s with `|| true`", parent.From)
		}
	}
}

// waitFor lets a workflow wait for parents with different schedules. It ran once all of them had succeeded again,
// which is as often as the slowest.
func (im *importer) waitFor(f *flow, upstream []*flow) {
	if len(upstream) == 0 {
		return
	}
	isScheduled := !slices.Contains(f.steps[0].triggers, onRequest)
	after := make([]api.Hook, len(upstream))
	for i, other := range upstream {
		im.assemble(other)
		im.links = append(im.links, func() { after[i].Job = other.job.Spec.Job })
		if !isScheduled {
			after[i].Interval = api.IntervalLatest
		} else if f.schedules == nil || im.hundredthRun(other.schedules[0]).After(im.hundredthRun(f.schedules[0])) {
			f.schedules = other.schedules[:1]
		}
	}
	f.job.Spec.After = after
	if isScheduled {
		f.job.AddNote(migrate.Decide, "parents", "they have different schedules: it gets the slowest, and waits for "+
			"all their runs in each interval; check `schedule` and `after`")
	} else {
		f.job.AddNote(migrate.Missing, "parents", "some have no schedule, so it runs only on request")
	}
}

// hundredthRun measures how slow a schedule is.
func (im *importer) hundredthRun(c api.Schedule) time.Time {
	at := im.Now
	if schedule, err := cron.Parse(c.Cron, c.Zone); err == nil {
		for range 100 {
			at = schedule.Next(at)
		}
	}
	return at
}

// applySchedules gives the job its first schedule, and adds a copy for each further one.
func (im *importer) applySchedules(f *flow) {
	for i, c := range f.schedules {
		if c.Overlap == api.OverlapAllow {
			c.MaxRuns = 1000 // the most that Perigee allows; there was no limit
		}
		job := f.job
		if i > 0 {
			job = &migrate.Job{From: job.From, Spec: new(*job.Spec), Notes: slices.Clone(job.Notes)}
			_, _, name := api.JobKey(job.Spec.Job).Split()
			job.Spec.Job = im.Scope + "/" + jobName(name+"-"+strconv.Itoa(i+1))
			job.AddNote(migrate.Decide, "schedules", "a job has one schedule, so this is a copy for another one; "+
				"the runs of both may overlap")
			im.jobs = append(im.jobs, job)
		}
		job.Spec.Schedule = &c
	}
}
