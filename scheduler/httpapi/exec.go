package httpapi

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/tasklog"
)

// execHandlers runs commands inside tasks. The leader first records the caller and the command in the audit log. Any
// scheduler can then run the command, so it survives a change of leader.
type execHandlers struct {
	*inviter
	permits *permits
	agents  *http.Client
}

func newExec(s *peers) execHandlers {
	return execHandlers{
		newInviter(s), &permits{scheduler: s.Scheduler, used: map[string]int64{}}, tasklog.NewClient(s.Agents),
	}
}

// execTask records a command in the audit log and returns a permit to run it.
func (s execHandlers) execTask(ctx context.Context, in *TaskPath, e *api.Exec) (*opResponse[api.ExecPermit], error) {
	t, err := in.lookup(s.Scheduler.View())
	if err != nil {
		return nil, err
	}
	if err := s.checkEnabled(); err != nil {
		return nil, err
	}
	if e.Process == api.MainProcess {
		e.Process = ""
	}
	r := s.checkCommand(t.Job, e.Command, e.Reason)
	if message := s.checkSidecar(t, e.Process); message != "" {
		r.addField("", api.ProblemField{Location: "process", Message: message})
	}
	if err := r.err(); err != nil {
		return nil, err
	}
	op := core.PermitExec{Task: t.Id, Command: e.Command, Process: e.Process, Reason: e.Reason}
	if _, _, err := s.execute(ctx, op); err != nil {
		return nil, err
	}
	p, err := s.permits.issue(callerOf(ctx),
		permit{Task: t.Id, Command: e.Command, Terminal: e.Terminal, Sidecar: e.Process})
	if err != nil {
		return nil, err
	}
	return reply(*p), nil
}

// checkCommand validates a request to run a command.
func (s execHandlers) checkCommand(job string, command []string, reason string) (r bodyValidator) {
	switch {
	case len(command) == 0 || command[0] == "":
		r.addField("", api.ProblemField{
			Location: "command", Message: "is missing: it is the command with its arguments",
		})
	case slices.ContainsFunc(command, func(arg string) bool { return strings.ContainsRune(arg, 0) }):
		r.addField("", api.ProblemField{Location: "command", Message: "contains a NUL character"})
	}
	if stage := api.JobKey(job).Stage(); slices.Contains(s.Production, stage) && reason == "" {
		r.addField("", api.ProblemField{
			Location: "reason", Message: "is missing: " + stage + " is a production stage, so the audit log needs one",
		})
	}
	return r
}

// checkSidecar returns why no command can run beside a task's sidecar, or "".
func (s execHandlers) checkSidecar(t *record.Task, name string) string {
	if name == "" {
		return ""
	}
	names := []string{api.MainProcess}
	if spec := s.specs.Get(s.Scheduler.View().Deploy(t.Job, t.Deploy)); spec != nil {
		for _, sidecar := range spec.Spec.Sidecars {
			names = append(names, sidecar.Name)
		}
	}
	if !slices.Contains(names, name) {
		return "is not a sidecar of the task, which has " + strings.Join(names, ", ")
	}
	return ""
}

// attachExec upgrades the connection to a WebSocket and runs the command of the permit that the client sends.
func (s execHandlers) attachExec(ctx context.Context, in *TaskPath) (*huma.StreamResponse, error) {
	v := s.Scheduler.View()
	t, err := in.lookup(v)
	if err != nil {
		return nil, err
	}
	spec := s.specs.Get(v.Deploy(t.Job, t.Deploy))
	if spec == nil {
		return nil, newProblem(http.StatusConflict,
			"a newer version of Perigee has started task %s: upgrade this scheduler", t.Id).withKind("conflict")
	}
	return s.attach(ctx, &execution{task: t, spec: &spec.Spec, run: (*execution).runInTask})
}

func (s execHandlers) attach(ctx context.Context, x *execution) (*huma.StreamResponse, error) {
	if err := s.checkEnabled(); err != nil {
		return nil, err
	}
	w := writerOf(ctx)
	if p := checkUpgrade(w.request); p != nil {
		return nil, p
	}
	return stream(func(ctx context.Context, w *responseWriter) {
		defer s.metrics.trackStream(w, "exec")()
		s.streams.work.Add(1) // the HTTP server does not wait for hijacked connections
		defer s.streams.work.Done()
		ctx, cancel := s.streamContext(ctx)
		defer cancel()
		x.handlerDeps, x.permits, x.agents, x.executors = s.handlerDeps, s.permits, s.agents, s.executors
		x.serve(ctx, w)
	}), nil
}
