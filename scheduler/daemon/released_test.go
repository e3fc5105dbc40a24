package daemon_test

import (
	"encoding/json"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/daemon"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
	"github.com/perigee-sched/perigee/scheduler/store/restore"
)

// archivesWithBackups are the suffixes of the archives that have a backup beside a journal in files.
var archivesWithBackups = []string{"files", "suspect", "quarantine"}

// unreleasedKinds are the kinds of records that no release writes yet. Each needs data in scripts/keepstate, and leaves
// this list with the next release.
var unreleasedKinds = []string{
	record.KeyLeaderships, record.PrefixRunGroup, record.PrefixSignOut, record.PrefixStageUser,
	record.PrefixUnrepaired, record.PrefixHeldMachine, record.PrefixHoldRequest, record.PrefixDedication,
}

func TestReleased_ArchivesHaveEveryKindOfRecord(t *testing.T) {
	t.Parallel()
	saved := map[string]bool{}
	for _, archive := range releasedArchives(t, archivesWithBackups...) {
		state, _ := unpackReleased(t, archive).readBackup()
		for key := range state.Records("") {
			kind := record.KindOf(key)
			require.NotEmpty(t, kind, "this version does not know the record %s of %s", key, archive)
			saved[kind] = true
		}
	}
	missing := slices.DeleteFunc(record.Kinds(), func(kind string) bool { return saved[kind] })
	require.ElementsMatch(t, unreleasedKinds, missing, "these kinds of records are in no archive")
}

// The journal and the history of each release open with all their facts, and no task is stopped or replaced.
func TestReleased_StateOpens(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "ZooKeeper, PostgreSQL")
	forEachArchive(t, func(r *releasedState) {
		before := r.readJournal()
		stop := r.lead()
		r.checkRepeatedRequest()
		r.waitForRepository()
		assert.Empty(r, r.releasedFacts().differences(factsOf(r.T, r.currentResponses())))
		r.checkTokens()
		r.checkInterruptedWork()
		r.checkUsageIsRecorded()
		stop()
		r.checkJournal(before)
	}, append([]string{"servers"}, archivesWithBackups...)...)
}

// The same holds for each release's backup, once it is restored.
func TestReleased_BackupIsRestored(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "files")
	forEachArchive(t, func(r *releasedState) {
		state, header := r.readBackup()
		require.NoError(r, contents.Verify(state))
		require.Equal(r, maps.Collect(r.readJournal().Records("")), maps.Collect(state.Records("")))
		require.NoError(r, os.RemoveAll(r.path("journal")))
		_, err := restore.Run(r.Context(), restore.Options{Config: r.config, Log: slog.New(slog.DiscardHandler),
			Mesos: daemon.MesosOptions, Offline: true, State: state, Header: header, By: "ann"})
		require.NoError(r, err)

		stop := r.lead()
		r.checkRepeatedRequest()
		r.waitForRepository()
		responses := r.currentResponses()
		// A restore gives pending tasks new IDs, and cancels the runs of workflows that have a teardown.
		changed := slices.Concat(pendingTaskIDs(r.Responses), pendingTaskIDs(responses), []string{withTeardown})
		require.Len(r, pendingTaskIDs(responses), len(pendingTaskIDs(r.Responses)))
		assert.Empty(r, r.releasedFacts().without(changed...).differences(factsOf(r.T, responses).without(changed...)))
		r.checkTokens()
		if state.Get(record.KeySuspect) == nil { // else the backup only shows a slow step, which is no failure
			r.checkInterruptedWork()
		}
		stop()
		r.checkJournal(state, changed...)
	}, archivesWithBackups...)
}

// withTeardown is the workflow whose run in progress has a teardown.
const withTeardown = "data/prod/export"

// currentResponses repeats the reads that the release has answered.
func (r *releasedState) currentResponses() map[string]any {
	responses := map[string]any{}
	for path := range r.Responses {
		responses[path] = r.get(path)
	}
	return responses
}

