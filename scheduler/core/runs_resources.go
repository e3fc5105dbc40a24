package core

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A run may request resources of its own. Each attempt's record has the resulting size, which is all that placement,
// quotas and readers use.

// checkResources checks the resources that runs are started with, and warns if no agent is large enough for them.
func (rn *runs) checkResources(j *job, op StartRuns) (warnings []string, err *Error) {
	var problems []api.ProblemField
	var sized sizedRuns
	for i, n := range op.Runs {
		if n.Resources == nil {
			continue
		}
		d, _ := j.deployFor(n, i) // bindRuns has checked it
		spec := d.class.spec
		for _, p := range spec.CheckRunResources(n.Resources) {
			p.Location = fmt.Sprintf("runs[%d].%s", i, p.Location)
			problems = append(problems, p)
		}
		if len(problems) >= maxParameterProblems {
			break
		}
		requests := placement.AmountsOf(spec.NeedsWith(spec.Resources.With(n.Resources)))
		if b := d.class.placing.Budget; len(problems) == 0 && !b.Admits(requests) { // it would wait forever
			problems = append(problems, api.ProblemField{Location: fmt.Sprintf("runs[%d].resources", i),
				Message: fmt.Sprintf("the run needs %s, but the quota of %s is %s", requests, b.Of,
					placement.LimitText(b.Limit))})
		}
		sized.add(d.class, i, requests)
		rn.charge(1)
	}
	if len(problems) > 0 {
		return nil, &Error{Kind: Invalid, Detail: "the resources for " + op.Job + " are not valid", Fields: problems}
	}
	for _, s := range sized {
		if k, shortage := rn.placer.FirstOversized(s.class.placing, s.requests); k >= 0 {
			which := op.Runs[s.indexes[k]].Resources
			warnings = append(warnings, fmt.Sprintf("a run with %s waits for a larger agent: %s", which, shortage))
		}
	}
	return warnings, nil
}

// sizedRuns has the runs of a request that have resources of their own, by deploy.
type sizedRuns []*sizedRunsOf

type sizedRunsOf struct {
	class    *class
	indexes  []int // in the request
	requests []placement.Amounts
}

func (all *sizedRuns) add(cl *class, index int, requests placement.Amounts) {
	for _, s := range *all {
		if s.class == cl {
			s.indexes, s.requests = append(s.indexes, index), append(s.requests, requests)
			return
		}
	}
	*all = append(*all, &sizedRunsOf{cl, []int{index}, []placement.Amounts{requests}})
}

// ownResources returns the resources that a run was started with, nil if it has none. r may be nil.
func (r *run) ownResources() *record.RunResources {
	if r == nil {
		return nil
	}
	return r.rec.Resources
}

// setResources sets the size of a pending task. r is nil for a service.
func (cl *class) setResources(rec *record.Task, r *run) {
	main := cl.spec.Resources
	rec.Sized = false
	if own := r.ownResources(); own != nil {
		main = main.With(own.API())
		rec.Sized = main != cl.spec.Resources.With(nil)
	}
	needs := cl.spec.NeedsWith(main)
	rec.Cpus, rec.Memory = uint32(needs.CPUs*1000+0.5), toMiB(needs.Memory)
	rec.Disk, rec.Gpus = toMiB(needs.Disk), uint32(needs.GPUs)
	if auto := cl.autoMemoryOf(r); auto != nil {
		rec.Memory = r.estimateMemory(auto, needs.Memory)
	}
}

// limitEstimate lowers the estimated memory of a pending task to an amount that can be placed, unless earlier runs show
// that it would run out of that. Their agent may be switched off for a while. r is nil for a service.
func (s *state) limitEstimate(cl *class, rec *record.Task, r *run) {
	auto := cl.autoMemoryOf(r)
	if auto == nil {
		return
	}
	placeable := toMiB(s.placeableMemory(cl, rec, api.Bytes(rec.Memory)*api.MiB))
	if placeable < rec.Memory && placeable >= r.leastMemory(auto) {
		rec.Memory = placeable
	}
}

// placeableMemory returns wanted, unless no agent or the team's quota could ever hold a task with that much memory. It
// then returns the largest rounded amount that they can, but no less than the spec's.
func (s *state) placeableMemory(cl *class, rec *record.Task, wanted api.Bytes) api.Bytes {
	smallest := cl.spec.Needs().Memory
	if wanted <= smallest {
		return wanted
	}
	requestsWith := func(memory api.Bytes) placement.Amounts {
		requests := placement.RequestsOf(cl.spec, rec)
		requests.Memory = int64(toMiB(memory)) * 1000
		return requests
	}
	maxMemory := s.placer.MaxMemory(cl.placing, requestsWith(wanted))
	fits := func(memory api.Bytes) bool {
		requests := requestsWith(memory)
		return requests.Memory <= maxMemory && cl.placing.Budget.Admits(requests)
	}
	if fits(wanted) {
		return wanted
	}
	largest := wanted // if even the smallest does not fit, the estimate is not the obstacle
	for size := smallest; size < wanted && fits(size); size = api.RoundMemory(size + api.MiB) {
		largest = size
	}
	return largest
}

// acquireSize gives a live task the placement class for its size.
func (t *task) acquireSize() {
	t.sized = nil
	if placement.HasOwnSize(t.class.spec, t.rec) {
		t.sized = t.class.placing.AcquireSize(placement.RequestsOf(t.class.spec, t.rec))
	}
}

// mainResources returns the resources of a task's main process, nil if they are those of its spec.
func (t *task) mainResources() *api.Resources {
	spec := t.class.spec
	if !placement.HasOwnSize(spec, t.rec) {
		return nil
	}
	main := spec.Resources.With(t.run.ownResources().API())
	if t.class.autoMemoryOf(t.run) != nil {
		main.Memory = max(memoryLimit(t)-spec.SidecarResources().Memory, api.MiB)
	}
	return &main
}
