package core

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	noRetries      = `"update":{"retries":0}`
	minuteDeadline = `"update":{"deadline":"1m"}`
	artifact       = `,"artifacts":[{"uri":"https://builds.example.com/db.tgz","sha256":"` +
		`0000000000000000000000000000000000000000000000000000000000000000"}]`
	oneRetry = `"update":{"retries":1}`
)

func newDatabase(t *testing.T) *storageCluster {
	c := parallelCluster(t, 3)
	c.must(c.versionOf(1))
	c.run(30)
	return c
}

// reportedIn returns an executor's update from a part of a task's startup.
func reportedIn(part string, state MesosState) Update {
	return Update{State: state, Source: SourceExecutor, Report: &api.Report{Startup: &api.StartupTimes{Unfinished: part}}}
}

// startWith makes each new task of a deploy send some updates, and nothing else.
func (c *storageCluster) startWith(deploy uint32, updates ...Update) {
	c.intercept = func(call Call) {
		c.handle(call)
		accept, ok := call.(Accept)
		if !ok || len(accept.Launches) == 0 || c.core.taskByID[accept.Launches[0].Task].rec.Deploy != deploy {
			return
		}
		a, task := c.agent(accept.Agent), accept.Launches[0].Task
		c.waiting = c.waiting[:len(c.waiting)-1] // TASK_RUNNING
		for _, u := range updates {
			c.uuids++
			u.Task, u.Agent, u.UUID = task, a.name, fmt.Append(nil, c.uuids)
			c.waiting = append(c.waiting, u)
			if taskStateOf[u.State].Terminal() {
				a.used -= a.tasks[task]
				delete(a.tasks, task)
			}
		}
	}
}

var (
	isFetching   = reportedIn(api.StartupFetch, MesosStarting)
	fetchFails   = reportedIn(api.StartupFetch, MesosFailed)
	setupFails   = reportedIn(api.StartupSetup, MesosFailed)
	commandFails = reportedIn("", MesosFailed)
)

func TestVolumeData_AFailedDeployStopsOnceItMayHaveWritten(t *testing.T) {
	t.Parallel()
	const stops, returns = deployFailed, deployRolledBack
	isKilled := Update{State: MesosFailed, Source: SourceAgent, Reason: reasonMemory}
	isRejected := Update{State: MesosError, Source: SourceMaster, Reason: "TASK_INVALID"}
	for name, example := range map[string]struct {
		fields  string
		updates []Update
		want    record.DeployState
	}{
		"command crashes":      {noRetries, []Update{isFetching, commandFails}, stops},
		"setup fails":          {noRetries + `,"setup":["./migrate"]`, []Update{isFetching, setupFails}, stops},
		"hook runs":            {noRetries + `,"after":[{"name":"h","command":"x"}]`, []Update{setupFails}, stops},
		"executor is killed":   {noRetries, []Update{isFetching, isKilled}, stops},
		"explicit rollback":    {`"update":{"retries":0,"on_failure":"rollback"}`, []Update{commandFails}, returns},
		"artifact is missing":  {noRetries + `,"setup":["./migrate"]`, []Update{isFetching, fetchFails}, returns},
		"download hangs":       {minuteDeadline + artifact, []Update{isFetching}, returns},
		"start is slow":        {minuteDeadline, []Update{isFetching}, stops},
		"program is missing":   {noRetries, []Update{isFetching, setupFails}, returns},
		"Mesos rejects a task": {noRetries, []Update{isRejected}, returns},
	} {
		t.Run(name, func(t *testing.T) {
			c := newDatabase(t)
			c.startWith(2, example.updates...)
			c.must(c.versionOf(2, example.fields))
			c.run(120)
			d := c.latestOf(database)
			require.Equal(t, example.want, d.State, d.Reason)
			if example.want == returns {
				require.Equal(t, []uint32{1, 1, 1}, c.servedDeploys(database))
				return
			}
			require.Equal(t, []uint32{1, 1}, c.servedDeploys(database))
			advice := "deploy a fix, or run `perigee rollback " + database + " --to 1`"
			require.Contains(t, d.Reason, advice)
			require.Contains(t, diagnose.OfDeploy(d, "").Consequence, advice)
			c.must(RollBack{Job: database, To: 1})
			c.run(60)
			require.Len(t, c.servedDeploys(database), 3)
		})
	}
}

func TestVolumeData_OutlivesItsTasksAndItsLeader(t *testing.T) {
	t.Parallel()
	as7f30900c := func(c *storageCluster) {
		for key, m := range c.records {
			if rec, ok := m.(*record.Instance); ok {
				rec = proto.CloneOf(rec)
				rec.Writer = 0
				c.records[key] = rec
			}
		}
	}
	for name, example := range map[string]struct {
		first Update
		edit  func(*storageCluster)
		want  record.DeployState
	}{
		"has started":              {commandFails, func(*storageCluster) {}, deployFailed},
		"has not started":          {fetchFails, func(*storageCluster) {}, deployRolledBack},
		"left by the last release": {commandFails, as7f30900c, deployFailed},
	} {
		t.Run(name, func(t *testing.T) {
			c := newDatabase(t)
			c.startWith(2, example.first)
			c.must(c.versionOf(2, oneRetry, `"restart":{"min":"1m"}`))
			require.Equal(t, deployInProgress, c.latestOf(database).State)
			c.startWith(2, fetchFails)
			example.edit(c)
			c.expireTasks()
			c.run(120)
			require.Equal(t, example.want, c.latestOf(database).State, c.latestOf(database).Reason)
		})
	}
}