func pendingTaskIDs(responses map[string]any) (ids []string) {
	for _, task := range itemsOf(responses["/v1/tasks?ended=true&limit=1000"]) {
		if task["state"] == "pending" && !strings.HasPrefix(task["job"].(string), withTeardown) {
			ids = append(ids, task["id"].(string))
		}
	}
	return ids
}

// checkRepeatedRequest checks that a retry across the upgrade gets the first response, instead of taking effect again.
func (r *releasedState) checkRepeatedRequest() {
	first := r.Repeatable
	if first.Path == "" {
		return
	}
	req := r.request(http.MethodPost, first.Path, first.Body)
	req.Header.Set("Idempotency-Key", first.Key)
	var response struct{ Runs []string }
	require.NoError(r, r.send(req, &response))
	require.NotEmpty(r, response.Runs)
	assert.True(r, slices.Equal(first.Response.Runs, response.Runs), "the repeated request names other runs")
}

// waitForRepository waits until this version has compared the Git repository with its job, which must not redeploy it.
func (r *releasedState) waitForRepository() {
	if r.config.Repositories.File == "" {
		return
	}
	bubble.Eventually(r, "the repository is checked", func() bool {
		var repository struct {
			CheckedAt time.Time `json:"checked_at"`
			Jobs      []struct{ Sync string }
		}
		require.NoError(r, r.send(r.request(http.MethodGet, "/v1/repositories/jobs", ""), &repository))
		return repository.CheckedAt.After(r.At) && len(repository.Jobs) == 1 && repository.Jobs[0].Sync == "synced"
	})
}

// checkTokens checks that only the valid token authenticates, and that it sees only the history of its team, web.
func (r *releasedState) checkTokens() {
	for token, isValid := range r.Tokens {
		for _, kind := range []string{"tasks", "deploys", "events"} {
			req := r.request(http.MethodGet, "/v1/history/"+kind+"?limit=1000", "")
			req.Header.Set("Authorization", "Bearer "+token)
			var page json.RawMessage
			err := r.send(req, &page)
			if !isValid {
				assert.ErrorContains(r, err, "401")
				continue
			}
			require.NoError(r, err)
			assert.Contains(r, string(page), "web/prod/shop", kind)
			assert.NotRegexp(r, `\b(etl|app|data|store|git)/prod/`, string(page), kind)
		}
	}
}

// checkInterruptedWork checks that this version takes over what a killed leader has left.
func (r *releasedState) checkInterruptedWork() {
	if r.Quarantined == "" {
		return
	}
	bubble.Eventually(r, "the job is quarantined", func() bool {
		quarantines := itemsOf(r.get("/v1/quarantines"))
		return len(quarantines) == 1 && quarantines[0]["name"] == r.Quarantined
	})
	if r.DeferredRun == "" {
		return
	}
	bubble.Eventually(r, "the accepted runs are created", func() bool {
		runs := r.get("/v1/jobs/" + r.Accepted.Job + "/runs?limit=1000&group=" + r.Accepted.Group)
		return len(itemsOf(runs)) == r.Accepted.Runs
	})
	release := r.request(http.MethodPost, "/v1/quarantines/release", `{"name":"`+r.Quarantined+`"}`)
	require.NoError(r, r.send(release, new(any)))
	bubble.Eventually(r, "the deferred update ends the run", func() bool {
		var run struct{ State string }
		req := r.request(http.MethodGet, "/v1/jobs/"+r.Quarantined+"/runs/"+r.DeferredRun, "")
		return r.send(req, &run) == nil && run.State == "succeeded"
	})
}

func (r *releasedState) checkUsageIsRecorded() {
	if r.Quarantined != "" {
		return // the release has kept no history
	}
	bubble.Eventually(r, "usage is recorded in the upgraded history", func() bool {
		var totals struct{ Period struct{ Since *string } }
		require.NoError(r, r.send(r.request(http.MethodGet, "/v1/usage/totals", ""), &totals))
		return totals.Period.Since != nil
	})
}

// consumedKinds are the kinds of records that the next leader deletes once it has acted on them.
var consumedKinds = []string{record.KeySuspect, record.PrefixQuarantine, record.PrefixDeferred, record.PrefixAccepted,
	record.PrefixRecorder}

