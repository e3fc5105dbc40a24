package doctor

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/retry"
)

const (
	probeCPUs    = 0.25
	probeMemory  = 64 * api.MiB
	pollInterval = 200 * time.Millisecond
	// maxLosses is how many attempts of a run the cluster may lose before the probe fails.
	maxLosses = 2
)

// probeJob is the batch job of one probe.
type probeJob struct {
	client   *client.Client
	spec     api.Spec
	mayExist bool
	pending  bool   // its task was last seen waiting for an agent
	leftover string // the arguments of perigee that finish its removal
}

func (p *prober) newJob(host string, c api.Containerizer) *probeJob {
	spec := api.Spec{
		Job: p.Probe.Team + "/probe/doctor-" + strings.ToLower(rand.Text()[:8]), Kind: api.KindBatch,
		Resources: api.Resources{CPUs: probeCPUs, Memory: probeMemory}, Constraints: []string{"host = " + host},
		Isolation: api.IsolationFresh, Containerizer: c,
		Timeout: api.Duration(p.Probe.Timeout + time.Minute), // in case this program is killed
	}
	if c != "" {
		spec.Image = p.Probe.Image
	}
	return &probeJob{client: p.client, spec: spec, leftover: "remove " + spec.Job}
}

// start deploys the job with a command, and returns the ID of a new run.
func (j *probeJob) start(ctx context.Context, command string) (string, error) {
	// An interrupted request could still create the job after its removal.
	deadline, _ := ctx.Deadline()
	deploying, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline)
	defer cancel()
	j.spec.Command = command
	_, err := j.client.PutJob(deploying, &j.spec, client.PutOptions{})
	j.mayExist = j.mayExist || statusOf(err)/100 != 4
	if err != nil {
		return "", err
	}
	written, err := j.client.StartRuns(ctx, j.spec.Job, []api.NewRun{{}}, client.WriteOptions{})
	if err != nil {
		return "", err
	}
	return written.Runs[0], nil
}

// runUntil runs a command, and returns its task once that is in state, or has ended for good.
func (j *probeJob) runUntil(ctx context.Context, command, state string) (task api.Task, err error) {
	run, err := j.start(ctx, command)
	if err != nil {
		return task, err
	}
	progress := "its run has no task"
	err = poll(ctx, func() (bool, error) {
		page, err := j.client.Tasks(ctx, client.TaskFilter{Job: j.spec.Job, Ended: true})
		if err != nil {
			return false, err
		}
		losses := 0
		for _, task = range page.Items {
			switch {
			case task.Run != run:
			case task.State == "lost" && losses < maxLosses:
				losses++
			case task.State == state || task.EndedAt != nil:
				return true, nil
			default:
				progress = cmp.Or(j.describe(ctx, task.ID), progress)
			}
		}
		return false, nil
	})
	if err != nil {
		return task, fmt.Errorf("%s: %w", progress, err)
	}
	return task, nil
}

// describe says what a live task waits for, or "" if that is unknown.
func (j *probeJob) describe(ctx context.Context, id string) string {
	task, err := j.client.Task(ctx, id)
	if err != nil {
		return ""
	}
	j.pending = task.Pending != nil
	if j.pending {
		return "its task is pending (" + task.Pending.Summary + ")"
	}
	return "its task is " + task.State
}

// run runs a command, and returns an error unless it succeeds.
func (j *probeJob) run(ctx context.Context, command string) error {
	task, err := j.runUntil(ctx, command, "finished")
	if err == nil && task.State != "finished" {
		return errors.New(task.Message)
	}
	return err
}

// remove removes the job and its volume, and waits until both are gone.
func (j *probeJob) remove(ctx context.Context) error {
	if !j.mayExist {
		return nil
	}
	_, err := j.client.RemoveJob(ctx, j.spec.Job, client.WriteOptions{})
	if err != nil && statusOf(err) != http.StatusNotFound {
		return err
	}
	return poll(ctx, func() (bool, error) {
		if _, err := j.client.Job(ctx, j.spec.Job); statusOf(err) != http.StatusNotFound {
			return false, err
		}
		return j.removeVolume(ctx)
	})
}

func (j *probeJob) removeVolume(ctx context.Context) (gone bool, err error) {
	page, err := j.client.Volumes(ctx, client.VolumeFilter{Job: j.spec.Job})
	if err != nil || len(page.Items) == 0 {
		return err == nil, err
	}
	if v := page.Items[0]; v.State != api.VolumeRemoving && v.Task == "" {
		j.leftover = "volume remove " + v.ID
		_, err = j.client.RemoveVolume(ctx, v.ID, j.spec.Job, client.WriteOptions{})
	}
	if statusOf(err) == http.StatusNotFound { // it had not been created yet
		return true, nil
	}
	return false, err
}

// poll calls check until it is done, the scheduler rejects a request, or ctx ends.
func poll(ctx context.Context, check func() (done bool, err error)) error {
	for {
		done, err := check()
		if done || statusOf(err)/100 == 4 {
			return err
		}
		if retry.Sleep(ctx, pollInterval) != nil {
			return cmp.Or(err, ctx.Err())
		}
	}
}

// statusOf returns the HTTP status of an error response, or 0.
func statusOf(err error) int {
	if problem, ok := errors.AsType[*api.Problem](err); ok {
		return problem.Status
	}
	return 0
}
