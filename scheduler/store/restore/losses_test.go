package restore

import (
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
	"github.com/perigee-sched/perigee/scheduler/store/journal/file"
)

const (
	dbJob   = "shop/prod/db"
	loadJob = "shop/prod/load"
)

// newBusyWorld has one of each thing that a restore can take back.
func newBusyWorld(t *testing.T) *world {
	w := newWorld(t)
	w.job(dbJob, `"kind":"service","volumes":[{"name":"data","path":"data","size":"1GiB"}]`)
	w.volume("abcd-000001")
	w.job(loadJob, `"kind":"batch"`)
	w.run(record.RunState_RUN_STATE_ACTIVE)
	w.task("abcd-000002", loadJob, record.TaskState_TASK_STATE_RUNNING, func(t *record.Task) { t.Run = "r1" })
	w.put(record.TokenKey("t1"), &record.Token{Id: "t1"})
	w.put(record.TokenKey("expired"), &record.Token{Id: "expired", ExpiresAt: 1})
	w.put(record.KeySigningKeys, &record.SigningKeys{Keys: []*record.SigningKey{{Id: "k1"}}})
	w.put(record.JobGrantsKey("shop"),
		&record.JobGrants{Team: "shop", Grants: []*record.JobGrant{{Job: loadJob, Team: "web", Role: "viewer"}}})
	return w
}

func (w *world) volume(lastTask string) {
	w.put(record.VolumeKey(dbJob, "v1"), &record.Volume{Id: "v1", Job: dbJob, Name: "data", Agent: "a1", Host: "h1",
		State: record.VolumeState_VOLUME_STATE_READY, Task: lastTask})
}

func (w *world) run(state record.RunState) {
	w.put(record.RunKey(loadJob, "r1"),
		&record.Run{Job: loadJob, Id: "r1", Deploy: 1, State: state, Task: "abcd-000002"})
}

// journalWith returns the configuration of a journal with a state, which may be nil.
func (w *world) journalWith(state *world) *config.Server {
	c, _, err := config.LoadServer("", nil, nil)
	require.NoError(w, err)
	dir := filepath.Join(w.TempDir(), "journal")
	c.Journal.URL = "file://" + dir
	if state == nil {
		return c
	}
	j, err := file.Open(dir, file.Options{})
	require.NoError(w, err)
	at, err := j.Lead(w.Context(), new(contents.State))
	require.NoError(w, err)
	entry := &record.Entry{Epoch: at.Epoch, Index: at.Index}
	for key, value := range state.Records("") {
		entry.Puts = append(entry.Puts, &record.Put{Key: key, Value: value})
	}
	require.NoError(w, j.Append(w.Context(), []*record.Entry{entry}))
	require.NoError(w, j.Close())
	return c
}

// previewWarnings returns the warnings of an offline restore into a journal with the replaced state, which may be nil.
func (w *world) previewWarnings(replaced *world) string {
	plan, err := Run(w.Context(), Options{Config: w.journalWith(replaced), Log: slog.New(slog.DiscardHandler),
		State: w.State, Offline: true, Replace: true, DryRun: true})
	require.NoError(w, err)
	require.Contains(w, plan.Warnings[0], "Mesos was not queried")
	return strings.Join(plan.Warnings[1:], "\n")
}

func TestRun_DoesNotWarnOfWhatItKeeps(t *testing.T) {
	t.Parallel()
	backup, later := newBusyWorld(t), newBusyWorld(t)
	later.volume("abcd-000004")
	later.run(record.RunState_RUN_STATE_SUCCEEDED)
	later.Delete(record.TaskKey("abcd-000002"))
	later.put(record.TokenKey("t1"), &record.Token{Id: "t1", RevokedAt: 1})
	later.Delete(record.JobGrantsKey("shop"))
	require.Empty(t, backup.previewWarnings(later))
}

func TestRun_WarnsOfUnknownChanges(t *testing.T) {
	t.Parallel()
	require.Empty(t, newWorld(t).previewWarnings(nil))
	backup, restored := newBusyWorld(t), newBusyWorld(t)
	restored.put(record.KeyCluster, &record.Cluster{Incarnation: "efgh"})
	for _, replaced := range []*world{nil, restored} {
		warnings := backup.previewWarnings(replaced)
		require.Regexp(t, "volume exec.*shop/prod/db/0 on h1", warnings)
		require.Regexp(t, "if they have ended.*shop/prod/load/r1", warnings)
		require.Contains(t, warnings, "perigee audit list")
	}
}

func TestLosses_OmitTheTasksThatMesosKnows(t *testing.T) {
	t.Parallel()
	warnings := func(view *MesosView) string {
		r := restorer{Options: Options{State: newBusyWorld(t).State}, plan: &Plan{}, view: view}
		r.warnOfLosses(&keeper{state: r.State})
		return strings.Join(r.plan.Warnings, "\n")
	}
	require.Contains(t, warnings(&MesosView{}), dbJob, "a new master has forgotten the ended tasks")
	require.NotContains(t, warnings(&MesosView{
		Tasks: []MesosTask{{ID: "abcd-000002"}},
		List:  core.Tasks{Tasks: []core.ListedTask{{ID: "abcd-000001", Volume: "v1"}}},
	}), "shop/prod")
}

func TestRun_WarnsThatATestClusterGetsNoVolumes(t *testing.T) {
	t.Parallel()
	c, _, err := config.LoadServer("", nil, nil)
	require.NoError(t, err)
	c.Journal.URL = "file://" + filepath.Join(t.TempDir(), "journal")
	o := Options{Config: c, Log: slog.New(slog.DiscardHandler), State: newBusyWorld(t).State,
		AsCluster: true, NewFramework: true, Offline: true, DryRun: true}
	o.Header.Cluster = "north"
	plan, err := Run(t.Context(), o)
	require.NoError(t, err)
	require.Contains(t, strings.Join(plan.Warnings, "\n"), "the persistent volumes stay with cluster north")
}
