package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/hold"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/core/service"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// agentsAndHeldHosts returns the visible agents, and the held machines that have no agent.
func agentsAndHeldHosts(ctx context.Context, v *engine.View) (agents []placement.Status, note string, err error) {
	agents, note, err = knownAgents(ctx, v)
	if err != nil {
		return nil, "", err
	}
	byHost := func(a placement.Status, host string) int { return strings.Compare(a.Host, host) }
	isRegistered := func(a placement.Status) bool { return !a.Unregistered }
	mayBeUnreported := note != "" || !slices.ContainsFunc(agents, isRegistered)
	neighbors := placement.Neighbors{IsPartial: mayBeUnreported}
	var gone []placement.Status
	for host := range v.Holds {
		if _, ok := slices.BinarySearchFunc(agents, host, byHost); !ok {
			gone = append(gone, placement.Status{Host: host, Neighbors: neighbors})
		}
	}
	if gone != nil {
		agents = slices.Concat(agents, gone)
		slices.SortStableFunc(agents, func(a, b placement.Status) int { return cmp.Compare(a.Host, b.Host) })
	}
	return agents, note, nil
}

// agentFor returns the API's form of an agent. For a draining agent, it includes the remaining tasks that the caller
// may see.
func agentFor(ctx context.Context, v *engine.View, a *placement.Status, note string) api.Agent {
	out := agentOf(v, a, note)
	callerOf(ctx).addSetAside(&out, v, a)
	s := v.Hold(a.Host)
	if s.Phase == hold.Draining {
		out.Hold.Leaving = leavingTasks(v, a.ID, callerOf(ctx).sees)
	}
	if s.Awaits != "" {
		out.Hold.Blocked = drainObstacle(callerOf(ctx), v, a.Host, s)
	}
	return out
}

// drainObstacle describes the job that a drain waits for.
func drainObstacle(c *caller, v *engine.View, host string, s hold.State) string {
	job := record.HiddenJob
	if c.sees(s.Awaits) {
		job = s.Awaits
	}
	switch {
	case s.Phase == hold.Waiting:
		return "waits until the instances of " + job + " on other machines have recovered"
	case s.Kind() == hold.Decommission:
		return "has a volume of " + job
	case !canEverSpare(v, s.Awaits, host):
		return job + " can never spare its instances here: they run until the drain's deadline, or `perigee kill`"
	}
	return "waits until " + job + " can spare its instances here"
}

// canEverSpare reports whether a drain stops a job's instances with volumes on a machine once all others are ready.
func canEverSpare(v *engine.View, job, host string) bool {
	r := v.Job(job)
	spec, err := api.ParseSpec(v.Deploy(job, r.GetDeploy()).GetSpec())
	if err != nil || spec.Kind != api.KindService {
		return true
	}
	local := map[uint32]bool{}
	v.JobVolumes(job, func(volume *record.Volume) bool {
		if volume.Host == host && volume.IsAttached() && volume.Orphaned == "" {
			local[volume.Instance] = true
		}
		return true
	})
	return len(local) <= core.DrainLimit(new(spec.WithDefaults()), int(r.Instances))
}

// leavingTasks returns the live tasks on a draining agent, each with the reason why it is still there.
func leavingTasks(v *engine.View, agent string, sees func(job string) bool) (all []api.LeavingTask) {
	v.AgentTasks(agent, "", func(t *record.Task) bool {
		if t.State.Terminal() || t.IsPresumedLost() || !sees(t.Job) {
			return true
		}
		l := api.LeavingTask{Task: t.Id, Job: t.Job, Run: t.Run, Waits: drainWaitReason(v, t)}
		if t.Run == "" {
			l.Instance = new(int)
			*l.Instance = int(t.Instance)
		}
		all = append(all, l)
		return true
	})
	return all
}

// drainWaitReason returns why a task has not yet left its draining agent.
func drainWaitReason(v *engine.View, t *record.Task) string {
	lost := t.State == record.TaskState_TASK_STATE_UNREACHABLE
	switch {
	case lost:
		return "its agent has not responded since " + millis(t.StateAt).UTC().Format("15:04:05 MST")
	case t.StopAt != 0:
		return "is stopping"
	case t.Run != "":
		return "runs until it ends"
	case t.Pin != "" && !t.Replace:
		return "stops after the machine's other tasks, since its job is per-agent"
	}
	if volume := volumeUsedBy(v, t); volume != nil {
		when := "stops after the machine's other tasks, once its job can spare it"
		if v.Hold(t.Host).Kind() == hold.Decommission {
			when = "runs until the deadline"
		}
		return fmt.Sprintf("cannot move, since its volume is here, and %s: `perigee kill %s` stops it now, and "+
			"`perigee volume abandon %s` moves it without its data", when, t.Name(), volume.Id)
	}
	next := service.Describe(v, v.Job(t.Job)).Successor(t)
	switch {
	case t.GetReplaceWait() != "" && next == nil:
		return "keeps running: " + t.GetReplaceWait()
	case next == nil:
		return "is about to be replaced"
	case next.State == record.TaskState_TASK_STATE_PENDING:
		if p := pendingOf(v, next); p != nil && !p.Fits {
			return "its replacement " + p.Summary
		}
		if next.QuickFailures > 0 {
			return "its replacement has failed, and is retried: `perigee explain " + t.Job + "` says why"
		}
		return "its replacement waits for an agent"
	case !next.Ready && next.CheckFailure() != "":
		return "its replacement runs on " + next.Host + ", but " + next.CheckFailure()
	case !next.Ready:
		return "its replacement starts on " + next.Host
	}
	return "its replacement serves"
}
