package executor

import (
	"context"
	"errors"
	"log"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/upload"
)

// errUploadCanceled cancels the upload when the grace period of a kill runs out.
var errUploadCanceled = errors.New("the task had to end")

// uploadOutputs uploads the task's outputs and logs. Its processes have exited, but its user still owns the sandbox.
func (t *task) uploadOutputs() {
	u, spec := t.definition.Upload, &t.definition.Spec
	if t.logs == nil { // nothing was started
		return
	}
	if u == nil {
		if len(spec.Outputs) > 0 {
			t.outputs = &api.Outputs{Problem: "the outputs were not uploaded: no store is configured (outputs.url)"}
		}
		return
	}
	up := upload.Upload{Upload: *u, Task: t.id, Patterns: spec.Outputs, Sandbox: t.root, Owner: t.user,
		LogDir: logSegmentDir, FindLeader: t.findLeader, Trust: &t.trust, SandboxPath: t.sandbox(),
		FailsFast: yieldsToNextTask(spec)}
	if len(spec.Outputs) > 0 {
		up.IsArtifact = t.unchangedArtifacts()
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	start, done := time.Now(), make(chan struct{})
	go func() {
		defer close(done)
		t.outputs = up.Run(ctx)
	}()
	t.budget.startStage(u.Within.Std()+upload.IndexTimeout, start)
	if !t.budget.wait(done, start, 0) {
		cancel(errUploadCanceled)
		<-done
	}
	log.Printf("uploaded %d outputs and %d log files in %s %s", len(t.outputs.Files), len(t.outputs.Logs),
		time.Since(start).Round(time.Millisecond), t.outputs.Problem)
}

// yieldsToNextTask reports whether the job's next task, which may wait for the end of this one, matters more than the
// upload. The outputs of a run are its result.
func yieldsToNextTask(spec *api.Spec) bool {
	return spec.Kind == api.KindService || (spec.Kind == api.KindCron && len(spec.Outputs) == 0)
}

// addUploadResult adds the result of the upload to the final status update.
func (t *task) addUploadResult(r *api.Report, o *outcome) {
	if t.outputs == nil {
		return
	}
	for _, f := range t.outputs.Files {
		if f.Error == "" {
			r.Outputs++
		} else {
			r.NoOutputs++
		}
	}
	if t.outputs.Problem != "" {
		o.message += "; " + t.outputs.Problem
	}
}
