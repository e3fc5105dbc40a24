package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/tasklog"
)

type readJobLogInput struct {
	JobPath
	ReadParams
	Instance []int    `query:"instance" maxItems:"1000" doc:"Only these instances, separated by commas"`
	Run      []string `query:"run" maxItems:"1000" doc:"Only these runs, separated by commas"`
	Stream   string   `query:"stream" enum:"stdout,stderr" doc:"Output stream of the tasks; both by default"`
	Process  string   `query:"process" maxLength:"32" pattern:"^[a-z0-9-]*$" doc:"Name of the sidecar or hook whose output to read; by default main, the main process"`
	Grep     string   `query:"grep" maxLength:"1024" doc:"Only lines with this text, in upper or lower case"`
	Lines    int      `query:"lines" default:"-1" minimum:"-1" doc:"Begin with this many lines from the end of the merged log; -1 returns all that are kept"`
	From     string   `query:"from" maxLength:"64" doc:"Only lines written at this time or later (RFC 3339)"`
	To       string   `query:"to" maxLength:"64" doc:"Only lines written before this time (RFC 3339)"`
	After    string   `query:"after" maxLength:"1000000" doc:"Resume after lines that were read, as TASK:STREAM:PLACE, separated by commas; 0 is the beginning, and -100 the last 100 lines. For other tasks, only lines written since from are returned, or only new lines"`
	Follow   bool     `query:"follow" doc:"Continue as more is written, also by new tasks"`
	Patience string   `query:"patience" maxLength:"32" doc:"How long to wait for a slow agent before the lines of the others are sent; its lines then come late. 2s by default"`
}

// maxPastTasks bounds the number of tasks from history.
const maxPastTasks = 1000

// readJobLog streams the merged logs of a job's tasks, including archived ones.
func (s fileHandlers) readJobLog(ctx context.Context, in *readJobLogInput) (*huma.StreamResponse, error) {
	v, err := s.view(ctx, in.ReadParams)
	if err != nil {
		return nil, err
	}
	log, err := in.log()
	if err != nil {
		return nil, err
	}
	log.Tasks, log.Heartbeat = &jobTaskSource{s: s, in: in, ended: map[string]tasklog.Files{}}, s.Heartbeat
	tasks, _ := log.Tasks.Now()
	past, note := s.archivedTasks(ctx, v, in, log.From)
	if v.Job(in.key()) == nil && len(tasks)+len(past) == 0 {
		_, err := in.lookup(v)
		return nil, err
	}
	log.Initial, log.Note = append(past, tasks...), note
	if err := s.checkJobProcess(v, in, log.Initial); err != nil {
		return nil, err
	}
	return stream(func(ctx context.Context, w *responseWriter) {
		defer s.metrics.trackStream(w, "logs")()
		ctx, cancel := s.streamContext(ctx)
		defer cancel()
		setBinaryHeaders(w)
		w.Header().Set("Content-Type", ndjsonType)
		w.WriteHeader(http.StatusOK)
		control := http.NewResponseController(w)
		write := func(data []byte) bool {
			extendDeadline(w)
			_, err := w.Write(data)
			return err == nil && control.Flush() == nil
		}
		if w.head || !write(nil) {
			return
		}
		if in.Follow {
			log.NextNote = s.newStaleNotice(w).nextLogNote
		}
		if !log.Write(ctx, write) {
			panic(http.ErrAbortHandler) // the client must not mistake this for the end of the log
		}
	}), nil
}

// checkJobProcess rejects the name of a process that none of the tasks has, nor any that may join them.
func (s fileHandlers) checkJobProcess(v *engine.View, in *readJobLogInput, tasks []*record.Task) error {
	if in.Process == "" {
		return nil
	}
	deploys := map[uint32]bool{}
	for _, t := range tasks {
		deploys[t.Deploy] = true
	}
	for _, id := range in.Run {
		if r := v.Run(in.key(), id); r != nil {
			deploys[r.Deploy] = true
		}
	}
	if job := v.Job(in.key()); job != nil && len(in.Run) == 0 {
		deploys[job.Deploy], deploys[job.LastDeploy] = true, true
	}
	names := []string{api.MainProcess}
	for number := range deploys {
		p := s.specs.Get(v.Deploy(in.key(), number))
		if p == nil { // the spec of an old task is gone, so any name may be right
			return nil
		}
		names = append(names, p.Spec.ProcessNames()...)
	}
	if len(deploys) == 0 || slices.Contains(names, in.Process) {
		return nil
	}
	slices.Sort(names)
	return newProblem(http.StatusNotFound, "these tasks of %s have no process %s: they have %s",
		in.key(), in.Process, strings.Join(slices.Compact(names), ", ")).withKind("no-log")
}