func TestVolumeData_ALostAgentMayHaveStartedTheCommand(t *testing.T) {
	t.Parallel()
	for name, state := range map[string]MesosState{"unreachable": MesosUnreachable, "gone": MesosGone} {
		t.Run(name, func(t *testing.T) {
			c := newDatabase(t)
			c.startWith(2, isFetching, Update{State: state, Source: SourceMaster})
			c.must(c.versionOf(2, oneRetry+artifact))
			require.True(t, c.core.rollouts.keepsData(c.core.jobByKey[database].rollout))
		})
	}
}

func TestVolumeData_ADisconnectedAgentMayHaveStartedTheCommand(t *testing.T) {
	c := newDatabase(t)
	c.startWith(2, isFetching)
	c.must(c.versionOf(2, oneRetry+artifact))
	j := c.core.jobByKey[database]
	require.False(t, c.core.rollouts.keepsData(j.rollout))
	c.agent(j.slot(0).live[0].rec.Agent).up = false
	c.run(5)
	require.True(t, c.core.rollouts.keepsData(j.rollout))
}

func TestVolumeData_CountsAnEarlierFailedDeployUntilItIsRolledBack(t *testing.T) {
	c := newDatabase(t)
	c.startWith(2, commandFails)
	c.must(c.versionOf(2, noRetries))
	c.startWith(3, fetchFails)
	c.must(c.versionOf(3, noRetries))
	require.Equal(t, deployFailed, c.latestOf(database).State, "the data is still that of deploy 2")

	c.must(RollBack{Job: database, To: 1})
	c.run(60)
	c.startWith(5, fetchFails)
	c.must(c.versionOf(3, noRetries))
	c.run(60)
	require.Equal(t, deployRolledBack, c.latestOf(database).State)
}

func TestVolumeData_ADeployOfASecretStillRollsBack(t *testing.T) {
	c := parallelCluster(t, 3)
	password := map[string]*record.Sealed{"password": {}}
	c.must(SetSecret{Name: "shop/db", Set: password})
	c.must(c.versionOf(1, noRetries, `"secrets":{"PW":{"from":"db#password","on_change":"deploy"}}`))
	c.run(30)
	c.failDeploys(2)
	c.must(SetSecret{Name: "shop/db", After: 1, Set: password})
	c.run(60)
	require.Equal(t, deployRolledBack, c.latestOf(database).State)
	require.Equal(t, []uint32{1, 1, 1}, c.servedDeploys(database))
}

func TestVolumeData_AGroupLeavesItsFailedDatabase(t *testing.T) {
	c := newDatabase(t)
	c.failDeploys(2)
	c.must(groupOf(c.service(firstMember, 1), c.versionOf(2, noRetries)))
	c.run(120)
	require.Equal(t, deployFailed, c.lastGroup().State)
	require.NotContains(t, c.records, record.JobKey(firstMember))
	require.Equal(t, deployFailed, c.latestOf(database).State)
	require.Equal(t, []uint32{1, 1}, c.servedDeploys(database))
}

func TestVolumeData_TheDefaultOfASpecWithoutVolumesIsNoDecision(t *testing.T) {
	c := newDatabase(t)
	c.failDeploys(2)
	c.must(c.versionOf(2, noRetries))
	c.must(PauseJob{Job: database})
	c.failDeploys(3)
	c.must(c.service(database, 1, `"instances":3`, noRetries))
	c.must(ResumeJob{Job: database})
	c.run(120)
	require.Equal(t, deployFailed, c.latestOf(database).State)
	require.NotEqual(t, []uint32{1, 1, 1}, c.servedDeploys(database))
}

func TestVolumeData_ABounceDoesNotContinueWhatHasStopped(t *testing.T) {
	for name, begin := range map[string]func(c *storageCluster){
		"deploy": func(c *storageCluster) {
			c.failDeploys(2)
			c.must(c.versionOf(2, noRetries))
		},
		"rollback": func(c *storageCluster) {
			c.must(c.versionOf(2, noRetries))
			c.run(60)
			c.failDeploys(3)
			c.must(RollBack{Job: database})
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newDatabase(t)
			begin(c)
			c.run(60)
			c.repairAll()
			c.run(120)
			require.Equal(t, deployFailed, c.latestOf(database).State)
			require.Contains(t, c.try(Bounce{Job: database}), "on the volumes of instance 1")
		})
	}
}

func TestVolumeData_ForgetsAVersionThatAStoppedRollbackHasLeftEverywhere(t *testing.T) {
	c := newDatabase(t)
	c.must(c.versionOf(2, noRetries))
	c.run(60)
	j := c.core.jobByKey[database]
	c.fails = func(uint32) bool { return j.isReadyOn(1, 3) } // so the last instance fails
	c.submit(RollBack{Job: database})
	c.run(60)
	c.repairAll()
	c.run(120)
	require.Equal(t, deployFailed, c.latestOf(database).State)
	require.Equal(t, []uint32{3, 3, 3}, c.servedDeploys(database))

	c.startWith(4, isFetching, fetchFails)
	c.must(c.versionOf(3, noRetries))
	c.run(120)
	require.Equal(t, deployRolledBack, c.latestOf(database).State)
}

func TestVolumeData_CountsInstancesThatAreScaledAway(t *testing.T) {
	c := newDatabase(t)
	c.must(c.versionOf(2, noRetries))
	c.run(60)
	c.failDeploys(3)
	c.must(RollBack{Job: database})
	c.repairAll()
	c.run(120)
	c.must(ScaleJob{Job: database, Instances: 1})
	c.expireTasks()
	require.Contains(t, c.try(Bounce{Job: database}), "on the volumes of instance 1")

	c.startWith(4, isFetching, fetchFails)
	c.must(c.service(database, 1, noRetries, `"instances":1,"volumes":[`+dataVolume+`]`, `"env":{"V":"3"}`))
	c.run(120)
	require.Contains(t, c.latestOf(database).Reason, "not rolled back, since a newer version may have changed")
}
