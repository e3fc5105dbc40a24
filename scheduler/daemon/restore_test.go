package daemon_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/daemon"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/backup"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
	"github.com/perigee-sched/perigee/scheduler/store/restore"
)

const forEver = `"kind":"service","command":"./serve","resources":{"cpus":0.1,"memory":"64MiB"},"ready":{"after":"0s"},"instances":`

// deployService deploys a service whose tasks run forever, and waits until all of them serve.
func (p *process) deployService(job, instances string) {
	p.Helper()
	spec, err := api.DecodeSpec([]byte(`{"job":"` + job + `",` + forEver + instances + `}`))
	require.NoError(p, err)
	_, err = p.PutJob(context.Background(), spec, client.PutOptions{})
	require.NoError(p, err)
	p.ready(job, *spec.Instances)
}

func (p *process) ready(job string, n int) {
	p.Helper()
	p.eventually(job+" is ready", func() bool {
		j, err := p.Job(context.Background(), job)
		return err == nil && j.Tasks.Ready == n && j.Tasks.Pending+j.Tasks.Starting+j.Tasks.Stopping == 0
	})
}

// liveTaskIDs returns the ids of a job's live tasks.
func (p *process) liveTaskIDs(job string) []string {
	p.Helper()
	page, err := p.Tasks(context.Background(), client.TaskFilter{Job: job, Limit: 1000})
	require.NoError(p, err)
	var ids []string
	for _, t := range page.Items {
		ids = append(ids, t.ID)
	}
	slices.Sort(ids)
	return ids
}

func restoreOptions(s *schedulerGroup, state *contents.State, h backup.Header) restore.Options {
	return restore.Options{Config: s.config(s.zooKeeperAddress()), Log: slog.New(slog.DiscardHandler),
		Mesos: daemon.MesosOptions,
		State: state, Header: h, By: "ann", SaveTo: s.TempDir()}
}

func ids(tasks []restore.Task) []string {
	var all []string
	for _, t := range tasks {
		all = append(all, t.ID)
	}
	slices.Sort(all)
	return all
}

