package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/tasklog"
)

// Limits of api.BeforeRun.Log.
const (
	beforeLogLines     = 30
	beforeLogLineBytes = 2 << 10
	beforeLogTimeout   = 3 * time.Second
	beforeLogTTL       = 30 * time.Second
)

// addBeforeLog adds the log of update.before to a deploy that it has failed. It is not stored with the deploy,
// which more people may read.
func (s *common) addBeforeLog(ctx context.Context, d *api.Deploy) {
	b := d.Before
	if b == nil || b.Task == "" || b.State == "succeeded" || d.State != api.DeployFailed ||
		callerOf(ctx).requireRole(sandboxRole, b.Job) != nil {
		return
	}
	read, cached := s.beforeLogs.LoadOrStore(b.Task, sync.OnceValue(func() string { return s.tailOf(b.Task) }))
	if !cached {
		time.AfterFunc(beforeLogTTL, func() { s.beforeLogs.Delete(b.Task) })
	}
	b.Log = read.(func() string)()
}

// tailOf returns the last lines of both streams of a task, or "" if they cannot be read.
func (s *common) tailOf(task string) string {
	ctx, cancel := context.WithTimeout(s.ctx, beforeLogTimeout)
	defer cancel()
	t := s.Scheduler.View().Task(task)
	if t == nil && s.History != nil {
		t, _ = s.History.FindTask(ctx, task) // the deploy is shown without its log
	}
	if t.GetAgentUrl() == "" {
		return ""
	}
	files := fileHandlers{s, tasklog.NewClient(s.Agents)}
	source := &jobTaskSource{s: files, in: &readJobLogInput{}, ended: map[string]tasklog.Files{}}
	log := tasklog.JobLog{Tasks: source, Initial: []*record.Task{t}, Lines: beforeLogLines, Heartbeat: s.Heartbeat}
	var text strings.Builder
	log.Write(ctx, func(data []byte) bool {
		for encoded := range bytes.Lines(data) {
			var l api.JobLogLine
			if json.Unmarshal(encoded, &l) == nil && l.Stream != "" {
				text.WriteString(strings.ToValidUTF8(l.Line[:min(len(l.Line), beforeLogLineBytes)], "") + "\n")
			}
		}
		return true
	})
	return text.String()
}
