package daemon_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/gittest"
)

const (
	oldName = "shop/prod/old"
	newName = "shop/prod/new"
)

func cronFile(job, command string) string {
	return strings.Replace(batchFile(job, command), "batch", "cron", 1) + "schedule: {cron: '0 3 * * *'}\n"
}

func scheduledWorkflowFile(job, command string) string {
	return "job: " + job + "\nkind: workflow\nschedule: {cron: '0 3 * * *'}\n" +
		"tasks: {load: {command: " + command + ", resources: {cpus: 0.1, memory: 64MiB}}}\n"
}

// renameWorld is a scheduler that follows a repository, from which it has deployed oldName.
type renameWorld struct {
	*testing.T
	git     *gittest.Repository
	p       *process
	restart func()
}

func beginRename(t *testing.T, file string) *renameWorld {
	s, w := beginGroupWithTaskTime(t, 0, 0), &renameWorld{T: t, git: gittest.New(t)}
	settings := withRepositories(t, "shop: {url: '"+w.git.URL()+"', every: 24h, teams: [shop]}\n")
	w.git.Commit("Begin", map[string]string{"old.yaml": file, "b.yaml": batchFile("shop/prod/b", "./b")})
	w.p = s.start(settings)
	w.restart = func() {
		w.p.stop()
		w.p = s.start(settings)
	}
	require.Empty(t, w.p.checkRepository("shop").Trouble())
	return w
}

func (w *renameWorld) sync(files map[string]string) (trouble string) {
	w.git.Commit("Change", files)
	return w.p.checkRepository("shop").Trouble()
}

func (w *renameWorld) isPaused(name string) bool {
	job, err := w.p.Job(w.Context(), name)
	require.NoError(w, err)
	return job.Paused
}

func TestRename_PausesTheOldJobUntilItReturns(t *testing.T) {
	for kind, file := range map[string]func(job, command string) string{
		"cron": cronFile, "workflow": scheduledWorkflowFile,
	} {
		bubble.RunSubtest(t, kind, func(t *testing.T) {
			w := beginRename(t, file(oldName, "./tick"))
			require.Empty(t, w.sync(map[string]string{"old.yaml": "", "new.yaml": file(newName, "./tick")}))
			require.True(t, w.isPaused(oldName))
			require.False(t, w.isPaused(newName))

			w.restart()
			require.Empty(t, w.sync(map[string]string{"new.yaml": "", "old.yaml": file(oldName, "./tick")}))
			require.False(t, w.isPaused(oldName))
			require.True(t, w.isPaused(newName))
		})
	}
}

func TestRename_NeedsAScheduledJobThatIsAddedAtTheSameTime(t *testing.T) {
	removal, addition := map[string]string{"old.yaml": ""}, map[string]string{"new.yaml": cronFile(newName, "./tick")}
	for name, syncs := range map[string][]map[string]string{
		"removed first": {removal, addition},
		"added first":   {addition, removal},
		"no schedule":   {{"old.yaml": batchFile(newName, "./tick")}},
	} {
		bubble.RunSubtest(t, name, func(t *testing.T) {
			w := beginRename(t, cronFile(oldName, "./tick"))
			for _, files := range syncs {
				w.sync(files)
			}
			require.False(t, w.isPaused(oldName))
		})
	}
}

func TestRename_WaitsForTheNewJob(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := beginRename(t, cronFile(oldName, "./tick"))
		w.git.Commit("Remove", map[string]string{"old.yaml": ""})
		require.NotEmpty(t, w.sync(map[string]string{"new.yaml": cronFile(newName, "./tick") + "typo: 1\n"}))
		require.False(t, w.isPaused(oldName), "the commit is rejected")

		slow := serviceFile("shop/prod/a", "1") + "ready: {after: 1m}\n---\n"
		w.sync(map[string]string{"new.yaml": slow + cronFile(newName, "./tick")})
		require.False(t, w.isPaused(oldName), "its group has yet to reach the new job")
		w.restart()
		w.p.eventually("the old job is paused", func() bool { return w.isPaused(oldName) })
		require.False(t, w.isPaused(newName))
	})
}

func TestRename_IsUndoneIfItsGroupFails(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := beginRename(t, cronFile(oldName, "./tick"))
		failing := serviceFile("shop/prod/a", "1") + "constraints: ['rack = none']\nupdate: {deadline: 20s}\n"
		w.sync(map[string]string{"old.yaml": cronFile(newName, "./tick") + "---\n" + failing})
		w.p.eventually("the old job is paused", func() bool { return w.isPaused(oldName) })
		w.p.eventually("the old job is resumed", func() bool { return !w.isPaused(oldName) })

		w.sync(map[string]string{"old.yaml": cronFile(newName, "./tick")})
		w.p.eventually("the fix pauses it", func() bool { return w.isPaused(oldName) })
	})
}

func TestRename_OverrulesNobody(t *testing.T) {
	rename := map[string]string{"old.yaml": cronFile(newName, "./tick")}
	bubble.RunSubtest(t, "who resumes the old job", func(t *testing.T) {
		w := beginRename(t, cronFile(oldName, "./tick"))
		w.sync(rename)
		_, err := w.p.ResumeJob(t.Context(), oldName, client.WriteOptions{})
		require.NoError(t, err)
		w.restart()
		require.Contains(t, w.sync(map[string]string{"b.yaml": ""}), "its schedule still starts runs")
		require.False(t, w.isPaused(oldName))
	})
	bubble.RunSubtest(t, "who has paused it", func(t *testing.T) {
		w := beginRename(t, cronFile(oldName, "./tick"))
		_, err := w.p.PauseJob(t.Context(), oldName, "broken", client.WriteOptions{})
		require.NoError(t, err)
		w.sync(rename)
		w.sync(map[string]string{"old.yaml": cronFile(oldName, "./tick")})
		require.True(t, w.isPaused(oldName))
	})
}

func TestRename_LetsARunOfTheOldWorkflowEnd(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		stuck := func(job string) string {
			return scheduledWorkflowFile(job, "./tick, constraints: ['rack = none']") + "timeout: 20s\n"
		}
		w := beginRename(t, stuck(oldName))
		_, err := w.p.StartRuns(t.Context(), oldName, make([]api.NewRun, 1), client.WriteOptions{})
		require.NoError(t, err)
		w.sync(map[string]string{"old.yaml": stuck(newName)})
		require.False(t, w.isPaused(oldName))
		w.p.eventually("the old workflow is paused", func() bool { return w.isPaused(oldName) })
	})
}

func TestRename_PausesAWorkflowThatIsAlwaysBusy(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		busy := func(job string) string {
			file := scheduledWorkflowFile(job, "./tick, constraints: ['rack = none']") + "timeout: 70s\n"
			return strings.Replace(file, "0 3 * * *", "* * * * *", 1)
		}
		w := beginRename(t, busy(oldName))
		bubble.Advance(90 * time.Second)
		w.sync(map[string]string{"old.yaml": busy(newName)})
		w.p.eventually("the old workflow is paused", func() bool { return w.isPaused(oldName) })
	})
}