// A backup is restored after more tasks were launched, replaced and ended. The plan describes exactly
// what then happens.
func TestRestore_InZooKeeper(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "ZooKeeper")
	s := beginGroupWithTaskTime(t, 2, 0)
	leader, _ := s.leader(s.all...)
	ctx := context.Background()
	leader.deployService("web/prod/kept", "3")
	leader.deployService("web/prod/replaced", "2")
	state, h := leader.backUp(0)
	kept, before := leader.liveTaskIDs("web/prod/kept"), leader.liveTaskIDs("web/prod/replaced")

	_, err := leader.KillTask(ctx, before[0], "", client.WriteOptions{})
	require.NoError(t, err)
	leader.eventually("it is replaced", func() bool {
		return !slices.Contains(leader.liveTaskIDs("web/prod/replaced"), before[0])
	})
	leader.ready("web/prod/replaced", 2)
	leader.deployService("web/prod/new", "2")
	strays := append(leader.liveTaskIDs("web/prod/new"), leader.liveTaskIDs("web/prod/replaced")...)
	strays = slices.DeleteFunc(strays, func(id string) bool { return id == before[1] })
	slices.Sort(strays)
	require.Len(t, strays, 3)
	old, err := leader.Events(ctx, client.EventFilter{})
	require.NoError(t, err)
	old.Close()

	// A restore is rejected while schedulers are live.
	o := restoreOptions(s, state, h)
	o.Replace = true
	impatient, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_, err = restore.Run(impatient, o)
	require.Error(t, err)
	for _, p := range s.all {
		require.NoError(t, p.end())
	}
	o.Replace = false
	_, err = restore.Run(ctx, o)
	require.ErrorContains(t, err, "pass --replace")
	require.ErrorAs(t, err, new(*restore.RejectedError))

	// A dry run returns the plan and changes nothing.
	o.Replace, o.DryRun = true, true
	plan, err := restore.Run(ctx, o)
	require.NoError(t, err)
	require.Equal(t, strays, ids(plan.Outlook.Killed))
	require.Equal(t, before[:1], ids(plan.Outlook.Missing))
	require.Equal(t, 4, plan.Outlook.Kept)
	require.Len(t, plan.Outlook.Started, 1)
	require.Equal(t, "web/prod/replaced/0", plan.Outlook.Started[0].Name)
	for _, task := range plan.Outlook.Killed {
		if strings.HasPrefix(task.Name, "web/prod/new/") {
			require.Equal(t, "its job is not in the backup", task.Note)
		}
	}
	require.NoFileExists(t, plan.SavedTo)
	var rejection = errors.New("no")
	o.DryRun, o.Confirm = false, func(*restore.Plan) error { return rejection }
	_, err = restore.Run(ctx, o)
	require.ErrorIs(t, err, rejection)
	lost, _, err := restore.ReadJournal(ctx, o.Config, o.Log)
	require.NoError(t, err)
	require.NotNil(t, lost.Get("job/web/prod/new"), "it is as it was")

	o.Confirm = nil
	plan, err = restore.Run(ctx, o)
	require.NoError(t, err)
	require.True(t, plan.Done)
	require.NotEqual(t, h.Incarnation, plan.Incarnation)
	f, err := os.Open(plan.SavedTo)
	require.NoError(t, err)
	defer f.Close()
	saved, _, _, err := contents.Read(f)
	require.NoError(t, err)
	require.Equal(t, asText(lost), asText(saved), "what was replaced is saved")

	// The first scheduler carries out the plan.
	second := s.start()
	s.leader(second)
	second.eventually("what Mesos does not have is known to be gone", func() bool {
		return !slices.Contains(second.liveTaskIDs("web/prod/replaced"), before[0])
	})
	second.ready("web/prod/kept", 3)
	second.ready("web/prod/replaced", 2)
	require.Equal(t, kept, second.liveTaskIDs("web/prod/kept"), "what runs continues under its id")
	now := second.liveTaskIDs("web/prod/replaced")
	require.Contains(t, now, before[1])
	for _, id := range now {
		require.True(t, id == before[1] || core.IncarnationOf(id) == plan.Incarnation, id)
	}
	_, err = second.Job(ctx, "web/prod/new")
	require.Error(t, err)
	second.eventually("Mesos runs what the state says, and nothing else", func() bool {
		survey := s.survey(h.Framework)
		running := append(second.liveTaskIDs("web/prod/kept"), second.liveTaskIDs("web/prod/replaced")...)
		slices.Sort(running)
		return slices.Equal(running, survey)
	})

	// Consumers of events of the lost incarnation must start afresh.
	stream, err := second.Events(ctx, client.EventFilter{After: h.Incarnation + "-1-0"})
	var problem *api.Problem
	if err == nil {
		_, err = stream.Next(ctx)
		stream.Close()
	}
	require.ErrorAs(t, err, &problem)
	require.Equal(t, 410, problem.Status)
	require.True(t, strings.HasPrefix(problem.Errors[0].Value.(string), plan.Incarnation+"-"), problem)
	all, err := second.Events(ctx, client.EventFilter{After: problem.Errors[0].Value.(string)})
	require.NoError(t, err)
	defer all.Close()
	first, err := all.Next(ctx)
	require.NoError(t, err)
	require.Equal(t, "dev.perigee.scheduler.restored", first.Type)

	// Deploy numbers that the lost incarnation may have used are not used again.
	w, err := second.StartDeploy(ctx,
		&api.DeployRequest{
			Spec: specOf(t, "web/prod/kept",
				`{"kind":"service","command":"./other","resources":{"cpus":0.1,"memory":"64MiB"},"ready":{"after":"0s"},"instances":3}`),
		}, client.WriteOptions{})
	require.NoError(t, err)
	require.Equal(t, uint32(201), w.Number)
}

// survey returns the tasks that Mesos runs for a framework.
func (s *schedulerGroup) survey(framework string) []string {
	s.Helper()
	survey, err := surveyOf(s.master, framework)
	require.NoError(s, err)
	var ids []string
	for _, t := range survey.Tasks {
		ids = append(ids, t.ID)
	}
	slices.Sort(ids)
	return ids
}

func specOf(t *testing.T, job, text string) *api.Spec {
	t.Helper()
	spec, err := api.DecodeSpec([]byte(`{"job":"` + job + `",` + text[1:]))
	require.NoError(t, err)
	return spec
}

