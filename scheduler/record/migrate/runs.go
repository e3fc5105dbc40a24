package migrate

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/interval"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// sizeTasks records the resources of the tasks whose release left them to the spec.
func (s *snapshot) sizeTasks(j *job) {
	toMiB := func(b api.Bytes) uint32 { return uint32((b + api.MiB - 1) / api.MiB) }
	for i, t := range j.tasks {
		d := j.deploy(t.Deploy)
		if d == nil || t.Sized || t.Memory != 0 && t.Disk+t.Gpus != 0 {
			continue
		}
		needs := d.spec.Needs()
		if t.Memory != 0 && needs.Disk == 0 && needs.GPUs == 0 {
			continue
		}
		t = t.Copy()
		if t.Memory == 0 {
			t.Cpus, t.Memory = uint32(needs.CPUs*1000+0.5), toMiB(needs.Memory)
		}
		t.Disk, t.Gpus = toMiB(needs.Disk), uint32(needs.GPUs)
		j.tasks[i] = t
		s.store(Write{record.TaskKey(t.Id), t})
	}
}

// completeRuns records what earlier releases derived from the spec of an unfinished run. Finished ones are read like
// those of the history: see WorkflowRun.
func (s *snapshot) completeRuns(j *job) {
	timeline := j.cronTimeline()
	for _, old := range j.runs {
		d := j.deploy(old.Deploy)
		if d == nil || old.State.Terminal() {
			continue
		}
		r := proto.CloneOf(old)
		if len(r.Given) == 0 && r.Shared == "" {
			r.Given = differFromDefaults(r.Parameters, d.spec)
		}
		if timeline != nil && r.Instant == 0 && r.CountsFor == 0 { // a manual run stands for the last due time
			r.CountsFor = timeline.Before(r.CreatedAt/1000 + 1)
		}
		if d.spec.Kind == api.KindWorkflow {
			s.completeWorkflowRun(r, d)
		}
		if !proto.Equal(r, old) {
			s.store(Write{record.KeyOf(r), r})
		}
	}
}

// cronTimeline returns the schedules of a cron job. It is nil for other jobs, and if this machine lacks a time zone,
// for which core quarantines the job.
func (j *job) cronTimeline() *interval.Timeline {
	spec := j.target().spec
	if spec.Kind != api.KindCron || len(j.runs) == 0 {
		return nil
	}
	timeline, _ := interval.NewTimeline(j.rec.PastSchedules, spec.Schedule)
	return timeline
}

// differFromDefaults returns the names of the parameters whose values are not the spec's defaults, sorted.
func differFromDefaults(values map[string]string, spec *api.Spec) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(values)), func(name string) bool {
		p := spec.Parameters[name]
		if p.Default == nil {
			return false
		}
		canonical, err := api.Parameter{Type: p.Type}.Check(name, *p.Default)
		return err == nil && canonical == values[name]
	})
}
