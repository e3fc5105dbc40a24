package executor

import (
	"context"
	"errors"
	"log"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/upload"
	"github.com/perigee-sched/perigee/internal/logpath"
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
			t.lostOutputs = len(spec.Outputs)
		}
		return
	}
	up := upload.Upload{Upload: *u, Task: t.id, Patterns: spec.Outputs, Sandbox: t.root, Owner: t.user,
		LogDir: logpath.Segments, FindLeader: t.findLeader, Trust: &t.trust, SandboxPath: t.sandbox(),
		FailsFast: yieldsToNextTask(spec), MayResume: !containerBlocksNextTask(spec),
		AwaitsScheduler: t.definition.Run != "" && len(spec.Outputs) > 0}
	if len(spec.Outputs) > 0 {
		up.IsArtifact = t.unchangedArtifacts()
	}
	t.runUpload(up.Run)
	t.lostOutputs = up.CountLost(t.outputs)
	if up.CanResume() && t.budget.hasTimeLeft(time.Now()) {
		t.pausedUpload = &up
	}
}

// resumeUpload retries a paused upload after the terminal update, with which Mesos has freed the task's resources.
func (t *task) resumeUpload() {
	if t.pausedUpload == nil {
		return
	}
	t.runUpload(t.pausedUpload.Resume)
	if err := t.revokeFolderAccess(); err != nil {
		log.Print(err)
	}
}

// runUpload runs an upload within the stop budget, and keeps its result.
func (t *task) runUpload(send func(context.Context) *api.Outputs) {
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	start, done := time.Now(), make(chan struct{})
	go func() {
		defer close(done)
		t.outputs = send(ctx)
	}()
	t.budget.startStage(t.definition.Upload.Within.Std()+upload.IndexTimeout, start)
	if !t.budget.wait(done, start, 0) {
		cancel(errUploadCanceled)
		<-done
	}
	log.Printf("the upload of %d outputs and %d log files took %s %s", len(t.outputs.Files), len(t.outputs.Logs),
		time.Since(start).Round(time.Millisecond), t.outputs.Problem)
}

// yieldsToNextTask reports whether the job's next task, which may wait for the end of this one, matters more than the
// upload. Only logs are given up for it: an instance's outputs yield if their upload can be resumed, and those of a run
// are its result.
func yieldsToNextTask(spec *api.Spec) bool {
	if len(spec.Outputs) == 0 {
		return spec.Kind == api.KindService || spec.Kind == api.KindCron
	}
	return spec.Kind == api.KindService && !containerBlocksNextTask(spec)
}

// containerBlocksNextTask reports whether the job's next task may need something that Mesos frees only when the
// executor exits: a persistent volume, or a fixed port that is mapped into a bridge network.
func containerBlocksNextTask(spec *api.Spec) bool {
	hasFixedPort := slices.ContainsFunc(spec.Ports, func(name string) bool { return spec.PortMappings[name].Host != 0 })
	return spec.IsStateful() || (hasFixedPort && spec.NetworkMode() == api.NetworkBridge)
}

// addUploadResult adds the result of the upload to the final status update.
func (t *task) addUploadResult(r *api.Report, o *outcome) {
	if t.outputs == nil {
		return
	}
	for _, f := range t.outputs.Files {
		if f.Error == "" {
			r.Outputs++
		}
	}
	r.NoOutputs = t.lostOutputs
	if t.outputs.Problem != "" {
		o.message += "; " + t.outputs.Problem
	}
	if t.pausedUpload != nil {
		o.message += "; the upload is retried for another minute"
	}
}
