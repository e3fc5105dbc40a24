package cli

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/fleet"
)

// deployFile deploys one file, and returns its outcome. That is fleet.InProgress if ctx ends first.
func (d *fleetDeploy) deployFile(ctx context.Context, f *fleetFile) fleet.State {
	deploy := d.deployGroup
	if len(f.jobs) == 1 {
		deploy = d.deployJob
	}
	state, err := deploy(ctx, f)
	if err == nil {
		return state
	}
	if ctx.Err() != nil {
		return fleet.InProgress
	}
	f.err = err
	wasAccepted := f.deploy != 0 || f.group != ""
	switch {
	case exitCode(err) == codeSuperseded:
		return fleet.Superseded
	case f.deploy != 0 && isNotFound(err):
		f.err = &exitError{code: codeSuperseded, err: errors.New("the job was removed during its deploy")}
		return fleet.Superseded
	case wasAccepted || !isRejection(err):
		return fleet.Failed
	}
	return fleet.Rejected
}

// submit sends the request of a file. It waits for a new leader, and for a restart that is in the way.
func (d *fleetDeploy) submit(ctx context.Context, f *fleetFile, send func(client.WriteOptions) error) error {
	// The key has a job and not the path, which depends on the build's working directory.
	sum := sha256.Sum256([]byte(f.jobs[0].Spec.Job))
	options := client.WriteOptions{IdempotencyKey: fmt.Sprintf("%s-%x", d.flags.key, sum[:8])}
	for {
		err := outlastFailover(ctx, func() error { return send(options) })
		var p *api.Problem
		if !errors.As(err, &p) || !isPassingObstacle(p.Deploy) {
			return explainDeployConflict(d.output, err, "--replace")
		}
		if _, err := d.follow(ctx, f, p.Deploy); err != nil && !isNotFound(err) {
			return err
		}
	}
}

// isPassingObstacle reports whether a deploy, which may be nil, brings no new spec and ends by itself.
func isPassingObstacle(d *api.Deploy) bool {
	if d == nil || isAtRest(d) {
		return false
	}
	return d.Kind == api.DeployOfBounce || d.Kind == api.DeployOfSecret || d.State == api.DeployRollingBack
}

// isAtRest reports whether a deploy has ended, has failed, or belongs to a paused job.
func isAtRest(d *api.Deploy) bool {
	isJobPaused := d.Rollout != nil && isHeldByJob(d.Rollout)
	return d.State.Over() || isPausedOnFailure(d) || isJobPaused
}

// follow waits until a deploy is at rest.
func (d *fleetDeploy) follow(ctx context.Context, f *fleetFile, deploy *api.Deploy) (*api.Deploy, error) {
	if isAtRest(deploy) {
		return deploy, nil
	}
	for latest, err := range d.client.FollowDeploy(ctx, deploy.Job, deploy.Number) {
		if err != nil || isAtRest(latest) {
			return latest, err
		}
		if latest.Rollout != nil {
			f.waitsFor.Store(&latest.Rollout.Waits)
		}
	}
	return nil, errors.New("the scheduler closed the stream before the deploy ended")
}

func (d *fleetDeploy) deployJob(ctx context.Context, f *fleetFile) (fleet.State, error) {
	request := d.flags.jobRequest(&f.jobs[0].Spec, d.notes, f.basedOn)
	var w *api.WrittenDeploy
	err := d.submit(ctx, f, func(o client.WriteOptions) (err error) {
		w, err = d.client.StartDeploy(ctx, request, o)
		return err
	})
	if err != nil {
		return "", err
	}
	f.deploy = w.Number
	f.addWarnings(w.Warnings)
	if len(w.Failures) > 0 && w.State != api.DeploySuperseded {
		return "", failuresError(w.Failures)
	}
	if hasDeploy := w.Began || !w.State.Over() || w.State == api.DeploySuperseded; hasDeploy {
		return d.awaitDeploy(ctx, f, &w.Deploy)
	}
	return d.awaitScaling(ctx, f, w)
}

func (d *fleetDeploy) awaitDeploy(ctx context.Context, f *fleetFile, deploy *api.Deploy) (fleet.State, error) {
	if d.detaches(f) && !isAtRest(deploy) {
		return fleet.Started, nil
	}
	end, err := d.follow(ctx, f, deploy)
	if err != nil {
		return "", err
	}
	if end.State == api.DeployInProgress && !isPausedOnFailure(end) {
		return fleet.Paused, nil
	}
	return fleet.Deployed, reportDeployOutcome(ctx, d.quietOutput(f), d.client, end, false, api.DeploySucceeded)
}

// awaitScaling waits for the instances of a spec that needed no deploy.
func (d *fleetDeploy) awaitScaling(ctx context.Context, f *fleetFile, w *api.WrittenDeploy) (fleet.State, error) {
	isScaling := w.Scaling != nil && !w.Scaling.State.Over()
	switch {
	case !w.Changed && !isScaling:
		return fleet.Unchanged, nil
	case d.detaches(f) || f.jobs[0].Spec.Kind != api.KindService:
		return fleet.Started, nil
	}
	watch := scaleWatch{output: d.quietOutput(f), client: d.client, job: w.Job, instances: w.Instances, asDeploy: true}
	return fleet.Deployed, outlastFailover(ctx, func() error {
		_, err := watch.run(ctx)
		return err
	})
}

func (d *fleetDeploy) deployGroup(ctx context.Context, f *fleetFile) (fleet.State, error) {
	request := d.flags.groupRequest(f.jobs, d.notes, f.basedOn)
	var w *api.WrittenGroup
	err := d.submit(ctx, f, func(o client.WriteOptions) (err error) {
		w, err = d.client.StartGroup(ctx, request, o)
		return err
	})
	if err != nil {
		return "", err
	}
	f.group = w.ID
	f.addWarnings(w.Warnings)
	if d.detaches(f) && !w.State.Over() {
		return fleet.Started, nil
	}
	f.waitsFor.Store(new("`perigee deploy-group show " + w.ID + "` has the details"))
	watch := newGroupWatch(d.quietOutput(f), d.client, &w.DeployGroup)
	err = watch.await(ctx, d.flags.wait.timeout)
	if slices.ContainsFunc(watch.group.Members, func(m api.DeployGroupEntry) bool { return !m.State.Over() }) {
		return fleet.Paused, err
	}
	return fleet.Deployed, err
}

func (d *fleetDeploy) detaches(f *fleetFile) bool { return d.flags.wait.detached() && !f.isNeeded }

// quietOutput returns an output that shows no progress, and keeps warnings for the summary.
func (d *fleetDeploy) quietOutput(f *fleetFile) *output {
	return &output{Out: io.Discard, Err: io.Discard, format: "json", now: d.now, onWarnings: f.addWarnings}
}

func (f *fleetFile) addWarnings(texts []string) {
	for _, text := range texts {
		isKnown := func(w jobText) bool { return text == w.text || text == w.job+": "+w.text }
		if !slices.ContainsFunc(f.warnings, isKnown) {
			f.warnings = append(f.warnings, jobText{f.name(), text})
		}
	}
}
