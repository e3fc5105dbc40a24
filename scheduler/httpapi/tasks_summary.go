package httpapi

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func (s taskHandlers) summarizeTasks(
	ctx context.Context, v *engine.View, in *jobInput,
) (*opResponse[api.TaskSummary], error) {
	if _, err := in.lookup(v); err != nil {
		return nil, err
	}
	selection := taskSelection{caller: callerOf(ctx), now: time.Now().UnixMilli(),
		placed: map[taskRuntime]placedTasks{}}
	v.JobTasks(in.key(), "", func(t *record.Task) bool {
		selection.add(t)
		return true
	})
	out := api.TaskSummary{Tasks: []api.Task{}, Omitted: selection.omitted(),
		Containerizers: map[api.Containerizer]int{}}
	for _, t := range selection.tasks() {
		out.Tasks = append(out.Tasks, s.apiTask(ctx, v, t))
	}
	for _, placed := range selection.placed {
		if c := s.apiTask(ctx, v, placed.example).Containerizer; c != "" {
			out.Containerizers[c] += placed.count
		}
	}
	return reply(out), nil
}

// taskSelection chooses the tasks of an api.TaskSummary. It only counts the others, since a response for a task costs
// far more than a look at its record.
type taskSelection struct {
	caller      *caller
	now         int64
	live, ended []*record.Task
	seen        api.OmittedTasks // all live tasks of runs, also the chosen ones
	placed      map[taskRuntime]placedTasks
}

// taskRuntime is what decides the containerizer of a task on an agent.
type taskRuntime struct {
	deploy   uint32
	isDocker bool
}

type placedTasks struct {
	example *record.Task
	count   int
}

// add must get a job's tasks oldest first.
func (s *taskSelection) add(t *record.Task) {
	if t.State.Terminal() {
		s.ended = append(s.ended, t)
		return
	}
	if t.Agent != "" {
		key := taskRuntime{t.Deploy, t.Docker}
		s.placed[key] = placedTasks{t, s.placed[key].count + 1}
	}
	if t.Run != "" {
		seen := s.counterOf(t)
		*seen++
		if *seen > api.MaxSummarizedRuns {
			return
		}
	}
	s.live = append(s.live, t)
}

// counterOf returns the counter for the condition of a run's live task.
func (s *taskSelection) counterOf(t *record.Task) *int {
	isPending := t.State == record.TaskState_TASK_STATE_PENDING
	switch {
	case isPending && t.NotBefore > s.now:
		return &s.seen.Delayed
	case isPending && t.Attempt > 1:
		return &s.seen.Retrying
	case isPending:
		return &s.seen.Queued
	case t.State != record.TaskState_TASK_STATE_RUNNING:
		return &s.seen.Changing
	case t.Check != "" || slices.ContainsFunc(processesOf(s.caller, t), isTroubledProcess):
		return &s.seen.Troubled
	}
	return &s.seen.Running
}

func isTroubledProcess(p api.Process) bool {
	keepsFailing := p.Failures > 0 && !p.Recovered
	return keepsFailing || p.State == api.ProcessFailed || p.State == api.ProcessStarting
}

func (s *taskSelection) omitted() api.OmittedTasks {
	o := s.seen
	for _, n := range []*int{&o.Queued, &o.Retrying, &o.Delayed, &o.Changing, &o.Troubled, &o.Running} {
		*n = max(*n-api.MaxSummarizedRuns, 0)
	}
	return o
}

// taskOwner is the instance or run that a task is an attempt at.
type taskOwner struct {
	run      string
	instance uint32
}

func ownerOfTask(t *record.Task) taskOwner { return taskOwner{t.Run, t.Instance} }

// tasks returns the chosen live tasks and the ended ones that explain failures, oldest first.
func (s *taskSelection) tasks() []*record.Task {
	isLive, isExplained := map[taskOwner]bool{}, map[taskOwner]bool{}
	for _, t := range s.live {
		isLive[ownerOfTask(t)] = true
	}
	failures := 0
	for _, t := range slices.Backward(s.ended) {
		if t.State != record.TaskState_TASK_STATE_FAILED && t.State != record.TaskState_TASK_STATE_LOST {
			continue
		}
		failures++
		if failures <= api.MaxSummarizedRuns || isLive[ownerOfTask(t)] {
			isExplained[ownerOfTask(t)] = true
		}
	}
	chosen := slices.Clone(s.live)
	for _, t := range s.ended {
		if isExplained[ownerOfTask(t)] {
			chosen = append(chosen, t)
		}
	}
	slices.SortFunc(chosen, func(a, b *record.Task) int { return strings.Compare(a.Id, b.Id) })
	return chosen
}
