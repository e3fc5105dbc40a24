package fault

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// TestLastRelease upgrades three schedulers from the last release under load, and downgrades them again. Each version
// leads standbys of the other, and controls executors of the other.
func TestLastRelease(t *testing.T) {
	testtier.Require(t, testtier.All)
	t.Parallel()
	released, err := program.LastRelease("../..", releaseDir())
	require.NoError(t, err)
	w := beginOnRelease(t, released)
	before, checkProcesses := w.liveTasks(lone)
	a, b, c := w.schedulers[0], w.schedulers[1], w.schedulers[2]

	w.makeLeader(a)
	w.useVolume(1)
	finishRun := w.holdRun("upgrade")
	w.rollTo(built.perigee, b, c)
	w.edit("the release leads upgraded standbys")
	w.requireRejected(http.StatusUnprocessableEntity, "unknown field")
	w.makeLeader(b)
	w.edit("this version leads a standby of the release")
	w.requireRejected(http.StatusConflict, "upgrade them first")
	w.rollTo(built.perigee, a)
	finishRun()
	w.awaitSucceeded("upgrade")
	w.replaceExecutor(released, built.perigee)
	w.useVolume(2)
	w.useNewFeatures()
	w.audit()

	w.makeLeader(b)
	finishRun = w.holdRun("downgrade")
	w.rollTo(released, a, c)
	w.edit("this version leads downgraded standbys")
	w.requireRejected(http.StatusConflict, "upgrade them first")
	w.compact() // the release must also read this version's snapshot
	w.rollTo(released, b)
	w.makeLeader(b)
	w.edit("all run the release again")
	finishRun()
	w.awaitSucceeded("downgrade")
	w.replaceExecutor(built.perigee, released)
	w.useVolume(3)
	w.audit()

	after, _ := w.liveTasks(lone)
	require.Equal(t, before, after, "tasks were replaced")
	require.NoError(t, checkProcesses())
	w.requireExecutor(lone, 1, released)
	require.Len(t, w.effectsOf(web), 3*3, "each instance starts once per deploy")
	t.Logf("%d acknowledged writes", len(w.responses.all()))
}

func releaseDir() string { return filepath.Join(built.dir, program.UniqueName("release")) }

// beginOnRelease starts a world with the perigee of a release.
func beginOnRelease(t *testing.T, released string) *world {
	w := newStoppedWorld(t, sharedZooKeeper(t), shared.Chroot(t))
	for _, s := range w.schedulers {
		s.binary = released
		i := slices.Index(s.args, "--executor-url") // without it, each version serves its own executor
		s.args = slices.Delete(s.args, i, i+2)
	}
	w.begin()
	return w
}

// useVolume deploys a service for the nth time, with a larger volume and more CPUs. It runs only on the earlier data.
func (w *world) useVolume(n int) {
	w.Helper()
	const job = "shop/prod/db"
	spec := w.service(job, 1, "")
	spec.Command = fmt.Sprintf("touch data/%d; test $(ls data/ | wc -l) = %[1]d || exit; %s", n, spec.Command)
	spec.Health = &api.Health{Command: &api.CommandCheck{Command: "true"}, Timeout: api.Duration(timeout)}
	spec.Resources.CPUs = float64(n) / 100
	spec.Volumes = []api.Volume{{Name: "data", Path: "data", Size: api.Bytes(n) * api.MiB}}
	w.awaitDeployed(job, w.put(spec).Deploy)
}

// newFeature is a job that the last release does not support, and a version of that job that it supports.
type newFeature struct{ with, without *api.Spec }

// newFeatures omits s3:// artifacts, which need a scheduler setting that the release rejects.
func newFeatures() []newFeature {
	small := api.Resources{CPUs: 0.01, Memory: 32 * api.MiB}
	idle := func(job string) *api.Spec {
		return &api.Spec{Job: job, Kind: api.KindService, Instances: new(0), Command: "true", Resources: small}
	}
	workflow := func(undoes ...string) *api.Spec {
		task := api.Spec{Command: "true", Resources: small}
		tasks := map[string]*api.WorkflowTask{"create": {Spec: task}, "drop": {Spec: task, Undoes: undoes}}
		return &api.Spec{Job: "new/test/teardown", Kind: api.KindWorkflow, Tasks: tasks}
	}
	private, ignoring := idle("new/test/private"), idle("new/test/ignoring")
	private.Ports = []string{"app"}
	private.PortMappings = map[string]api.PortMapping{"app": {Private: true}}
	ignoring.Sidecars = []api.Sidecar{{Name: "logs", Command: "true"}}
	ignoring.Update = &api.Update{IgnoreSidecars: []string{"logs"}}
	return []newFeature{
		{private, idle(private.Job)},
		{ignoring, idle(ignoring.Job)},
		{workflow("create"), workflow()},
	}
}

// requireRejected checks that no scheduler accepts a job with a new feature.
func (w *world) requireRejected(status int, detail string) {
	w.Helper()
	for _, feature := range newFeatures() {
		for _, s := range w.schedulers {
			problem := problemOf(s.tryPut(feature.with))
			require.NotNil(w, problem, "%s must reject %s", s.name, feature.with.Job)
			require.Equal(w, status, problem.Status, problem)
			require.ErrorContains(w, problem, detail)
		}
	}
}

// useNewFeatures deploys jobs with new features, and then without them, as operators must before a downgrade.
func (w *world) useNewFeatures() {
	w.Helper()
	for _, feature := range newFeatures() {
		eventually(w.T, feature.with.Job+" is accepted", func() error { return w.leader().tryPut(feature.with) })
		w.put(feature.without)
	}
}

func (s *scheduler) tryPut(spec *api.Spec) error {
	ctx, cancel := requestContext()
	defer cancel()
	_, err := s.PutJob(ctx, spec, client.PutOptions{})
	return err
}

// replaceExecutor redeploys a service, so that the leader has to stop tasks on the other version's executor.
func (w *world) replaceExecutor(from, to string) {
	w.Helper()
	w.requireExecutor(web, 3, from)
	started := len(w.effectsOf(web))
	w.awaitDeployed(web, w.put(w.service(web, 3, to)).Deploy)
	w.awaitReady(web, 3)
	eventually(w.T, "the new tasks have started", func() error {
		if n := len(w.effectsOf(web)) - started; n != 3 {
			return fmt.Errorf("%d of 3 have", n)
		}
		return nil
	})
	w.requireExecutor(web, 3, to)
}

// requireExecutor checks that a service's latest tasks run on the executor that was built with a perigee binary, and
// that the leader can run commands in them.
func (w *world) requireExecutor(job string, instances int, perigee string) {
	w.Helper()
	want, err := os.ReadFile(perigee + "-executor")
	require.NoError(w, err)
	started := w.effectsOf(job)
	for _, e := range started[len(started)-instances:] {
		got, err := os.ReadFile(fmt.Sprintf("/proc/%d/exe", e.executor))
		require.NoError(w, err)
		require.True(w, bytes.Equal(want, got), "task %s does not run on %s-executor", e.task, perigee)
		var out bytes.Buffer
		_, err = w.leader().Exec(w.Context(), e.task,
			api.Exec{Command: []string{"printenv", "PERIGEE_TASK"}, Reason: "test"},
			client.ExecStreams{Out: &out, Err: &out})
		require.NoError(w, err)
		require.Equal(w, e.task+"\n", out.String())
	}
}
