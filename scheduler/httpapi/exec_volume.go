package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// releaseTimeout is how long to wait for the end of a one-off task whose command is over.
const releaseTimeout = 10 * time.Second

// execVolume starts a one-off task on a volume, and returns a permit to run a command in it.
func (s execHandlers) execVolume(
	ctx context.Context, in *VolumePath, e *api.VolumeExec,
) (*opResponse[api.ExecPermit], error) {
	v := s.Scheduler.View()
	volume := v.Volume(in.Volume)
	if volume == nil {
		return nil, in.notFound()
	}
	r, spec := s.checkCommand(volume.Job, e.Command, e.Reason), s.oneOffSpec(v, volume, e)
	for _, problem := range spec.Validate() {
		r.addField("", problem)
	}
	if err := cmp.Or(s.checkEnabled(), r.err()); err != nil {
		return nil, err
	}
	job, _, err := s.resolveJob(ctx, spec, admit.OneOff, nil)
	if err != nil {
		return nil, err
	}
	s.awaitRelease(ctx, volume)
	result, v, err := s.execute(ctx, core.ExecVolume{ID: volume.Id, Job: job, Command: e.Command, Reason: e.Reason})
	if err != nil {
		return nil, err
	}
	p, err := s.permits.issue(callerOf(ctx),
		permit{Volume: volume.Id, Job: result.Job, Index: v.Index, Command: e.Command, Terminal: e.Terminal})
	if err != nil {
		return nil, err
	}
	p.Task = result.Task
	return reply(*p), nil
}

// awaitRelease gives an earlier command on a volume time to end. An interrupted client does not wait for that.
func (s execHandlers) awaitRelease(ctx context.Context, volume *record.Volume) {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	for v := s.Scheduler.View(); isLent(v, volume) && ctx.Err() == nil; {
		_ = nextView(ctx, s.Scheduler, &v, minPollInterval)
	}
}

// isLent reports whether a one-off task has a volume, or waits for it.
func isLent(v *engine.View, volume *record.Volume) (lent bool) {
	prefix := core.OneOffPrefix(volume.Job)
	v.Jobs(prefix, func(j *record.Job) bool {
		other := v.Volume(j.Volume)
		lent = other != nil && other.Job == volume.Job && (other.Id == volume.Id || volume.BelongsWith(other))
		return !lent && strings.HasPrefix(j.Key, prefix)
	})
	return lent
}

// oneOffSpec returns the spec for a command on a volume. It has the programs and settings of the volume's job, but none
// of its processes, ports and credentials.
func (s execHandlers) oneOffSpec(v *engine.View, volume *record.Volume, e *api.VolumeExec) *api.Spec {
	own := &api.Spec{Image: volume.Image, User: volume.User}
	if s.hasLostUser(v, volume) {
		own.User = ""
	}
	if p := s.specs.Get(v.Deploy(volume.Job, v.Job(volume.Job).GetDeploy())); p != nil && p.Spec.IsStateful() {
		own = &p.Spec
	}
	spec := core.OneOffSpec(volume)
	spec.Env, spec.Resources = own.Env, api.Resources{CPUs: 0.1, Memory: 256 * api.MiB}
	if volume.Status() != api.VolumeOrphaned && !volume.Abandoned && own.IsStateful() {
		spec.Resources = own.Resources
		if volume.Cpus == 0 { // they are not reserved, and the command can do with less
			spec.Resources.CPUs = min(own.Resources.CPUs, 0.1)
		}
	}
	spec.Image, spec.User = e.Image, e.User
	if e.Image == "" {
		spec.Image, spec.User, spec.Containerizer = own.Image, cmp.Or(e.User, own.User), own.Containerizer
		spec.Artifacts, spec.Ulimits, spec.ShmSize = slices.Clone(own.Artifacts), own.Ulimits, own.ShmSize
	}
	if spec.Image != "" {
		spec.Hostname, spec.DNS, spec.ExtraHosts = own.Hostname, own.DNS, own.ExtraHosts
	}
	v.JobVolumes(volume.Job, func(r *record.Volume) bool {
		i := slices.IndexFunc(own.Volumes, func(v api.Volume) bool { return v.Name == r.Name })
		if r.Id != volume.Id && (!volume.BelongsWith(r) || r.Status() != volume.Status()) {
			return true
		}
		path := "volume-" + r.Name
		if i >= 0 && spec.Image == own.Image {
			path = own.Volumes[i].Path
		} else if spec.Image != "" {
			path = "/" + path
		}
		spec.Volumes = append(spec.Volumes, api.Volume{Name: r.Name, Path: path, Size: placement.BytesOf(r.Size)})
		return true
	})
	addTemplates(spec, own, volume)
	return spec
}

