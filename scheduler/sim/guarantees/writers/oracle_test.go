package writers

import (
	"fmt"

	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	succeeded  = record.DeployState_DEPLOY_STATE_SUCCEEDED
	failed     = record.DeployState_DEPLOY_STATE_FAILED
	rolledBack = record.DeployState_DEPLOY_STATE_ROLLED_BACK
)

// file has the version of each job. A missing job has "".
type file map[string]string

// submission is the newest thing that somebody has asked of a job.
type submission struct {
	number  int    // counts the job's submissions
	group   string // "" for one of this job alone
	version string // "" for a removal
	// isUncertain means that it may well not run: it is bad, or has been cancelled.
	isUncertain bool
	cancelled   string // a version that a person has cancelled since
	instances   uint32 // that a person has asked for since
}

// submittedGroup is a group with what its user expects.
type submittedGroup struct {
	want, before file
	changes      map[string]bool // false for a job that was at rest on the wanted version
	// isContested means that a person has ended it, or that another submission has touched a job that it changes.
	isContested bool
}

// oracle remembers what the writers have asked for.
type oracle struct {
	newest     map[string]*submission
	groups     map[string]*submittedGroup
	violations []string
}

func (o *oracle) require(holds bool, format string, args ...any) {
	if !holds {
		o.violations = append(o.violations, fmt.Sprintf(format, args...))
	}
}

func (o *oracle) submit(job, group, version string) {
	o.contest(job)
	o.newest[job] = &submission{number: o.newest[job].number + 1, group: group, version: version,
		isUncertain: isBad(version)}
}

func (o *oracle) contest(job string) {
	if g := o.groups[o.newest[job].group]; g != nil && g.changes[job] {
		g.isContested = true
	}
}

func (w *world) checkEvent(e *record.Event) {
	job := nameOf(e.Job)
	switch newest := w.newest[job]; e.Type {
	case "deploy.started":
		if d := w.deploy(e.Job, e.Deploy); d.Group != "" {
			w.require(d.Group == newest.group, "a group deploys %s over a newer change", job)
			isRepeat := d.Kind != record.DeployKind_DEPLOY_KIND_ROLLBACK && versionOf(d) == newest.cancelled
			w.require(!isRepeat, "a group repeats a cancelled deploy of %s", job)
		}
	case "job.removing":
		g := w.groups[newest.group]
		w.require(newest.version == "" || g != nil && g.before[job] == "", "a group removes %s, which it has not created", job)
	case "deploy_group.succeeded":
		g := w.groups[e.Object]
		for job, version := range g.want {
			isLeftAlone := !g.changes[job] && w.newest[job].group != e.Object
			w.require(isLeftAlone || w.version(job) == version, "a group succeeds without its version of %s", job)
		}
	}
}

// checkEnd checks the world at rest.
func (w *world) checkEnd() {
	for id, g := range w.groups {
		want := succeeded
		if isBad(g.want["b"]) {
			want = rolledBack
		}
		state := w.group(id).State
		w.require(state.Terminal(), "a group never ends")
		mayNotReturn := state == failed && want == rolledBack && g.before["new"] == inFlight // to a spec that never worked
		w.require(g.isContested || state == want || mayNotReturn, "a group without a conflict ends as %v", state)
	}
	for job, s := range w.newest {
		if j := w.job(job); j != nil && s.instances != 0 {
			w.require(j.Instances == s.instances, "a scale of %s is undone", job)
		}
		switch {
		case s.group == "", w.group(s.group).State == succeeded:
			w.require(s.isUncertain || w.version(job) == s.version, "%s does not run what was submitted last", job)
		case w.group(s.group).State == rolledBack && w.groups[s.group].before[job] != inFlight:
			w.require(w.version(job) == w.groups[s.group].before[job], "a group is rolled back, but not %s", job)
		}
	}
}

// inFlight stands for the version of a job whose deploy may or may not succeed before a group reaches it.
const inFlight = "?"

// expectGroup returns what the user of a new group expects.
func (w *world) expectGroup(want file, replaces bool) *submittedGroup {
	g := &submittedGroup{want: want, before: file{}, changes: map[string]bool{}}
	for job, version := range want {
		j, id := w.job(job), w.newest[job].group
		g.before[job] = w.version(job)
		if j != nil && (w.deploy(j.Key, j.Deploy).State != succeeded || !w.deploy(j.Key, j.LastDeploy).State.Terminal()) {
			g.before[job] = inFlight
		}
		g.changes[job] = version != g.before[job]
		takesOver := replaces || len(want) == len(jobs)
		if takesOver && id != "" && !w.group(id).State.Terminal() {
			g.before[job] = w.groups[id].before[job]
			g.changes[job] = g.changes[job] || version != g.before[job]
		}
	}
	return g
}