// archivedTasks returns tasks that are only in history. Their agents may still have the logs. If the response may lack
// lines of further tasks, note says so.
func (s fileHandlers) archivedTasks(
	ctx context.Context, v *engine.View, in *readJobLogInput, from time.Time,
) (past []*record.Task, note string) {
	if s.History == nil || in.After != "" && from.IsZero() {
		return nil, ""
	}
	const truncated = "the lines of older tasks are missing: name a run, or read the log of one task"
	runs := slices.Compact(slices.Sorted(slices.Values(in.Run)))
	if len(runs) == 0 {
		runs = []string{""}
	}
	for _, run := range runs {
		if len(past) == maxPastTasks {
			return past, truncated
		}
		found, next, err := s.History.Tasks(ctx,
			api.HistoryFilter{Job: in.key(), Run: run, From: from, Limit: maxPastTasks - len(past)})
		if err != nil {
			return past, fmt.Sprintf("tasks that are only in history are missing: %v", err)
		}
		for _, t := range found {
			if v.Task(t.Id) == nil && in.includes(t) {
				past = append(past, t)
			}
		}
		// The last lines of the whole log are those of the newest tasks.
		if next != "" && (in.Lines < 0 || in.Grep != "" || in.To != "" || len(in.Instance) > 0) {
			note = truncated
		}
	}
	return past, note
}

// includes reports whether to include a task.
func (in *readJobLogInput) includes(t *record.Task) bool {
	switch {
	case t.AgentUrl == "":
		return false
	case t.Run == "":
		return len(in.Run) == 0 && (len(in.Instance) == 0 || slices.Contains(in.Instance, int(t.Instance)))
	}
	return len(in.Instance) == 0 && (len(in.Run) == 0 || slices.Contains(in.Run, t.Run))
}

// jobTaskSource provides the tasks of a job that a request includes.
type jobTaskSource struct {
	s     fileHandlers
	in    *readJobLogInput
	ended map[string]tasklog.Files // of tasks that have ended, by ID
}

func (j *jobTaskSource) Now() (tasks []*record.Task, last bool) {
	v := j.s.Scheduler.View()
	v.JobTasks(j.in.key(), "", func(t *record.Task) bool {
		if j.in.includes(t) {
			tasks = append(tasks, t)
		}
		return true
	})
	job := v.Job(j.in.key())
	last = job == nil || len(j.in.Run) > 0
	for _, id := range j.in.Run {
		r := v.Run(j.in.key(), id)
		last = last && (r == nil || r.State.Terminal())
	}
	return tasks, last
}

func (j *jobTaskSource) State(t *record.Task) *record.Task {
	if now := j.s.Scheduler.View().Task(t.Id); now != nil {
		return now
	}
	if !t.State.Terminal() { // it has left the live state
		t = t.Copy()
		t.State = record.TaskState_TASK_STATE_LOST
	}
	return t
}

func (j *jobTaskSource) Sandbox(t *record.Task) (files tasklog.Files, err error) {
	if files = j.ended[t.Id]; files != nil {
		return files, nil
	}
	if files, err = j.s.logsOf(j.s.Scheduler.View(), t); err != nil {
		return nil, err
	}
	files = tasklog.ForProcess(files, j.in.Process)
	if t.State.Terminal() {
		j.ended[t.Id] = files
	}
	return files, nil
}

// log returns the requested log, without its tasks.
func (in *readJobLogInput) log() (log *tasklog.JobLog, err error) {
	log = &tasklog.JobLog{
		Stream: in.Stream, Grep: in.Grep, Lines: in.Lines, Follow: in.Follow, After: map[string]string{},
	}
	log.From, err = parseTime("query.from", in.From)
	if err != nil {
		return nil, err
	}
	log.To, err = parseTime("query.to", in.To)
	if err != nil {
		return nil, err
	}
	log.Timeout, err = parseDuration("query.patience", in.Patience, tasklog.MaxTimeout)
	if err != nil {
		return nil, err
	}
	if in.Follow && in.To != "" {
		return nil, invalidInput("query.to", in.To, "cannot be combined with follow")
	}
	if in.After == "" {
		return log, nil
	}
	for part := range strings.SplitSeq(in.After, ",") {
		fields := strings.Split(part, ":")
		valid := len(fields) == 3 && fields[2] != "" && (fields[1] == api.LogStdout || fields[1] == api.LogStderr)
		if valid && fields[2][0] == '-' {
			n, err := strconv.Atoi(fields[2][1:])
			valid = err == nil && n >= 0
		}
		if !valid {
			return nil, invalidInput("query.after", part, "is not TASK:STREAM:PLACE")
		}
		log.After[fields[0]+":"+fields[1]] = fields[2]
	}
	return log, nil
}
