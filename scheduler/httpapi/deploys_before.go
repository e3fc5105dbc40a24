package httpapi

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// beforeOf returns a deploy's run of update.before, or nil.
func beforeOf(d *record.Deploy) *api.BeforeRun {
	b := d.Before
	if b == nil {
		return nil
	}
	return &api.BeforeRun{
		Job: api.PartKey(d.Job, api.BeforeTask), Run: b.Run, Task: b.Task, State: enumName(runStates, int32(b.State)),
	}
}

// beforeTask returns the current task of a deploy's update.before, or nil.
func beforeTask(v *engine.View, d *record.Deploy) *record.Task {
	if d.GetBefore().GetState() != record.RunState_RUN_STATE_ACTIVE {
		return nil
	}
	return v.Task(v.Run(api.PartKey(d.Job, api.BeforeTask), d.Before.Run).GetTask())
}

func describeBefore(v *engine.View, d *record.Deploy) string {
	t := beforeTask(v, d)
	if t == nil {
		return "update.before has not started"
	}
	detail := t.Message
	if p := pendingOf(v, t); p != nil && t.State == record.TaskState_TASK_STATE_PENDING {
		detail = p.Summary
	}
	return "update.before is " + steps.DescribeTask(v.Job(t.Job), t, detail)
}
