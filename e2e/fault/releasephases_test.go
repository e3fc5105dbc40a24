package fault

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// heldDeploy is the second deploy of a service with two instances, held in a phase.
type heldDeploy struct {
	name   string
	update string // JSON fields
	enter  func(*heldService)
	leave  func(*heldService) // if it takes more than passing all checks
	serves uint32             // the deploy that serves in the end
}

// heldPrefix begins the names of their jobs.
const heldPrefix = "phases/prod/"

const blueGreen = `"strategy":"blue-green","keep":"1h"`

func canaryStep(fields string) string {
	return `"strategy":"canary","steps":[{"instances":1,` + fields + `}]`
}

func heldDeploys(gate string) []heldDeploy {
	until := func(phase api.RolloutPhase) func(*heldService) {
		return func(s *heldService) {
			s.deploy(2)
			s.awaitPhase(phase)
		}
	}
	stuck, promote := (*heldService).deployStuck, (*heldService).promote
	return []heldDeploy{
		{"before", `"before":{"command":"until test -e $FLAGS/open; do sleep 1; done"}`, until(api.PhaseBefore), nil, 2},
		{"rolling", `"batch":[1]`, stuck, nil, 2},
		{"stop-first", `"batch":[1],"stop_first":true`, stuck, nil, 2},
		{"paused", `"batch":[1]`, (*heldService).deployAndPause, (*heldService).resume, 2},
		{"baking", canaryStep(`"bake":"1h","checks":{"healthy":true}`), until(api.PhaseBaking), promote, 2},
		{"gate", canaryStep(`"checks":{"gate":{"url":"` + gate + `"}}`), until(api.PhaseGate), promote, 2},
		{"promotion", canaryStep(`"manual":true`), until(api.PhasePromotion), promote, 2},
		{"returning", `"batch":[1]`, (*heldService).rollBackIntoStuck, nil, 1},
		{"unswitched", `"strategy":"blue-green","keep":"1s"`, stuck, nil, 2},
		{"keeping", blueGreen, until(api.PhaseKeeping), (*heldService).rollBack, 1},
		{"switching-back", blueGreen, (*heldService).switchBackToUnready, nil, 1},
		{"replaced", `"batch":[1]`, (*heldService).replaceStuck, nil, 3},
		{"replaced-set", `"strategy":"blue-green","keep":"1s"`, (*heldService).replaceStuck, nil, 3},
	}
}

// withoutInstanceRecords is the last release that infers the version of an instance from its ended tasks.
const withoutInstanceRecords = "a514cb21"

func TestLastRelease_DeploysFinishAfterAnUpgrade(t *testing.T) {
	testtier.Require(t, testtier.All)
	t.Parallel()
	released, err := program.LastRelease("../..", releaseDir())
	require.NoError(t, err)
	finishDeploysOf(t, released, (*world).upgradeAll)
}

func TestInstanceRecords_DeploysFinishAfterAnUpgrade(t *testing.T) {
	testtier.Require(t, testtier.All)
	t.Parallel()
	released, err := program.Release("../..", withoutInstanceRecords, releaseDir())
	require.NoError(t, err)
	finishDeploysOf(t, released, (*world).upgradeStopped)
}

func TestInstanceRecords_DeploysFinishAfterARestore(t *testing.T) {
	testtier.Require(t, testtier.All)
	t.Parallel()
	released, err := program.Release("../..", withoutInstanceRecords, releaseDir())
	require.NoError(t, err)
	finishDeploysOf(t, released, (*world).upgradeByRestore)
}

func (w *world) upgradeAll() { w.rollTo(built.perigee, w.schedulers...) }

// upgradeStopped upgrades from a release before the last one, which has to stop first.
func (w *world) upgradeStopped() {
	w.requireRefusal(w.schedulers[0], built.perigee, "older than the previous release")
	for _, s := range w.schedulers[1:] {
		s.end(syscall.SIGTERM)
	}
	w.startAll(built.perigee)
}

