package fault

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
)

// TestLastRelease upgrades three schedulers from the last release under load, during a deploy and a workflow.
func TestLastRelease(t *testing.T) {
	testtier.Require(t, testtier.All)
	t.Parallel()
	released, err := program.LastRelease("../..", releaseDir())
	require.NoError(t, err)
	w := beginOnRelease(t, released)
	a, b, c := w.schedulers[0], w.schedulers[1], w.schedulers[2]
	w.makeLeader(a)
	w.storeSecret()
	w.useVolume(1)
	finishWorkflow := w.holdWorkflow()
	deploy := w.beginHeld(heldDeploy{name: "rolling", update: `"batch":[1]`, enter: (*heldService).deployStuck, serves: 2})
	requireSameTasks := w.watchTasks(lone, web, db)
	deployTasks := deploy.keptTasks()

	w.rollTo(built.perigee, b, c)
	w.edit("the release leads upgraded standbys")
	status, err := a.Scheduler(t.Context())
	require.NoError(t, err)
	require.Len(t, status.UsableFeatures, 41, "the release still uses all of its features")
	epoch := w.epoch(a)
	require.NoError(t, program.Command(".", nil, built.perigee, "scheduler", "step-down", "--api", b.url))
	w.edit("the release leads again, although upgraded standbys were next")
	require.Same(t, a, w.leader())
	require.Equal(t, epoch+1, w.epoch(a))
	require.Empty(t, w.upgradeBackups())

	w.rollTo(built.perigee, a)
	w.edit("all are upgraded")
	requireSameTasks()
	require.Equal(t, deployTasks, deploy.keptTasks())
	deploy.setFlag("open")
	deploy.requireFinished()
	finishWorkflow()
	w.replaceExecutor(released, built.perigee)
	w.useVolume(2)
	w.audit()
	t.Logf("%d acknowledged writes", len(w.responses.all()))

	w.requireRefusal(a, released, "written by a newer Perigee")
	b.args = append(b.args, "--executor-path", released+"-executor")
	w.requireRefusal(b, built.perigee, "is of another release")
	require.Len(t, w.upgradeBackups(), 1)
	require.NoError(t, program.Command(".", nil, released, "state", "inspect", w.upgradeBackups()[0], "--verify"))
}

// A standby reads the journal's layout only when it starts.
func TestLastRelease_StandbyReturnsFromAPartition(t *testing.T) {
	testtier.Require(t, testtier.All)
	t.Parallel()
	released, err := program.LastRelease("../..", releaseDir())
	require.NoError(t, err)
	w := beginOnRelease(t, released)
	w.stopWrites()
	a, b, absent := w.schedulers[0], w.schedulers[1], w.schedulers[2]
	w.makeLeader(a)
	requireSameTasks := w.watchTasks(web)
	absent.cutZooKeeper()
	for _, p := range absent.zookeeper {
		_ = p.Expire() // fails for the proxies that the session did not use
	}
	w.rollTo(built.perigee, b, a)
	leader := w.leader()
	epoch := w.epoch(leader)

	absent.restoreZooKeeper()
	eventually(t, "the returning standby exits", func() error {
		if absent.checkAlive() == nil {
			return errors.New("it runs")
		}
		return nil
	})
	require.Contains(t, absent.Stderr.String(), "a newer Perigee has raised the journal to layout 3")
	require.Same(t, leader, w.leader())
	require.Equal(t, epoch, w.epoch(leader), "the leader was not fenced")
	requireSameTasks()
}

func TestLastRelease_UpgradeWaitsForItsBackup(t *testing.T) {
	testtier.Require(t, testtier.All)
	t.Parallel()
	released, err := program.LastRelease("../..", releaseDir())
	require.NoError(t, err)
	w := beginOnRelease(t, released)
	w.stopWrites()
	upgraded, dir := w.schedulers[0], filepath.Join(t.TempDir(), "backups")
	upgraded.args = append(upgraded.args, "--journal-backup-dir", dir)
	w.rollTo(built.perigee, upgraded)
	require.NoError(t, os.Remove(dir))
	require.NoError(t, os.WriteFile(dir, nil, 0o600))
	for _, s := range w.others(upgraded) {
		s.end(syscall.SIGTERM)
	}
	eventually(t, "the scheduler says why it does not lead", func() error {
		status, err := upgraded.Scheduler(t.Context())
		if err == nil && !strings.Contains(status.NotWritable, "save a backup first") {
			err = fmt.Errorf("it says %q", status.NotWritable)
		}
		return err
	})
	layout, _, err := w.journal.conn.Get(w.journal.chroot + "/layout")
	require.NoError(t, err)
	require.Contains(t, string(layout), "layout 1")

	require.NoError(t, os.Remove(dir))
	require.Same(t, upgraded, w.leader())
	backups, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, backups, 1)
}

