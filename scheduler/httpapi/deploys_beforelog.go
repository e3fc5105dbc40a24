package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/internal/cut"
	"github.com/perigee-sched/perigee/scheduler/core"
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
func (s *handlerDeps) addBeforeLog(ctx context.Context, d *api.Deploy) {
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
func (s *handlerDeps) tailOf(task string) string {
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
	stored := s.secretMasker(t)
	log.Write(ctx, func(data []byte) bool {
		for encoded := range bytes.Lines(data) {
			var l api.JobLogLine
			if json.Unmarshal(encoded, &l) == nil && l.Stream != "" {
				line := secret.MaskText(stored.Replace(l.Line))
				text.WriteString(cut.Head(line, beforeLogLineBytes) + "\n")
			}
		}
		return true
	})
	return text.String()
}

const (
	secretMask = "***"
	// minMaskedLength is the length of the shortest secret that is masked. Shorter ones are part of many words.
	minMaskedLength = 4
)

// secretMasker masks each line of a task's stored secrets, since build systems keep the output of a deploy.
func (s *handlerDeps) secretMasker(t *record.Task) *strings.Replacer {
	v := s.Scheduler.View()
	d := v.Deploy(t.Job, t.Deploy)
	var lines, pairs []string
	if spec := s.specs.Get(d); spec != nil {
		uses, _ := core.SecretFinder(v.Secret).Resolve(&spec.Spec, pinnedSecrets(v, t))
		for _, use := range uses {
			value, _ := s.decryptSecret(v, use) // one that cannot be read cannot be masked
			lines = slices.AppendSeq(lines, strings.Lines(string(value)))
		}
	}
	slices.SortFunc(lines, func(a, b string) int { return len(b) - len(a) }) // one may begin with another
	for _, line := range lines {
		if line = strings.TrimSpace(line); len(line) >= minMaskedLength {
			pairs = append(pairs, line, secretMask)
		}
	}
	return strings.NewReplacer(pairs...)
}
