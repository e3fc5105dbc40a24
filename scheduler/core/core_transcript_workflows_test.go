package core

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

func (w *world) doWorkflow(command string, args []string) {
	switch command {
	case "pool":
		if args[1] == "remove" {
			w.request(RemovePool{Name: args[0]})
			return
		}
		w.request(SetPool{Name: args[0], Slots: uint32(w.int(args[1]))})
	case "backfill":
		op := Backfill{Job: args[0], From: w.day(args[1]), To: w.day(args[2])}
		for _, arg := range args[3:] {
			switch name, value, _ := strings.Cut(arg, "="); name {
			case "abreast":
				op.MaxParallel = w.int(value)
			case "again":
				op.IncludeSucceeded = true
			case "plan":
				op.Plan = true
			}
		}
		w.request(op)
	case "mark":
		op := MarkTask{Job: args[0], Run: args[1], Task: args[2], Values: map[string]string{}}
		for _, arg := range args[3:] {
			name, value, _ := strings.Cut(arg, "=")
			op.Values[name] = value
		}
		w.request(op)
	case "end":
		w.end(args[0], args[1:])
	case "flow":
		w.printWorkflowRuns(w.core.jobByKey[args[0]])
	}
}

func (w *world) day(text string) int64 {
	t, err := time.Parse(time.DateOnly, text)
	require.NoError(w.t, err)
	return t.Unix()
}

// end runs the oldest live task of a job until it ends.
func (w *world) end(job string, how []string) {
	var live []*task
	for _, t := range w.core.taskByID {
		if t.job.rec.Key == job && t.live() {
			live = append(live, t)
		}
	}
	require.NotEmpty(w.t, live, "%s has no live task", job)
	slices.SortFunc(live, func(a, b *task) int { return cmp.Compare(a.rec.Id, b.rec.Id) })
	id := live[0].rec.Id
	if !live[0].launched() {
		w.step(Offers{[]placement.Offer{w.offer([]string{"a1", "cpus=8", "mem=8192"})}})
	}
	w.step(Accepted{Tasks: []string{id}})
	w.update([]string{id, "RUNNING"})
	w.update(append([]string{id}, how...))
	w.drain()
}

func (w *world) printWorkflowRuns(j *job) {
	for r := j.runs.first; r != nil; r = r.next {
		w.printf("%s %s", r.rec.Id, cmp.Or(r.rec.Reason, "is under way"))
		if r.workflow == nil {
			continue
		}
		for _, n := range r.workflow.graph.Nodes {
			s := r.workflow.task(n)
			line := fmt.Sprintf("  %s %s", s.name, s.state)
			if s.items.Len() > 1 {
				line += fmt.Sprintf(", %d of %d started", s.started, s.items.Len())
			}
			w.printf("%s", line)
		}
	}
}