func TestRestore_Rejections(t *testing.T) { bubble.Run(t, testRestore_Rejections) }
func testRestore_Rejections(t *testing.T) {
	s := beginGroupWithTaskTime(t, 1, 0)
	leader, _ := s.leader(s.all...)
	leader.deployService("web/prod/kept", "1")
	state, h := leader.backUp(0)
	ctx := context.Background()
	elsewhere := func() restore.Options {
		o := restoreOptions(s, state, h)
		o.Config.Journal.URL = "file://" + filepath.Join(t.TempDir(), "journal")
		return o
	}

	// The framework is in use.
	o := elsewhere()
	_, err := restore.Run(ctx, o)
	require.ErrorContains(t, err, "a scheduler is connected to Mesos as framework "+h.Framework)
	require.NoDirExists(t, o.Config.Journal.Dir())
	// The backup is from another cluster.
	o = elsewhere()
	o.Config.Cluster = "south"
	_, err = restore.Run(ctx, o)
	require.ErrorContains(t, err, `the backup is of cluster "three"`)
	require.ErrorContains(t, err, "--as-cluster south")
	// Mesos is unreachable.
	o = elsewhere()
	o.Config.Mesos.Master = bubble.ClosedAddress
	_, err = restore.Run(ctx, o)
	require.ErrorContains(t, err, "pass --offline")
	// The journal is in use.
	require.NoError(t, leader.end())
	o = elsewhere()
	o.Offline, o.Config.Mesos.Master = true, bubble.ClosedAddress
	plan, err := restore.Run(ctx, o)
	require.NoError(t, err)
	require.True(t, plan.Done)
	require.Contains(t, plan.Warnings[0], "Mesos was not queried")
	o.Replace = true
	plan, err = restore.Run(ctx, o)
	require.NoError(t, err)
	require.FileExists(t, plan.SavedTo)

	// With another cluster's name and a new framework.
	o = elsewhere()
	o.Config.Cluster, o.AsCluster, o.NewFramework = "south", true, true
	plan, err = restore.Run(ctx, o)
	require.NoError(t, err)
	require.Equal(t, h.Framework, plan.Abandoned)
	require.Len(t, plan.Outlook.Missing, 1)
	restored, _, err := restore.ReadJournal(ctx, o.Config, o.Log)
	require.NoError(t, err)
	require.Empty(t, restored.Cluster().FrameworkId)
	require.Len(t, restored.Cluster().Restores, 1)
	require.Equal(t, "ann", restored.Cluster().Restores[0].By)
	secret := string(o.State.Cluster().Secret)
	require.NotContains(t, string(restored.Get(record.KeyCluster)), secret, "a copy has no key of the original's tasks")

	// Another name alone makes a copy too.
	o = elsewhere()
	o.Config.Cluster, o.AsCluster, o.Offline = "south", true, true
	plan, err = restore.Run(ctx, o)
	require.NoError(t, err)
	require.Contains(t, plan.Warnings[len(plan.Warnings)-1], "does not get the keys of running tasks")
	restored, _, err = restore.ReadJournal(ctx, o.Config, o.Log)
	require.NoError(t, err)
	require.NotContains(t, string(restored.Get(record.KeyCluster)), secret)
}

func TestRestore_TheHistoryHasAPendingTaskThatItReplaces(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "ZooKeeper")
	s, ctx := beginGroup(t, 0), t.Context()
	history := withHistory("sqlite://" + filepath.Join(t.TempDir(), "history.db"))
	leader, _ := s.leader(s.start(history))
	const job = "etl/prod/unplaced"
	spec, err := api.ParseSpec([]byte(`{"job":"` + job + `","kind":"batch","command":"true",` +
		`"resources":{"cpus":1,"memory":"64MiB"},"constraints":["rack = none"]}`))
	require.NoError(t, err)
	_, err = leader.StartDeploy(ctx, &api.DeployRequest{Spec: spec}, client.WriteOptions{})
	require.NoError(t, err)
	_, err = leader.StartRuns(ctx, job, make([]api.NewRun, 1), client.WriteOptions{})
	require.NoError(t, err)
	pending := leader.liveTaskIDs(job)
	require.Len(t, pending, 1)
	state, header := leader.backUp(0)
	require.NoError(t, leader.end())
	o := restoreOptions(s, state, header)
	o.Replace = true
	_, err = restore.Run(ctx, o)
	require.NoError(t, err)

	leader, _ = s.leader(s.start(history))
	s.eventually("the history has the killed task", func() bool {
		past, err := leader.PastTasks(ctx, api.HistoryFilter{Job: job})
		return err == nil && len(past.Items) == 1 && past.Items[0].ID == pending[0] && past.Items[0].State == "killed"
	})
}