// The release restores the backup from before the upgrade into a new journal.
func TestLastRelease_GoBack(t *testing.T) {
	testtier.Require(t, testtier.All)
	t.Parallel()
	released, err := program.LastRelease("../..", releaseDir())
	require.NoError(t, err)
	w := beginOnRelease(t, released)
	requireSameTasks := w.watchTasks(web)
	w.upgradeAll()
	w.edit("this change is lost")
	w.stopWrites()
	backups := w.upgradeBackups()
	require.Len(t, backups, 1)

	w.goBack(released, backups[0])
	w.awaitReady(web, 3)
	requireSameTasks()
	job, err := w.leader().Job(t.Context(), idle)
	require.NoError(t, err)
	require.Equal(t, "true", job.Spec.Command)
}

// goBack restores a backup into a new journal, and starts a release on it.
func (w *world) goBack(released, backup string) {
	w.Helper()
	for _, s := range w.schedulers {
		s.end(syscall.SIGTERM)
		s.args[slices.Index(s.args, "--journal-url")+1] += "-back"
	}
	w.restore(released, backup)
	w.startAll(released)
}

// The release's executors leave no record on a volume, so only the replaced journal knows of the second version.
func TestLastRelease_RestoreKeepsAnOldVersionOffNewerData(t *testing.T) {
	testtier.Require(t, testtier.All)
	t.Parallel()
	released, err := program.LastRelease("../..", releaseDir())
	require.NoError(t, err)
	w := beginOnRelease(t, released)
	w.stopWrites()
	w.storeSecret()
	w.useVolume(1)
	backup := w.saveBackup()
	w.useVolume(2)

	w.upgradeFrom(backup)
	volumes, err := w.leader().Volumes(t.Context(), client.VolumeFilter{})
	require.NoError(t, err)
	require.Len(t, volumes.Items, 1)
	require.Contains(t, volumes.Items[0].Problem, "perigee volume accept "+volumes.Items[0].ID)
	w.useVolume(2)
}

// The record on the volume is of the second version, although the release has since started the third.
func TestLastRelease_VolumeOpensAfterGoingBackAndForth(t *testing.T) {
	testtier.Require(t, testtier.All)
	t.Parallel()
	released, err := program.LastRelease("../..", releaseDir())
	require.NoError(t, err)
	w := beginOnRelease(t, released)
	w.stopWrites()
	w.storeSecret()
	w.useVolume(1)
	w.upgradeAll()
	w.useVolume(2)

	w.goBack(released, w.upgradeBackups()[0])
	w.useVolume(3)
	w.upgradeAll()
	w.useVolume(4)
}

func releaseDir() string { return filepath.Join(built.dir, program.UniqueName("release")) }

// beginOnRelease starts a world with the perigee of a release.
func beginOnRelease(t *testing.T, released string) *world {
	w := newStoppedWorld(t, sharedZooKeeper(t), shared.Chroot(t))
	dir := filepath.Join(built.dir, program.UniqueName("schedulers"))
	require.NoError(t, os.Mkdir(dir, 0o700))
	key := filepath.Join(dir, "key")
	require.NoError(t, os.WriteFile(key, []byte(secrets.NewKey()+"\n"), 0o600))
	for _, s := range w.schedulers {
		s.binary = released
		s.args = append(s.args, "--secrets-key", key)
		s.args[slices.Index(s.args, "--history-url")+1] = "sqlite://" + filepath.Join(dir, s.name+".db")
		i := slices.Index(s.args, "--executor-url") // without it, each version serves its own executor
		s.args = slices.Delete(s.args, i, i+2)
	}
	w.begin()
	return w
}

// upgradeBackups returns the backups that the schedulers have saved beside their histories.
func (w *world) upgradeBackups() []string {
	args := w.schedulers[0].args
	dir := filepath.Dir(strings.TrimPrefix(args[slices.Index(args, "--history-url")+1], "sqlite://"))
	all, err := filepath.Glob(filepath.Join(dir, "*.backup"))
	require.NoError(w, err)
	return all
}

// requireRefusal stops a scheduler, and checks that another program does not start in its place.
func (w *world) requireRefusal(s *scheduler, binary, reason string) {
	w.Helper()
	s.end(syscall.SIGTERM)
	ctx, cancel := context.WithTimeout(w.Context(), timeout)
	defer cancel()
	output, err := exec.CommandContext(ctx, binary, append(s.args, "--api-listen", s.listen)...).CombinedOutput()
	require.Error(w, err)
	require.Contains(w, string(output), reason)
}

