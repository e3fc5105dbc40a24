package browser

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/chromium"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal/file"
	"github.com/perigee-sched/perigee/scheduler/store/journal/journaltest"
)

// remark is the text that objects and colleagues have, and that forms show.
const remark = "<blink>theirs"

// scene has the objects of one form, which are all called name.
type scene struct {
	*e2e.World
	*formSite
	tab       *chromium.Tab
	began     time.Time
	name, job string
	id        string             // of the object, if the scheduler has chosen it
	host      string             // of its volume
	calls     atomic.Int32       // of its webhook
	versions  int                // of its job
	epoch     uint64             // when it began
	checks    map[time.Time]bool // of the repository
}

func (s *formSite) newScene(t *testing.T) *scene {
	s.scenes++
	w := e2e.NewWorld(t, s.scheduler.URL)
	w.Client, w.Team = s.admin, fmt.Sprint("t", s.scenes)
	t.Cleanup(w.RemoveAll)
	return &scene{World: w, formSite: s, tab: s.signedIn.In(t), name: w.Team, job: w.Team + "/prod/app",
		checks: map[time.Time]bool{}, began: time.Now()}
}

// ok checks the result of a write.
func (s *scene) ok(_ any, err error) {
	s.Helper()
	require.NoError(s, err)
}

// countWrites returns the number of changes that the audit log has for an idempotency key.
func (s *scene) countWrites(key string) (n int) {
	page, err := s.Audit(s.Ctx, api.HistoryFilter{Limit: 20})
	require.NoError(s, err)
	for _, entry := range page.Items {
		if strings.HasPrefix(entry.Key, key) {
			n++
		}
	}
	return n
}

// awaitRecorded waits until an event or an entry of the audit log since the scene began has a text.
func (s *scene) awaitRecorded(text string) {
	require.EventuallyWithT(s, func(t *assert.CollectT) {
		since := api.HistoryFilter{From: s.began}
		events, err := s.PastEvents(s.Ctx, since)
		require.NoError(t, err)
		writes, err := s.Audit(s.Ctx, since)
		require.NoError(t, err)
		encoded, err := json.Marshal([]any{events.Items, writes.Items})
		require.NoError(t, err)
		var values any
		require.NoError(t, json.Unmarshal(encoded, &values))
		require.Contains(t, fmt.Sprint(values), text)
	}, e2e.Timeout, 20*time.Millisecond)
}

// restart restarts the scheduler, and calls whileDown in between.
func (s *scene) restart(whileDown func()) {
	require.NoError(s, s.scheduler.End(s.Ctx, syscall.SIGTERM))
	whileDown()
	require.NoError(s, s.scheduler.Start(s.Ctx, strings.TrimPrefix(s.scheduler.URL, "http://")))
}

// fillIn replaces NAME and HOST by those of the scene.
func (s *scene) fillIn(text string) string {
	return strings.NewReplacer("NAME", s.name, "HOST", s.host).Replace(text)
}

// The fields of specs. No agent has the CPUs for those that stay pending.
const (
	runningService = `"kind": "service", "command": "exec sleep 1000", "ready": {"after": "0s"},
		"stop": {"drain": "0s"}, "resources": {"cpus": 0.01, "memory": "16MiB"}`
	idleService = `"kind": "service", "command": "true", "instances": 0, "health": {"command": {"command": "true"}},
		"resources": {"cpus": 1000, "memory": "16MiB"}`
	pendingService = `"kind": "service", "command": "true", "resources": {"cpus": 1000, "memory": "16MiB"}`
	pendingBatch   = `"kind": "batch", "command": "true", "parameters": {"text": {"default": ""}},
		"resources": {"cpus": 1000, "memory": "16MiB"}`
	pendingWorkflow = `"kind": "workflow", "schedule": {"cron": "0 0 1 * *"},
		"tasks": {"load": {"command": "true", "resources": {"cpus": 1000, "memory": "16MiB"}}}`
	volume = `, "volumes": [{"name": "data", "path": "data", "size": "32MiB"}]`
)

