package sim

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// addMaxResources lets runs request more than their job. Later deploys may lower the maximum, or drop it.
func addMaxResources(w *world, s *api.Spec) {
	s.Resources.Max = api.MaxResources{
		CPUs: max(s.Resources.CPUs, pick(w, 1, 3.5)), Memory: pick(w, api.GiB, 2*api.GiB), Disk: 200 * api.MiB,
	}
	if w.has(withGPUs) {
		s.Resources.Max.GPUs = 2
	}
}

// withSizes gives some runs resources of their own, mostly within the limits of the job's current spec.
func (u *users) withSizes(op core.StartRuns) core.StartRuns {
	w, j := u.w, u.w.journal.job(op.Job)
	if j == nil || !w.uses(withRunResources) {
		return op
	}
	limits := w.checks.spec(j).RunLimits()
	for i := range op.Runs {
		own := &api.RunResources{
			CPUs:   pick(w, nil, new(0.1), new(limits.CPUs), new(float64(1+w.rng.IntN(int(limits.CPUs*100)))/100)),
			Memory: pick(w, nil, new(50*api.MiB), new(api.Bytes(50e6)), new(min(limits.Memory, 2*api.GiB))),
			Disk:   pick(w, nil, nil, new(limits.Disk)),
			GPUs:   pick(w, nil, nil, new(w.rng.IntN(limits.GPUs+1))),
		}
		if w.chance(50) {
			own.CPUs = new(limits.CPUs + 1)
		}
		if !w.chance(3) {
			op.Runs[i].Resources = own.Or(nil)
		}
	}
	return op
}

// checkSizeRecorded checks that a run has the resources that its user has requested.
func (c *checks) checkSizeRecorded(job, id string, requested *api.RunResources) {
	r, ok := c.w.journal.decoded[record.RunKey(job, id)].(*record.Run)
	if ok && r.Resources.API().String() != requested.String() {
		c.fail("a run keeps its size: run %s of %s was started with %q, and has %q",
			id, job, requested, r.Resources.API())
	}
}

func (c *checks) checkSizeKept(before, after *record.Run) {
	if !proto.Equal(before.Resources, after.Resources) {
		c.fail("a run keeps its size: run %s of %s had %q, and has %q",
			after.Id, after.Job, before.Resources.API(), after.Resources.API())
	}
}

// checkLaunchedSize checks that Mesos has given a run's task exactly the run's resources, within the limits of its
// spec, and that its definition has the same.
func (c *checks) checkLaunchedSize(x *executorProcess) {
	r, ok := c.w.journal.decoded[record.RunKey(x.def.Job, x.def.Run)].(*record.Run)
	spec := x.def.Spec
	if !ok || spec.IsStateful() || isOneOff(x.def.Job) { // these run on reservations
		return
	}
	var got placement.Amounts
	for i := range x.task.Resources {
		if resource := &x.task.Resources[i]; resource.Scalar != nil {
			got = got.Plus(amountsOf(resource))
		}
	}
	own, main := cmp.Or(r.Resources.API(), new(api.RunResources)), &spec.Resources
	isEstimated := spec.AutoMemory != nil && own.Memory == nil
	if limit := max(main.Max.CPUs, main.CPUs); own.CPUs != nil && *own.CPUs > limit {
		c.fail("a run stays within resources.max: %s has %v CPUs of %v", x.def.Task, *own.CPUs, limit)
	}
	main.CPUs, main.Memory = *cmp.Or(own.CPUs, &main.CPUs), *cmp.Or(own.Memory, &main.Memory)
	main.Disk, main.GPUs = *cmp.Or(own.Disk, &main.Disk), *cmp.Or(own.GPUs, &main.GPUs)
	want, defined := placement.NeedsOf(&spec), cmp.Or(x.def.Resources, &x.def.Spec.Resources)
	want.Memory = (want.Memory + 999) / 1000 * 1000 // whole MiB
	if isEstimated {
		want.Memory, main.Memory = got.Memory, defined.Memory
	}
	if got != want || defined.With(nil) != main.With(nil) {
		c.fail("a launch has exactly the size of its run: %s of run %s needs %s, has %s, and its definition has %+v",
			x.def.Task, r.Id, want, got, *defined)
	}
	if r.Resources != nil {
		c.w.cover("run with its own size launched")
		if r.Attempts > 1 {
			c.w.cover("run with its own size retried")
		}
	}
}