// checkJournal checks what the API does not show, in the journal that today's leader has left. It ignores the tasks and
// jobs that are expected to change.
func (r *releasedState) checkJournal(before *contents.State, changed ...string) {
	isUnchanged := func(name string) bool {
		return !slices.ContainsFunc(changed, func(text string) bool { return strings.Contains(name, text) })
	}
	after := r.readJournal()
	require.NoError(r, contents.Verify(after))
	for key := range before.Records("") {
		key = keyAfterMigration(key)
		if isUnchanged(key) && !slices.Contains(consumedKinds, record.KindOf(key)) {
			assert.NotNil(r, after.Get(key), "the record %s is lost", key)
		}
	}
	r.checkSecrets(after)

	// The scheduler had no Mesos. This is what it does once Mesos has confirmed the running tasks.
	view := viewOfRunningTasks(before)
	require.NotEmpty(r, view.Tasks)
	config := core.Config{
		ReplaceAfter: r.config.Defaults.UnreachableReplaceAfter.Millis(),
		MaxPending:   r.config.Limits.Pending,
	}
	outlook, err := restore.Predict(after, config, view, r.At)
	require.NoError(r, err)
	for _, task := range slices.Concat(outlook.Stopped, outlook.Killed, outlook.Missing) {
		if isUnchanged(task.Name) && !strings.HasPrefix(task.Name, r.Quarantined+"/") {
			r.Errorf("the task %s of %s does not keep running: %s", task.ID, task.Name, task.Note)
		}
	}
	for _, task := range outlook.Started {
		wasWaiting := before.Get(record.TaskKey(task.ID)) != nil || strings.HasPrefix(task.Name, r.Accepted.Job+"/")
		if !wasWaiting && isUnchanged(task.ID+" "+task.Name) {
			r.Errorf("a task is started for %s", task.Name)
		}
	}
}

// keyAfterMigration returns the key of the record that takes the place of a released one.
func keyAfterMigration(key string) string {
	if host, ok := strings.CutPrefix(key, record.PrefixHold); ok {
		return record.HeldMachineKey(host)
	}
	if area, ok := strings.CutPrefix(key, record.PrefixAreaHold); ok {
		return record.HoldRequestKey("", area, 1)
	}
	return key
}

func viewOfRunningTasks(state *contents.State) *restore.MesosView {
	view := &restore.MesosView{Agents: map[string]string{}}
	view.List.Agents = view.Agents
	for _, m := range state.Decoded() {
		task, ok := m.(*record.Task)
		if !ok || task.State != record.TaskState_TASK_STATE_RUNNING {
			continue
		}
		view.Agents[task.Agent] = task.Host
		view.Tasks = append(view.Tasks,
			restore.MesosTask{ID: task.Id, Name: task.Name(), Agent: task.Agent, State: core.MesosRunning})
		view.List.Tasks = append(view.List.Tasks,
			core.ListedTask{ID: task.Id, Name: task.Name(), Agent: task.Agent, State: core.MesosRunning})
	}
	return view
}

// checkSecrets checks that the key file decrypts every stored value, and the current ones to what was set.
func (r *releasedState) checkSecrets(state *contents.State) {
	if len(r.Secrets) == 0 {
		return
	}
	keys, err := secrets.Read(r.config.Secrets.Key)
	require.NoError(r, err)
	records, values := maps.Collect(state.Decoded()), map[string][]byte{}
	for key, m := range records {
		if sealed, ok := m.(*record.Sealed); ok {
			values[key], err = keys.Open(key, sealed)
			assert.NoError(r, err, key)
		}
	}
	for name, want := range r.Secrets {
		secret, ok := records[record.SecretKey(name)].(*record.Secret)
		require.True(r, ok, "the secret %s is lost", name)
		current := map[string][]byte{}
		for _, field := range secret.Versions[len(secret.Versions)-1].Fields {
			current[field.Name] = values[record.SealedKey(name, field.Name, field.Set)]
		}
		assert.Equal(r, want, current, name)
	}
}
