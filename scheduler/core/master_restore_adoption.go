package core

import (
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A stray may be the only task that serves its instance. It is adopted as a task that is marked for a restart, since
// its spec is unknown. The reconciler then replaces it like any other, and stops it first only for lack of capacity.

// adoptionTimeout is how long strays are spared while the master does not list its tasks, in ms.
const adoptionTimeout = 60_000

// AdoptedMessage is the message of an adopted task.
const AdoptedMessage = "started after the backup: it serves until its replacement is ready"

// sparesStrays reports whether strays may still be adopted, and so must not be killed yet.
func (m *master) sparesStrays() bool {
	l := m.mesos.taskListing
	awaitsList := l.isSupported && !l.hasArrived
	hasTimedOut := m.now >= m.grace.since+adoptionTimeout
	return m.inRestoreGrace() && awaitsList && !hasTimedOut
}

// adoptInstances adopts the oldest serving stray of each instance that has no other task in Mesos.
func (m *master) adoptInstances(list Tasks) {
	isAlive := map[string]bool{}
	var strays []ListedTask
	for _, t := range list.Tasks {
		isAlive[t.ID] = t.State == MesosStaging || t.State == MesosStarting || t.State == MesosRunning
		if t.State == MesosRunning && m.isLaunchUnknown(t.ID) && m.hasKeysOf(t.ID) {
			strays = append(strays, t)
		}
	}
	slices.SortFunc(strays, func(a, b ListedTask) int { return strings.Compare(a.ID, b.ID) })
	var adopted []*task
	for _, stray := range strays {
		cl, rec := m.adoptionOf(stray, list.Agents[stray.Agent])
		if rec == nil {
			continue
		}
		s := cl.job.slot(rec.Instance)
		hasOtherTask := s.find(func(t *task) bool { return isAlive[t.rec.Id] }) != nil
		if hasOtherTask {
			continue
		}
		m.endAbsent(s, isAlive, rec.Id)
		adopted = append(adopted, m.adopt(cl, rec))
	}
	wereSpared := len(m.grace.strays) > 0
	for _, t := range adopted {
		m.forgetStray(t.rec)
	}
	if wereSpared {
		m.queryAll() // the others get their KILL when they are reported again
	}
	m.query(adopted) // they may have changed since the list
	m.maybeEndGrace()
}

// isLaunchUnknown reports whether the backup lacks a task, or had it as pending, so that the restore has ended it.
func (m *master) isLaunchUnknown(id string) bool {
	t := m.taskByID[id]
	if t == nil {
		return true
	}
	hasEndedUnlaunched := !t.live() && t.rec.Agent == ""
	return hasEndedUnlaunched && t.run == nil
}

// hasKeysOf reports whether a task is of an incarnation whose secret a restore has kept. A copy of a cluster has none.
func (m *master) hasKeysOf(task string) bool {
	return len(restoreAfter(m.cluster, task).GetSecret()) > 0
}

// adoptionOf returns the class and the record for a running stray, or nil if it must not serve.
func (m *master) adoptionOf(stray ListedTask, host string) (*class, *record.Task) {
	slash := strings.LastIndexByte(stray.Name, '/')
	j := m.jobByKey[stray.Name[:max(slash, 0)]]
	instance, err := strconv.ParseUint(stray.Name[slash+1:], 10, 32)
	isWanted := j != nil && err == nil && j.wantsInstance(uint32(instance))
	isOnRegisteredAgent := host != ""
	if !isWanted || !isOnRegisteredAgent || stray.Volume != "" {
		return nil, nil
	}
	cl := j.servingClass()
	isHealthy := !cl.spec.HasChecks()
	if stray.Healthy != nil {
		isHealthy = *stray.Healthy
	}
	if !isHealthy || !cl.allowsAdoption() || !j.target().class.allowsAdoption() {
		return nil, nil
	}
	rec := &record.Task{
		Id: stray.ID, Job: j.rec.Key, Deploy: cl.deploy.rec.Number, Instance: uint32(instance),
		Agent: stray.Agent, Host: host, AgentUrl: stray.AgentURL,
		HasHealth: stray.Healthy != nil, Healthy: stray.Healthy != nil,
	}
	for _, name := range cl.spec.Ports {
		port, ok := stray.Ports[name]
		if !ok {
			return nil, nil
		}
		rec.Ports = append(rec.Ports, port)
	}
	return cl, rec
}

func (j *job) wantsInstance(instance uint32) bool {
	isActive := !j.rec.Paused && !j.rec.Removing
	return j.kind() == api.KindService && isActive && j.rec.HasInstance(instance)
}

// servingClass returns the class that an adopted task counts for. It must not count as the progress of a deploy.
func (j *job) servingClass() *class {
	stable := j.deploy(j.rec.Stable)
	if j.rollout != nil && stable != nil && !j.rec.IsWithheld(&record.Task{Deploy: stable.rec.Number}) {
		return stable.class
	}
	return j.target().class
}

// allowsAdoption reports whether a task's replacement may start beside it, and Mesos lists the ports of its agent.
func (cl *class) allowsAdoption() bool {
	for _, mapping := range cl.spec.PortMappings {
		if mapping.Host != 0 {
			return false
		}
	}
	stopsFirst := cl.isStateful() || cl.spec.Update.StopFirst || cl.job.isPerAgent()
	hasOwnAddress := cl.spec.NetworkName != ""
	return !stopsFirst && !hasOwnAddress
}

// endAbsent ends the tasks of an instance that do not run. The reconciler would take a ready one for the replacement.
func (m *master) endAbsent(s *slot, isAlive map[string]bool, successor string) {
	reason := "replaced by task " + successor + " after the backup"
	for _, t := range slices.Clone(s.live) {
		if !t.launched() {
			m.tasks.stop(t, reason)
		} else if !isAlive[t.rec.Id] {
			m.tasks.end(t, taskLost, reason, "")
		}
	}
}

// adopt completes the record of a stray, and adds it to its job.
func (m *master) adopt(cl *class, rec *record.Task) *task {
	rec.Attempt = cl.job.slot(rec.Instance).attempts + 1
	if ended := m.taskByID[rec.Id]; ended != nil { // the new record overwrites it
		ended.gone = true
		ended.job.slot(ended.rec.Instance).forget(ended)
	}
	rec.Priority = m.priority(cl.job, int32(cl.spec.Priority))
	startedAt := m.now - cl.spec.Ready.After.Millis() // so that it need not prove itself again
	rec.CreatedAt, rec.LaunchedAt, rec.RunningAt, rec.ReadyAt = startedAt, startedAt, startedAt, m.now
	rec.State, rec.Started, rec.ServesExec = taskRunning, true, true
	rec.ChecksReadiness, rec.Successes = cl.spec.Ready.HasCheck(), uint32(cl.spec.Ready.Successes)
	cl.setResources(rec, nil)
	t := &task{entry: entryOf(rec), job: cl.job, class: cl, updateRound: m.mesos.round}
	m.taskByID[rec.Id] = t
	create(&m.ledger, &t.entry, record.TaskKey(rec.Id))
	m.tasks.track(t)
	m.setTaskState(t, taskRunning, AdoptedMessage, "")
	m.markForRestart(t)
	m.tasks.maybeMarkReady(t)
	m.touch(t.job)
	return t
}

// forgetStray keeps an adopted task from delaying launches.
func (m *master) forgetStray(t *record.Task) {
	if _, wasReported := m.grace.strays[t.Id]; wasReported {
		delete(m.grace.strays, t.Id)
		m.grace.killed--
	}
	m.placer.RemoveStray(t.Agent, t.Id)
}
