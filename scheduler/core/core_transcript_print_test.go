package core

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core/service"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func (w *world) printf(format string, args ...any) { fmt.Fprintf(w.out, "  "+format+"\n", args...) }

func (w *world) printEvent(e *record.Event) {
	subject := e.Task
	switch {
	case subject == "" && e.Run != "":
		subject = e.Job + " run " + e.Run
	case subject == "" && e.Deploy != 0:
		subject = fmt.Sprintf("%s deploy %d", e.Job, e.Deploy)
	case subject == "":
		subject = e.Job
	case e.Run == "":
		subject += fmt.Sprintf(" %s/%d", e.Job, e.Instance)
	default:
		subject += " of run " + e.Run
	}
	if subject == "" && !strings.HasPrefix(e.Type, "scheduler.") { // there is one
		subject = cmp.Or(e.Object, e.Agent)
	}
	line := e.Type + " " + subject
	if e.Host != "" {
		line += " on " + e.Host
	}
	for _, text := range []string{e.Message, e.Reason} {
		if text != "" {
			line += ": " + text
		}
	}
	if strings.HasPrefix(e.Type, "task.preempt") {
		line += " (" + strings.Join(e.About, ", ") + ")"
	}
	w.printf("%s", line)
}

func thousandths(n int64) string { return strconv.FormatFloat(float64(n)/1000, 'f', -1, 64) }

func (w *world) printCall(call Call) {
	switch call := call.(type) {
	case Subscribe:
		w.printf("SUBSCRIBE FrameworkID:%s Suppressed:%t", call.FrameworkID, call.Suppressed)
	case Accept:
		w.printf("ACCEPT %s of %s", strings.Join(call.Offers, " "), call.Agent)
		for _, l := range call.Launches {
			from := ""
			if l.Program != "" {
				from = " with " + l.Program
			}
			if l.Executor != nil && l.Executor.ID != l.Task {
				from = " in executor " + l.Executor.ID
			}
			if strings.Contains(string(l.Definition), `"coalesce_running":true`) {
				from += ", which may hold RUNNING"
			}
			w.printf("  LAUNCH %s %s cpus %s mem %s ports %v%s",
				l.Task, l.Name, thousandths(l.Needs.CPUs), thousandths(l.Needs.Memory), l.Ports, from)
		}
	case Decline:
		w.printf("DECLINE %s for %gs", strings.Join(call.Offers, " "), call.RefuseSeconds)
	case MessageExecutor:
		text, _, _ := strings.Cut(string(call.Data), `,"skip_health_signature"`)
		w.printf("MESSAGE %s %s}", call.Executor, text)
	case Acknowledge:
		w.printf("ACKNOWLEDGE %s %s", call.Task, call.UUID)
	case Reconcile:
		var ids []string
		for _, ta := range call.Tasks {
			ids = append(ids, ta.Task+" at "+ta.Agent)
		}
		w.printf("RECONCILE %s", strings.Join(ids, ", "))
	default:
		name := strings.ToUpper(strings.TrimPrefix(fmt.Sprintf("%T", call), "core."))
		w.printf("%s %s", name, strings.TrimSuffix(strings.Trim(fmt.Sprintf("%+v", call), "{}"), "Role:"))
	}
}

func (w *world) printReply(r Reply) {
	if r.Err != nil {
		w.printf("=> error: %s", r.Err)
		for _, f := range r.Err.Fields {
			w.printf("   %s: %s", f.Location, f.Message)
		}
		return
	}
	b, err := json.Marshal(r.Result)
	require.NoError(w.t, err)
	w.printf("=> %s", b)
}

func (w *world) printTasks() {
	var lines []string
	for _, m := range w.records {
		t, ok := m.(*record.Task)
		if !ok || t.State.Terminal() {
			continue
		}
		line := fmt.Sprintf("%s %s deploy %d", t.Id, t.Job, t.Deploy)
		if t.Run == "" {
			line += fmt.Sprintf(" instance %d", t.Instance)
		} else {
			line += " run " + t.Run
		}
		line += fmt.Sprintf(" attempt %d %s", t.Attempt, record.StateName(t.State))
		if t.Ready {
			line += " ready"
		}
		if t.Host != "" {
			line += " on " + t.Host
		}
		if t.GetStopReason() != "" {
			line += ", stopping: " + t.GetStopReason()
		}
		lines = append(lines, line)
	}
	w.printSorted(lines)
}

func (w *world) printRuns() {
	var lines []string
	for _, m := range w.records {
		if r, ok := m.(*record.Run); ok {
			line := fmt.Sprintf("%s %s %s, %d attempts, %d failures",
				r.Job, r.Id, record.StateName(r.State), r.Attempts, r.Failures)
			if r.Reason != "" {
				line += ": " + r.Reason
			}
			lines = append(lines, line)
		}
	}
	w.printSorted(lines)
}

func (w *world) printPending() {
	for _, job := range slices.Sorted(func(yield func(string) bool) {
		for key := range w.core.Observe().Pending {
			if !yield(key) {
				return
			}
		}
	}) {
		for _, r := range w.core.Observe().Pending[job] {
			w.printf("%s deploy %d: %d tasks: %s", job, r.Deploy, r.Tasks, r.Summary)
			if r.Nearest != "" {
				w.printf("  nearest %s", r.Nearest)
			}
		}
	}
}

func (w *world) printUnconfirmed() {
	stored := service.AbsentAgentsOf(w.core.cluster)
	var lines []string
	for _, each := range w.core.taskByID {
		if t := each.rec; service.RouteOf(nil, stored, t).IsUnconfirmed() {
			lines = append(lines, fmt.Sprintf("%s %s/%s on %s", t.Id, t.Job, cmp.Or(t.Run, fmt.Sprint(t.Instance)), t.Host))
		}
	}
	w.printSorted(lines)
	w.printf("absent agents: %d", len(stored))
}

func (w *world) printSorted(lines []string) {
	slices.Sort(lines)
	for _, l := range lines {
		w.printf("%s", l)
	}
}