// upgradeByRestore lets this version restore a backup that the schedulers' version has made.
func (w *world) upgradeByRestore() { w.upgradeFrom(w.saveBackup()) }

// saveBackup returns a backup that the leader's version has made.
func (w *world) saveBackup() string {
	leader, backup := w.leader(), filepath.Join(w.TempDir(), "backup")
	require.NoError(w, program.Command(".", nil, leader.binary, "state", "backup", backup, "--api", leader.url))
	return backup
}

// upgradeFrom replaces the journal with a backup, and starts this version on it.
func (w *world) upgradeFrom(backup string) {
	for _, s := range w.schedulers {
		s.end(syscall.SIGTERM)
	}
	w.restore(built.perigee, backup, "--replace")
	w.startAll(built.perigee)
}

// restore restores a backup into the schedulers' journal.
func (w *world) restore(binary, backup string, flags ...string) {
	w.Helper()
	args, settings := append([]string{"state", "restore", backup, "--yes"}, flags...), w.schedulers[0].args
	for _, flag := range []string{"--config", "--cluster", "--mesos-master", "--journal-url", "--journal-credentials"} {
		args = append(args, flag, settings[slices.Index(settings, flag)+1])
	}
	require.NoError(w, program.Command(".", nil, binary, args...))
}

func (w *world) startAll(binary string) {
	w.Helper()
	for _, s := range w.schedulers {
		s.binary = binary
		s.start()
	}
	w.awaitLeader(nil)
}

// beginHeld deploys a service, and holds its second deploy.
func (w *world) beginHeld(held heldDeploy) *heldService {
	w.Helper()
	s := &heldService{w: w, heldDeploy: held, job: heldPrefix + held.name,
		flags: filepath.Join(effectsDir(), program.UniqueName("flags"))}
	require.NoError(w, os.Mkdir(s.flags, 0o755))
	s.deploy(1)
	w.awaitDeployed(s.job, 1)
	s.enter(s)
	return s
}

// finishDeploysOf lets a release begin a deploy for each phase, and finishes them after an upgrade.
func finishDeploysOf(t *testing.T, released string, upgrade func(*world)) {
	gate := httptest.NewServer(http.NotFoundHandler())
	defer gate.Close()
	w := beginOnRelease(t, released)
	w.stopWrites()
	var services []*heldService
	for _, held := range heldDeploys(gate.URL) {
		services = append(services, w.beginHeld(held))
	}
	before := map[string][]string{}
	for _, s := range services {
		before[s.job] = s.keptTasks()
	}

	upgrade(w)

	for _, s := range services {
		if isHeld := s.serves != 3; isHeld { // nothing holds a replacing deploy
			require.Equal(t, before[s.job], s.keptTasks(), "the upgrade changes no task of %s", s.job)
		}
		s.setFlag("open")
		if s.leave != nil {
			s.leave(s)
		}
	}
	for _, s := range services {
		s.requireFinished()
	}
}

// heldService has a readiness check that fails while the flag VERSION.INSTANCE is set, until the flag "open" is.
type heldService struct {
	heldDeploy
	w     *world
	job   string
	flags string // directory
}

func (s *heldService) setFlag(name string) {
	require.NoError(s.w, os.WriteFile(filepath.Join(s.flags, name), nil, 0o644))
}

func (s *heldService) must(_ any, err error) {
	s.w.Helper()
	require.NoError(s.w, err, s.job)
}

func (s *heldService) deploy(version int) {
	update := s.update
	if version == 1 {
		update = ""
	}
	spec, err := api.DecodeSpec(fmt.Appendf(nil, `{"job":%q,"kind":"service","instances":2,
		"command":%q,"env":{"FLAGS":%q},"resources":{"cpus":0.01,"memory":"16MiB"},"update":{%s},
		"ready":{"interval":"1s","command":{"command":"test -e $FLAGS/open || test ! -e $FLAGS/%d.$PERIGEE_INSTANCE"}}}`,
		s.job, s.w.effects.appendCommand()+"; exec sleep 1000000", s.flags, update, version))
	require.NoError(s.w, err)
	request := &api.DeployRequest{Spec: spec, Replace: true}
	s.must(s.w.leader().StartDeploy(s.w.Context(), request, client.WriteOptions{}))
}