// addTemplates gives a command on a volume the files and env_templates of its job, except those that need something
// that it lacks, such as a secret, a port, endpoints or the job's image.
func addTemplates(spec, own *api.Spec, volume *record.Volume) {
	ofInstance := strings.NewReplacer("$(PERIGEE_JOB)", volume.Job,
		"$(PERIGEE_INSTANCE)", fmt.Sprint(volume.Instance), "$(PERIGEE_INSTANCE+1)", fmt.Sprint(volume.Instance+1))
	secrets := map[string]string{}
	for name := range own.Secrets {
		secrets[name] = secretMask
	}
	files, variables := map[string]api.ConfigFile{}, map[string]string{}
	for name, text := range own.EnvTemplates {
		trial := *spec
		trial.EnvTemplates = map[string]string{name: ofInstance.Replace(text)}
		needsSecret := api.FillTemplate(text, secrets) != api.FillTemplate(text, nil)
		if !needsSecret && len(trial.Validate()) == 0 {
			maps.Copy(variables, trial.EnvTemplates)
		}
	}
	for path, file := range own.Files {
		if file.Template {
			file.Content = ofInstance.Replace(file.Content)
		}
		trial := *spec
		trial.Files = map[string]api.ConfigFile{path: file}
		if file.Endpoints == nil && spec.Image == own.Image && len(trial.Validate()) == 0 {
			files[path] = file
		}
	}
	spec.Files, spec.EnvTemplates = files, variables
}

func (s execHandlers) attachVolumeExec(ctx context.Context, in *VolumePath) (*huma.StreamResponse, error) {
	if s.Scheduler.View().Volume(in.Volume) == nil {
		return nil, in.notFound()
	}
	return s.attach(ctx, &execution{volume: in.Volume, run: (*execution).runOnVolume})
}

// runOnVolume runs a command in a one-off task. It returns when the volume is free for the client's next command.
func (x *execution) runOnVolume(ctx context.Context, allowed *permit) (status int, err error) {
	x.wasPaused = x.volumeJob().GetPaused()
	err = x.awaitOneOff(ctx, allowed)
	if err == nil {
		status, err = x.runInTask(ctx, allowed)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout) // the client may be gone
	defer cancel()
	if err != nil && !x.hasStarted {
		// This fails on a standby. Then the task ends by itself, for lack of a command.
		_, _, _ = x.Scheduler.Do(ctx, core.Request{Op: core.RemoveJob{Job: allowed.Job}})
	}
	v := x.Scheduler.View()
	for v.Job(allowed.Job) != nil && ctx.Err() == nil {
		_ = nextView(ctx, x.Scheduler, &v, minPollInterval)
	}
	if failure := v.Volume(x.volume).GetExecFailure(); err != nil && failure != "" {
		err = newProblem(http.StatusConflict, "the task on volume %s: %s", x.volume, failure).withKind("conflict")
	}
	return status, err
}

// awaitOneOff waits until the task for a permit runs, and sets x.task.
func (x *execution) awaitOneOff(ctx context.Context, allowed *permit) error {
	ctx, stop := context.WithCancelCause(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop(nil)
	wg.Go(func() { stop(x.keepAlive(ctx, time.Second)) }) // the instance should not wait for a client that is gone
	v, err := x.Scheduler.WaitIndex(ctx, allowed.Index)
	for ; err == nil; err = nextView(ctx, x.Scheduler, &v, minPollInterval) {
		if v.Job(allowed.Job) == nil {
			return newProblem(http.StatusConflict, "the task on volume %s was stopped", x.volume).withKind("conflict")
		}
		t := v.Task(v.Volume(x.volume).GetTask())
		if t.GetJob() == allowed.Job && t.State == record.TaskState_TASK_STATE_RUNNING {
			x.task = t
			return nil
		}
	}
	return killCause(ctx, err)
}

// hasLostUser reports whether a volume's last user is one that its job would no longer run as, as after a switch.
func (s execHandlers) hasLostUser(v *engine.View, volume *record.Volume) bool {
	if volume.Image != "" {
		return false
	}
	own := v.StageUser(api.JobKey(volume.Job).Scope())
	user := s.Policy.UserOf(&api.Spec{Job: volume.Job, User: volume.User}, "", own)
	isRefused := own != nil && user.Origin == admit.UserUngranted && s.Policy.RestrictsUsers()
	return volume.User == s.Policy.DefaultUser || isRefused
}