// spec returns a new version of the scene's job.
func (s *scene) spec(fields string) *api.Spec {
	s.versions++
	spec, err := api.DecodeSpec(fmt.Appendf(nil, `{"job": %q, "labels": {"version": "v%d"}, %s}`, s.job, s.versions, fields))
	require.NoError(s, err)
	return spec
}

// deploy starts a deploy of a new version, and returns its number.
func (s *scene) deploy(fields string) uint32 {
	request := &api.DeployRequest{Spec: s.spec(fields)}
	request.Message = remark
	d, err := s.StartDeploy(s.Ctx, request, anyhow)
	require.NoError(s, err)
	return d.Number
}

func (s *scene) deployIdle() { s.AwaitDeployEnd(s.job, s.deploy(idleService), api.DeploySucceeded) }
func (s *scene) deployRunning() {
	s.AwaitDeployEnd(s.job, s.deploy(runningService), api.DeploySucceeded)
}
func (s *scene) pause() { s.ok(s.PauseJob(s.Ctx, s.job, remark, anyhow)) }

// createVolume leaves a volume of a paused job.
func (s *scene) createVolume() {
	s.AwaitDeployEnd(s.job, s.deploy(runningService+volume), api.DeploySucceeded)
	s.pause()
	s.Await(s.job, "no task uses the volume", func() bool {
		page, err := s.Volumes(s.Ctx, client.VolumeFilter{Job: s.job})
		require.NoError(s, err)
		s.id, s.host = page.Items[0].ID, page.Items[0].Host
		return page.Items[0].Task == ""
	})
}

// store adds a record to the journal, for a state that takes days, a disaster or a bug to come about.
func (s *scene) store(key string, m record.Message) {
	s.restart(func() {
		journal, err := file.Open(filepath.Join(e2e.Built.Dir, "journal-"+s.scheduler.Name), file.Options{})
		require.NoError(s, err)
		journaltest.PutRecord(s, journal, key, m)
	})
}

func (s *scene) quarantine() {
	s.store(record.QuarantineKey("job", s.job), &record.Quarantine{Kind: "job", Name: s.job, Reason: remark, At: 1})
}

func (s *scene) storeDeadLetter() {
	at := &record.Position{Incarnation: "earlier", Index: 1}
	s.store(record.DeadLetterKey(s.id, at), &record.DeadLetter{Webhook: s.id, At: at, Type: "run.failed", Job: s.job})
}

// storeVolume gives a paused job a volume on an agent that is gone.
func (s *scene) storeVolume(openings *record.VolumeOpenings) {
	s.deploy(pendingService + volume)
	s.ok(s.CancelDeploy(s.Ctx, s.job, 1, "", anyhow))
	s.pause()
	s.id = s.name + ".data"
	s.store(record.VolumeKey(s.job, s.id), &record.Volume{
		Id: s.id, Job: s.job, Name: "data", State: record.VolumeState_VOLUME_STATE_READY, Size: 32 << 20, Used: true,
		Agent: "gone", Host: "gone.invalid", UnreachableAt: 1, Openings: openings,
	})
}

// awaitLeader returns the epoch of the leader, once the schedulers agree on it.
func (s *scene) awaitLeader() (epoch uint64) {
	require.Eventually(s, func() bool {
		all, err := s.Schedulers(s.Ctx)
		if err != nil || len(all) != 2 || all[0].Role != "leader" || all[0].Epoch != all[1].Epoch {
			return false
		}
		epoch = all[0].Epoch
		return all[1].Leader == all[0].Address
	}, e2e.Timeout, 20*time.Millisecond)
	return epoch
}

func (s *scene) countNewEpochs() int { return int(s.awaitLeader() - s.epoch) }

// countNewChecks returns how many calls after the first have found that the repository was checked again.
func (s *scene) countNewChecks() int {
	r, err := s.Repository(s.Ctx, "git")
	require.NoError(s, err)
	s.checks[r.CheckedAt.UTC()] = true
	return len(s.checks) - 1
}
