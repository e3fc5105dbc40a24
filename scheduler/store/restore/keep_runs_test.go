package restore

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	runActive    = record.RunState_RUN_STATE_ACTIVE
	runSucceeded = record.RunState_RUN_STATE_SUCCEEDED
)

// addRun adds a run with a task of the same ID.
func (w *world) addRun(r *record.Run) {
	r.Deploy, r.Task = cmp.Or(r.Deploy, 1), "abcd-"+r.Id
	state := record.TaskState_TASK_STATE_RUNNING
	if r.State.Terminal() {
		state, r.EndedAt = record.TaskState_TASK_STATE_FINISHED, backupTime.UnixMilli()
	}
	w.put(record.KeyOf(r), r)
	w.task(r.Task, r.Job, state, func(t *record.Task) { t.Run, t.Deploy, t.EndedAt = r.Id, r.Deploy, r.EndedAt })
}

func (w *world) runStates() (all []string) {
	for _, r := range recordsOf[*record.Run](w.State, record.PrefixRun) {
		all = append(all, fmt.Sprint(r.Id, " ", r.State.String()[len("RUN_STATE_"):]))
	}
	return all
}

// started returns the tasks that the first leader starts if Mesos has none.
func (w *world) started(now time.Time) (names []string) {
	out, err := Predict(w.State, core.Config{}, &MesosView{Agents: map[string]string{"a1": "h1"}}, now)
	require.NoError(w, err)
	for _, t := range out.Started {
		names = append(names, t.Name)
	}
	return names
}

func TestKeep_FinishedRuns(t *testing.T) {
	t.Parallel()
	backup := newWorld(t)
	backup.job(loadJob, `"kind":"batch"`)
	later := backup.clone()
	for _, id := range []string{"ended", "expired", "running"} {
		backup.addRun(&record.Run{Job: loadJob, Id: id, State: runActive, Group: "g"})
	}
	groupKey := record.RunGroupKey(loadJob, "g")
	backup.put(groupKey, &record.RunGroup{Job: loadJob, Name: "g", Total: 4})
	backup.put(record.AcceptedKey(loadJob, 9), &record.AcceptedRuns{Job: loadJob, Sequence: 9,
		Runs: []*record.Run{{Id: "accepted", Deploy: 1, State: runActive, Group: "g"}}})
	for id, state := range map[string]record.RunState{
		"ended": runSucceeded, "accepted": runSucceeded, "running": runActive, "lost": runActive,
	} {
		later.addRun(&record.Run{Job: loadJob, Id: id, State: state, Group: "g"})
	}
	later.addRun(&record.Run{Job: loadJob, Id: "newer", State: runSucceeded, Deploy: 2})
	later.addRun(&record.Run{Job: loadJob, Id: "forgotten", State: runActive})
	later.put(groupKey, &record.RunGroup{Job: loadJob, Name: "g", Total: 5, Succeeded: 3})

	after, kept := backup.restoreOver(later)
	require.Equal(t, []string{"accepted SUCCEEDED", "ended SUCCEEDED", "lost CANCELLED", "newer SUCCEEDED",
		"running ACTIVE"}, after.runStates())
	require.Regexp(t, "the ends of runs: .*/ended.*/expired$", kept)
	require.Equal(t, []string{loadJob + "/running"}, after.started(backupTime))
	g := recordOf[*record.RunGroup](after.State, groupKey)
	require.Equal(t, []uint32{5, 3, 1}, []uint32{g.Total, g.Succeeded, g.Cancelled})
}

func TestKeep_RunsOfARemovedJobAreCancelled(t *testing.T) {
	t.Parallel()
	backup := newWorld(t)
	backup.job(loadJob, `"kind":"batch"`)
	backup.addRun(&record.Run{Job: loadJob, Id: "r1", State: runActive})
	after, _ := backup.restoreOver(newWorld(t))
	require.Equal(t, []string{"r1 CANCELLED"}, after.runStates())
	require.Empty(t, after.started(backupTime))
}

func TestKeep_ScheduledTimesThatHaveRun(t *testing.T) {
	t.Parallel()
	const spec = `"kind":"cron","schedule":{"cron":"@every 1h","missed":"all","overlap":"allow"}`
	first := backupTime.Truncate(time.Hour).Add(time.Hour).UTC()
	second := first.Add(time.Hour)
	id := func(at time.Time) string { return at.Format("20060102T150405Z") }
	backup, later := newWorld(t), newWorld(t)
	backup.job(loadJob, spec)
	later.job(loadJob, spec, func(j *record.Job) { j.DecidedThrough = second.Unix() })
	later.addRun(&record.Run{Job: loadJob, Id: id(first), Instant: first.Unix(), State: runSucceeded})
	later.addRun(&record.Run{Job: loadJob, Id: id(second), Instant: second.Unix(), State: runActive})
	after, _ := backup.restoreOver(later)
	require.Equal(t, []string{loadJob + "/" + id(second)}, after.started(second.Add(10*time.Minute)))
}

