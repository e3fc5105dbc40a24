package cli

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/await"
	"github.com/perigee-sched/perigee/cli/exit"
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
	case exitCode(err) == exit.Superseded:
		return fleet.Superseded
	case f.deploy != 0 && isNotFound(err):
		f.err = &exit.Error{Code: exit.Superseded, Err: errors.New("the job was removed during its deploy")}
		return fleet.Superseded
	case wasAccepted || !isRejection(err):
		return fleet.Failed
	}
	return fleet.Rejected
}

// submit sends the request of a file. It waits for a new leader, and for a restart that is in the way.
func (d *fleetDeploy) submit(ctx context.Context, f *fleetFile, send func(client.WriteOptions) error) error {
	// The key has a job and not the path, which depends on the build's working directory.
	options := client.WriteOptions{IdempotencyKey: fleet.KeyOf(d.flags.key, f.jobs[0].Spec.Job)}
	for {
		err := await.OutlastFailover(ctx, d.client, func() error { return send(options) })
		var p *api.Problem
		if !errors.As(err, &p) || !isPassingObstacle(p.Deploy) {
			return explainDeployConflict(d.output, err, "--replace")
		}
		if _, err := d.await(ctx, f, p.Deploy.Job, p.Deploy.AsOutcome()); err != nil && !isNotFound(err) {
			return err
		}
	}
}

// isPassingObstacle reports whether a deploy, which may be nil, brings no new spec and ends by itself.
func isPassingObstacle(d *api.Deploy) bool {
	if d == nil || d.AsOutcome().State.Over() || isOfPausedJob(d) {
		return false
	}
	return fleet.IsRestart(*d) || d.State == api.DeployRollingBack
}

func isOfPausedJob(d *api.Deploy) bool { return d.Rollout != nil && isHeldByJob(d.Rollout) }

// errJobPaused ends the wait for a deploy whose job somebody has paused, so that other files can take its turn.
var errJobPaused = errors.New("the job is paused")

// await waits for an outcome. It counts a deploy whose job gets paused as deferred.
func (d *fleetDeploy) await(ctx context.Context, f *fleetFile, job string, o api.Outcome) (api.Outcome, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	reason := ""
	o, err := d.client.Await(ctx, o, func(o api.Outcome) {
		if o.Reason == reason {
			return
		}
		reason = o.Reason
		f.waitsFor.Store(&o.Reason)
		if o.Deploy == 0 {
			return
		}
		if deploy, err := d.client.Deploy(ctx, job, o.Deploy); err == nil && isOfPausedJob(deploy) {
			stop(errJobPaused)
		}
	})
	if errors.Is(context.Cause(ctx), errJobPaused) {
		return api.Outcome{State: api.OutcomeDeferred, Deploy: o.Deploy}, nil
	}
	return o, err
}

func (d *fleetDeploy) deployJob(ctx context.Context, f *fleetFile) (fleet.State, error) {
	request := d.flags.jobRequest(f.jobs[0], d.notes, f.basedOn)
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
	isUnchanged := !w.Changed && w.State.Over() && w.Outcome.State.OK()
	if isUnchanged {
		return fleet.Unchanged, nil
	}
	if d.detaches(f) && !w.Outcome.State.Over() {
		return fleet.Started, nil
	}
	w.Outcome, err = d.await(ctx, f, w.Job, w.Outcome)
	switch {
	case err != nil:
		return "", err
	case !w.Outcome.State.OK():
		return "", changeError(ctx, d.client, w)
	case w.Outcome.State == api.OutcomeDeferred && !w.State.Over():
		return fleet.Paused, nil
	case w.Began:
		warnOfUnreachablePorts(ctx, d.quietOutput(f), d.client, w.Job, w.Number)
	case w.Outcome.Reason != "":
		f.addWarnings([]string{w.Outcome.Reason})
	}
	return fleet.Deployed, nil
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