// watchTasks returns a function that checks that the services still have the same tasks and processes.
func (w *world) watchTasks(jobs ...string) (requireSame func()) {
	w.Helper()
	before, checks := map[string][]string{}, map[string]func() error{}
	for _, job := range jobs {
		before[job], checks[job] = w.liveTasks(job)
	}
	return func() {
		w.Helper()
		for _, job := range jobs {
			now, _ := w.liveTasks(job)
			require.Equal(w, before[job], now, "tasks of %s were replaced", job)
			require.NoError(w, checks[job]())
		}
	}
}

const (
	db       = "shop/prod/db"
	password = "open sesame"
)

func (w *world) storeSecret() {
	w.Helper()
	request := api.SecretRequest{Fields: map[string]string{"password": password}}
	_, err := w.leader().SetSecret(w.Context(), "shop/db", request, client.WriteOptions{})
	require.NoError(w, err)
}

// withSecret makes a task fail unless it gets the stored secret.
func withSecret(spec *api.Spec) *api.Spec {
	spec.Secrets = map[string]api.Secret{"PASSWORD": {From: "db#password"}}
	spec.Command = fmt.Sprintf(`test "$PASSWORD" = %q || exit; %s`, password, spec.Command)
	return spec
}

// holdWorkflow starts a workflow whose first task waits. finish lets it go on, and checks that each task ran once.
func (w *world) holdWorkflow() (finish func()) {
	w.Helper()
	const job = "shop/prod/report"
	gate := filepath.Join(effectsDir(), program.UniqueName("gate"))
	task := func(command string, needs ...string) *api.WorkflowTask {
		spec := withSecret(&api.Spec{Command: w.effects.appendCommand() + "; " + command, Resources: small()})
		return &api.WorkflowTask{Spec: *spec, Needs: needs}
	}
	w.put(&api.Spec{Job: job, Kind: api.KindWorkflow, Tasks: map[string]*api.WorkflowTask{
		"extract": task("until test -e " + gate + "; do sleep 0.05; done"),
		"load":    task("true", "extract"),
	}})
	_, err := w.leader().StartRuns(w.Context(), job, []api.NewRun{{}}, client.WriteOptions{})
	require.NoError(w, err)
	eventually(w.T, "the first task is at work", func() error {
		if len(w.effectsOf(api.PartKey(job, "extract"))) == 0 {
			return errors.New("it has not begun")
		}
		return nil
	})
	return func() {
		w.Helper()
		require.NoError(w, os.WriteFile(gate, nil, 0o644))
		eventually(w.T, "the workflow succeeds", func() error {
			runs, err := w.runs(job)
			if err == nil && runs[0].State != "succeeded" {
				err = fmt.Errorf("it is %s: %s", runs[0].State, runs[0].Reason)
			}
			return err
		})
		require.Len(w, w.effectsOf(api.PartKey(job, "extract")), 1)
		require.Len(w, w.effectsOf(api.PartKey(job, "load")), 1)
	}
}

// useVolume deploys a service for the nth time, with a larger volume and more CPUs. It runs only on the earlier data.
func (w *world) useVolume(n int) {
	w.Helper()
	spec := withSecret(w.service(db, 1, ""))
	spec.Command = fmt.Sprintf("touch data/%d; test $(ls data/ | wc -l) = %[1]d || exit; %s", n, spec.Command)
	spec.Health = &api.Health{Command: &api.CommandCheck{Command: "true"}, Timeout: api.Duration(timeout)}
	spec.Resources.CPUs = float64(n) / 100
	spec.Volumes = []api.Volume{{Name: "data", Path: "data", Size: api.Bytes(n) * api.MiB}}
	w.awaitDeployed(db, w.put(spec).Deploy)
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
		task, err := w.leader().Task(w.Context(), e.task)
		require.NoError(w, err)
		wantProtocol := api.ProtocolUnversioned
		if perigee == built.perigee {
			wantProtocol = api.ProtocolCurrent
		}
		require.Equal(w, wantProtocol, task.Executor.Protocol)
		var out bytes.Buffer
		_, err = w.leader().Exec(w.Context(), e.task,
			api.Exec{Command: []string{"printenv", "PERIGEE_TASK"}, Reason: "test"},
			client.ExecStreams{Out: &out, Err: &out})
		require.NoError(w, err)
		require.Equal(w, e.task+"\n", out.String())
	}
}
