package core

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
)

const (
	unitsPerFit = 2 // checking a run against a spec, apart from the bytes of its parameters
	// stayBudget limits a request's work on warnings about waiting runs, in units: enough for about 10,000 runs.
	stayBudget = 20_000
)

// stayCheck finds the waiting runs that the deploys of one request leave on their earlier specs.
type stayCheck struct {
	*deploys
	limit int // the step's cost at which it stops, in units
}

func (ds *deploys) newStayCheck() stayCheck { return stayCheck{ds, ds.costs.spent.Units + stayBudget} }

// plannedWarnings is like warnings, for an admitted job that has no deploy yet.
func (c stayCheck) plannedWarnings(admitted *admit.Job) []string {
	if j := c.jobByKey[admitted.Key()]; j == nil || j.runs.n+j.accepted.n == 0 {
		return nil
	}
	units, err := c.prepare(admitted, false)
	if err != nil || units[0].class == nil {
		return nil
	}
	return c.warnings(units[0].job, units[0].class)
}

// warnings describes the waiting runs of a job that do not fit a spec, and counts those that it has not checked.
func (c stayCheck) warnings(j *job, to *class) (warnings []string) {
	if !slices.ContainsFunc(j.deploys, func(d *deploy) bool {
		hasRuns := j.accepted.n > 0 || j.runs.byDeploy[d.rec.Number] > 0
		return hasRuns && !acceptSameRuns(d.class.spec, to.spec)
	}) {
		return nil
	}
	staying, example, unchecked := 0, "", j.runs.n+j.accepted.n
	for r := j.runs.first; r != nil && c.costs.spent.Units < c.limit; r = r.next {
		unchecked--
		c.charge(unitsPerFit)
		if r.rec.Deploy == to.deploy.rec.Number || !r.awaitsLaunch() || !r.followsDeploys() {
			continue
		}
		if _, m := c.runs.fit(r, j.deploy(r.rec.Deploy).class, to); m != nil {
			if staying++; staying == 1 {
				example = clip(fmt.Sprintf("%s keeps deploy %d, since %s", r.rec.Id, r.rec.Deploy,
					m.describe("the new one")), maxRunReason)
			}
		}
	}
	if staying > 0 {
		warnings = append(warnings, fmt.Sprintf("%s of %s will not get the new spec: %s",
			english.Count(staying, "waiting run"), j.rec.Key, example))
	}
	if unchecked > 0 {
		warnings = append(warnings, fmt.Sprintf("%s of %s could not be checked: a waiting run keeps its deploy if its "+
			"parameters or resources do not fit the new one", english.Count(unchecked, "run"), j.rec.Key))
	}
	return warnings
}

// acceptSameRuns reports whether two specs allow runs the same parameters, interval, resources and tasks.
func acceptSameRuns(a, b *api.Spec) bool {
	return a.RunLimits() == b.RunLimits() && a.IsStateful() == b.IsStateful() &&
		reflect.DeepEqual(a.Parameters, b.Parameters) && (a.Schedule == nil) == (b.Schedule == nil) &&
		reflect.DeepEqual(a.Tasks, b.Tasks)
}