func TestKeep_ScheduledRunsThatHaveOvertakenALostOne(t *testing.T) {
	t.Parallel()
	first := backupTime.Truncate(time.Hour).Add(time.Hour).UTC()
	last := first.Add(2 * time.Hour)
	id := func(at time.Time) string { return at.Format("20060102T150405Z") }
	for missed, want := range map[string][]string{"all": {loadJob + "/" + id(first)}, "skip": nil} {
		spec := `"kind":"cron","schedule":{"cron":"@every 1h","overlap":"allow","missed":"` + missed + `"}`
		backup, later := newWorld(t), newWorld(t)
		backup.job(loadJob, spec)
		later.job(loadJob, spec, func(j *record.Job) { j.DecidedThrough = last.Unix() })
		later.addRun(&record.Run{Job: loadJob, Id: id(first), Instant: first.Unix(), State: runActive})
		for _, at := range []time.Time{first.Add(time.Hour), last} {
			later.addRun(&record.Run{Job: loadJob, Id: id(at), Instant: at.Unix(), State: runSucceeded})
		}
		after, _ := backup.restoreOver(later)
		require.Contains(t, after.runStates(), id(last)+" SUCCEEDED")
		require.Equal(t, want, after.started(last.Add(10*time.Minute)), missed)
	}
}

func TestKeep_Pauses(t *testing.T) {
	t.Parallel()
	backup, later := newWorld(t), newWorld(t)
	paused := func(j *record.Job) { j.Paused, j.PauseReason = true, "incident" }
	backup.job("shop/prod/paused", `"kind":"service"`, func(j *record.Job) { j.Instances = 1 })
	later.job("shop/prod/paused", `"kind":"service"`, paused)
	backup.job("shop/prod/resumed", `"kind":"service"`, paused, func(j *record.Job) { j.Instances = 1 })
	later.job("shop/prod/resumed", `"kind":"service"`)
	after, kept := backup.restoreOver(later)
	require.Equal(t, "the pauses of jobs: shop/prod/paused", kept)
	require.Equal(t, "incident", recordOf[*record.Job](after.State, record.JobKey("shop/prod/paused")).PauseReason)
	require.Empty(t, after.started(backupTime))
}

func TestKeep_Attachments(t *testing.T) {
	t.Parallel()
	volume := func(w *world, id string, instance uint32, isAbandoned bool, opened string) {
		w.put(record.VolumeKey(dbJob, id), &record.Volume{Id: id, Job: dbJob, Instance: instance, Name: "data",
			State: record.VolumeState_VOLUME_STATE_READY, Abandoned: isAbandoned, Host: "h1",
			Openings: &record.VolumeOpenings{Started: opened}})
	}
	backup, later := newWorld(t), newWorld(t)
	volume(backup, "reattached", 0, true, "v1")
	volume(later, "reattached", 0, false, "v2")
	volume(backup, "discarded", 0, false, "v1")
	volume(later, "discarded", 0, true, "v1")
	volume(backup, "replaced", 1, false, "v1")
	volume(later, "new", 1, false, "v2")
	volume(backup, "removed", 2, false, "v1")

	after, _ := backup.restoreOver(later)
	var got []string
	for _, v := range recordsOf[*record.Volume](after.State, record.PrefixVolume) {
		isSettled := v.ChosenIn == after.Cluster().Incarnation
		got = append(got, fmt.Sprintf("%s attached=%t settled=%t knows=%s",
			v.Id, v.IsAttached(), isSettled, v.Openings.GetStarted()))
	}
	require.Equal(t, []string{
		"discarded attached=false settled=false knows=v1",
		"new attached=true settled=true knows=",
		"reattached attached=true settled=true knows=v1",
		"removed attached=true settled=false knows=v1",
	}, got)
}

func TestKeep_Upstreams(t *testing.T) {
	t.Parallel()
	backup, later := newBusyWorld(t), newBusyWorld(t)
	key := record.UpstreamsKey(dbJob)
	backup.put(key, &record.Upstreams{Job: dbJob, Service: []byte("{}"), All: []*record.Upstream{{Address: "h1:1"}}})
	later.put(key, &record.Upstreams{Job: dbJob, All: []*record.Upstream{{Address: "h1:1"}, {Address: "h2:1"}}})
	after, _ := backup.restoreOver(later)
	all := recordOf[*record.Upstreams](after.State, key).All
	require.Len(t, all, 2)
	require.Equal(t, "h2:1", all[1].Address)
}