func (s *heldService) deployStuck() {
	s.setFlag("2.1")
	s.deploy(2)
	s.awaitUnready(2, 1)
}

func (s *heldService) deployAndPause() {
	s.deployStuck()
	s.must(s.w.leader().PauseDeploy(s.w.Context(), s.job, 2, "", client.WriteOptions{}))
}

func (s *heldService) replaceStuck() {
	s.deployStuck()
	s.deploy(3)
}

func (s *heldService) rollBackIntoStuck() {
	s.deployStuck()
	s.setFlag("1.0")
	s.rollBack()
	s.awaitUnready(1, 0)
}

func (s *heldService) switchBackToUnready() {
	s.deploy(2)
	s.awaitPhase(api.PhaseKeeping)
	for instance := range 2 {
		s.setFlag(fmt.Sprint("1.", instance))
		s.awaitUnready(1, instance)
	}
	s.rollBack()
	s.awaitPhase(api.PhaseReturning)
}

func (s *heldService) resume() {
	s.must(s.w.leader().ResumeDeploy(s.w.Context(), s.job, 2, "", client.WriteOptions{}))
}

func (s *heldService) promote() {
	s.must(s.w.leader().PromoteDeploy(s.w.Context(), s.job, 2, false, client.WriteOptions{}))
}

func (s *heldService) rollBack() {
	s.must(s.w.leader().Rollback(s.w.Context(), s.job, api.RollbackRequest{}, client.WriteOptions{}))
}

// tasks returns the live tasks that are not stopping.
func (s *heldService) tasks() []api.Task {
	page, err := s.w.leader().Tasks(s.w.Context(), client.TaskFilter{Job: s.job})
	require.NoError(s.w, err)
	return slices.DeleteFunc(page.Items, func(t api.Task) bool { return t.Stopping != "" })
}

func (s *heldService) keptTasks() (ids []string) {
	for _, t := range s.tasks() {
		ids = append(ids, t.ID)
	}
	return ids
}

func (s *heldService) awaitUnready(deploy uint32, instance int) {
	const failuresUntilUnready = 3
	isUnready := func(t api.Task) bool {
		hasFailed := t.ReadyCheck != "" && (t.ReadyAt == nil || t.ReadyFailures >= failuresUntilUnready)
		return t.Deploy == deploy && *t.Instance == instance && hasFailed
	}
	eventually(s.w.T, s.job+" has its unready task", func() error {
		if tasks := s.tasks(); !slices.ContainsFunc(tasks, isUnready) {
			return fmt.Errorf("none of %d tasks is", len(tasks))
		}
		return nil
	})
}

func (s *heldService) awaitDeploy(number uint32, desc string, cond func(*api.Deploy) bool) {
	eventually(s.w.T, s.job+" is "+desc, func() error {
		d, err := s.w.leader().Deploy(s.w.Context(), s.job, number)
		if err == nil && !cond(d) {
			return fmt.Errorf("it is %s (%s): %+v", d.State, d.Reason, d.Rollout)
		}
		return err
	})
}

func (s *heldService) awaitPhase(phase api.RolloutPhase) {
	s.awaitDeploy(2, string(phase), func(d *api.Deploy) bool { return d.Rollout != nil && d.Rollout.Phase == phase })
}

func (s *heldService) requireFinished() {
	last, state := s.serves, api.DeploySucceeded
	if s.serves == 1 {
		last, state = 2, api.DeployRolledBack
	}
	s.awaitDeploy(last, string(state), func(d *api.Deploy) bool { return d.State == state && d.Rollout == nil })
	s.w.awaitReady(s.job, 2)
	for _, t := range s.tasks() {
		require.Equal(s.w, s.serves, t.Deploy, s.job)
	}
}
