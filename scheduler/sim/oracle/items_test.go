package oracle

import (
	"fmt"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
)

// This file has the actions that end items: outcomes, cancels, and the removal of a workflow.

// runningItem is an item that has a task in Mesos.
type runningItem struct {
	run    *run
	task   *task
	item   *item
	number int // from 1; 0 if the task is not mapped
}

func (i runningItem) String() string { return fmt.Sprintf("%s %s[%d]", i.run, i.task.name, i.number) }

func (j *job) runningItems() (all []runningItem) {
	for _, r := range j.runs {
		for _, t := range r.tasks {
			for n, i := range t.items {
				if t.isMapped() {
					n++
				}
				if i.state == running {
					all = append(all, runningItem{r, t, i, n})
				}
			}
		}
	}
	return all
}

// writeEarly lets an item that has just started write values, which it reports if it is killed.
func (s *scenario) writeEarly(i runningItem) {
	if len(i.run.teardowns()) > 0 && s.chance(50) {
		i.item.valuesIfKilled = values{"v": fmt.Sprint("v", 1000+len(s.launches))}
		s.launches[i.item].valuesIfKilled = i.item.valuesIfKilled
	}
}

func (s *scenario) succeedItem(j *job) {
	if i := pick(s, j.runningItems()...); i.item != nil {
		s.exit(i, succeeded, s.randomValues(i.run, i.task))
	}
}

func (s *scenario) failItem(j *job) {
	if i := pick(s, j.runningItems()...); i.item != nil {
		var v values
		if len(i.run.teardowns()) > 0 && s.chance(60) {
			v = s.randomValues(i.run, i.task)
		}
		s.exit(i, failed, v)
	}
}

// exit ends an item. One that was stopped may have exited before that, and only its update is late.
func (s *scenario) exit(i runningItem, state string, v values) {
	l, at := s.launches[i.item], s.cluster.now+1
	if s.hasRareEvents && l.killedAt >= l.at+1000 && s.chance(40) {
		i.item.reportedLate = true
		at = l.at + 100
	}
	s.logf("%s has %s with %v%s", i, state, v, fields("late", i.item.reportedLate))
	s.endItem(i.run, i.task, i.item, state, v)
	switch {
	case state == succeeded:
		s.cluster.end(l, core.MesosFinished, v, at)
	case l.killedAt != 0 && !i.item.reportedLate:
		s.cluster.end(l, core.MesosKilled, v, at)
	default:
		s.cluster.end(l, core.MesosFailed, v, at)
	}
}

func (s *scenario) cancelItem(j *job) {
	i := pick(s, j.runningItems()...)
	if i.item == nil || j.isCron {
		return
	}
	l := s.launches[i.item]
	skipTeardowns := i.task.isTeardown() && s.chance(50)
	s.logf("cancel %s%s", i, fields("skip-teardowns", skipTeardowns))
	accepted := !i.task.isTeardown() || skipTeardowns || i.item.stopping
	i.item.stopping = i.item.stopping || accepted
	s.usedSkipTeardowns[i.run] = s.usedSkipTeardowns[i.run] || skipTeardowns
	s.sendCancel(accepted, l.Job, l.Run, skipTeardowns)
}

func (s *scenario) cancelRun(j *job) {
	r := pick(s, j.unfinished()...)
	if r == nil {
		return
	}
	skipTeardowns := s.hasTeardowns && s.chance(30)
	s.logf("cancel %s%s", r, fields("skip-teardowns", skipTeardowns))
	r.skipTeardowns = r.skipTeardowns || skipTeardowns
	s.usedSkipTeardowns[r] = s.usedSkipTeardowns[r] || skipTeardowns
	r.replaced = false
	r.cancel()
	s.sendCancel(true, jobPrefix+j.name, s.ids[r], skipTeardowns)
}

func (s *scenario) sendCancel(accepted bool, job, run string, skipTeardowns bool) {
	path := strings.TrimPrefix(job, jobPrefix) + "/runs/" + run
	if skipTeardowns {
		path += "?skip_teardowns=true"
	}
	s.send(accepted, "DELETE", path, nil, nil)
}

// removeJob removes a workflow, ends its items, and marks its failed teardowns until it is gone.
func (s *scenario) removeJob(j *job) {
	s.logf("remove %s", j.name)
	s.remove(j)
	s.send(true, "DELETE", j.name, nil, nil)
	for s.sync(); len(j.unfinished()) > 0; s.sync() {
		s.advanceTime(time.Second)
		pick(s, s.succeedItem, s.succeedItem, s.failItem)(j)
	}
	for _, r := range j.runs {
		for _, t := range r.teardowns() {
			if j.attention[failedTeardown{r.firstOfChain(), t.name}] == r {
				s.markTask(r, t.name, values{})
			}
		}
	}
	s.logf("get %s", j.name)
	s.send(false, "GET", j.name, nil, nil)
}
