// Package overview decides what an overview of the cluster says, so that `perigee status` and the start page say the
// same. It leaves the layout to them.
package overview

import (
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// Problems is what needs attention in a cluster, each problem once.
type Problems struct {
	Impacts []api.Impact // in the scheduler's order
	Counts  []api.ImpactCount
	Omitted int // impacts that are counted, but that the scheduler has left out
}

// ProblemsOf returns the problems of a summary, which it does not change. A failed deploy group is a consequence of the
// job that has failed it, if that is listed with the same cause.
func ProblemsOf(s *api.Summary) Problems {
	p := Problems{Impacts: slices.Clone(s.Impacts), Counts: slices.Clone(s.ImpactCounts), Omitted: -len(s.Impacts)}
	for _, c := range s.ImpactCounts {
		p.Omitted += c.Total
	}
	for _, group := range s.Impacts {
		i := slices.IndexFunc(p.Impacts, func(job api.Impact) bool { return hasFailedGroup(job.Cause, group.Cause) })
		if i < 0 {
			continue
		}
		d := &p.Impacts[i].Cause.Diagnosis
		ofGroup := strings.Replace(group.Cause.Diagnosis.Consequence, "The group",
			"Its group `"+group.Cause.DeployGroup+"`", 1)
		d.Consequence = strings.TrimSpace(d.Consequence + " " + ofGroup)
		p.remove(group)
	}
	return p
}

// hasFailedGroup reports whether the problem of a job is the root cause of that of a deploy group, whose cause names
// the job and then repeats the job's.
func hasFailedGroup(job, group api.Attention) bool {
	isFailedGroup := group.Job == "" && group.DeployGroup != "" && group.Reason == api.AttentionDeployFailed
	if !isFailedGroup || job.Job == "" || !strings.Contains(group.Headline(), "`"+job.Job+"`") {
		return false
	}
	return strings.HasSuffix(strings.ToLower(group.Headline()), strings.ToLower(job.Headline()))
}

func (p *Problems) remove(impact api.Impact) {
	p.Impacts = slices.DeleteFunc(p.Impacts, func(i api.Impact) bool { return i.Cause == impact.Cause })
	for i := range p.Counts {
		if p.Counts[i].Level == impact.Level {
			p.Counts[i].Total--
		}
	}
	p.Counts = slices.DeleteFunc(p.Counts, func(c api.ImpactCount) bool { return c.Total == 0 })
}

// Wait is why a deploy does not continue until somebody acts.
type Wait struct {
	State   string // replaces "in progress"
	Command string // continues the deploy
}

// WaitOf returns what a deploy waits for, or false if it continues by itself or has ended. d may be nil.
func WaitOf(d *api.Deploy) (Wait, bool) {
	if d == nil || d.Rollout == nil || d.State.Over() {
		return Wait{}, false
	}
	r := d.Rollout
	switch {
	case r.Paused && r.Failed != "":
		return Wait{"paused after a failure", "perigee resume " + d.Job + " --deploy"}, true
	case r.Paused:
		return Wait{"paused", "perigee resume " + d.Job + " --deploy"}, true
	case r.Held == api.HeldByJob, r.Held == api.HeldAtFirst:
		return Wait{"paused with its job", "perigee resume " + d.Job}, true
	case r.Held == api.HeldByPulse:
		return Wait{"waiting for a pulse", "perigee pulse " + d.Job}, true
	case r.Phase == api.PhasePromotion:
		return Wait{"waiting for promotion", "perigee promote " + d.Job}, true
	}
	return Wait{}, false
}
