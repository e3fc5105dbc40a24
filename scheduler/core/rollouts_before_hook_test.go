package core

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

const migrating, migration = "web/prod/site", "web/prod/site--before"

// beforeWorld has a service with update.before.
type beforeWorld struct{ *world }

func specWithBefore(version, instances int, update string) string {
	return fmt.Sprintf(`{"job":%q,"kind":"service","instances":%d,"env":{"V":"%d"},`+
		`"update":{"before":{"command":"migrate"}%s}}`, migrating, instances, version, update)
}

// play executes commands of transcripts, and returns their output.
func (w *world) play(commands ...string) string {
	w.out.Reset()
	for _, c := range commands {
		w.do(c)
	}
	return w.out.String()
}

func newBeforeWorld(t *testing.T) beforeWorld {
	w := beforeWorld{newWorld(t)}
	w.play("lead", "put "+specWithBefore(1, 2, ""))
	w.succeed(1)
	return w
}

func (w beforeWorld) deploy(n uint32) *record.Deploy {
	return w.records[record.DeployKey(migrating, n)].(*record.Deploy)
}

func (w beforeWorld) succeed(n uint32) {
	w.t.Helper()
	w.play("end "+migration+" FINISHED", "settle "+migrating)
	require.Equal(w.t, deploySucceeded, w.deploy(n).State)
}

// live returns the live tasks of a job, oldest first.
func (w *world) live(job string) (tasks []*record.Task) {
	for _, key := range sortedKeys(w.records) {
		if t, ok := w.records[key].(*record.Task); ok && t.Job == job && !t.State.Terminal() {
			tasks = append(tasks, t)
		}
	}
	return tasks
}

func TestBefore_TouchesNoInstanceUnlessItSucceeds(t *testing.T) {
	for command, want := range map[string]record.DeployState{
		"end " + migration + " FAILED":    deployFailed,
		"wait 11m":                        deployFailed,
		"deploy " + migrating + " cancel": deployCancelled,
		"rollback " + migrating:           deployRolledBack,
	} {
		for _, update := range []string{`,"on_failure":"pause"`, `,"strategy":"blue-green"`, `,"stop_first":true`} {
			w := newBeforeWorld(t)
			instances := w.live(migrating)
			w.play("fail over", "put "+specWithBefore(2, 1, update), "fail over", command)
			require.Equal(t, want, w.deploy(2).State, command)
			require.Contains(t, w.deploy(2).Reason, "no instance was touched")
			require.Equal(t, instances, w.live(migrating))
			require.Empty(t, w.live(migration))
			require.Contains(t, w.play("rollback "+migrating+" to=2"), "has not succeeded")

			w.do("put " + specWithBefore(2, 1, ""))
			w.succeed(3)
			require.Len(t, w.live(migrating), 1)
		}
	}
}

func TestBefore_OfAFirstDeploy(t *testing.T) {
	w, put := beforeWorld{newWorld(t)}, "put "+specWithBefore(1, 2, "")
	w.play("lead", put, "end "+migration+" FAILED", "scale "+migrating+" 3", "fail over")
	require.Equal(t, deployFailed, w.deploy(1).State)
	require.Contains(t, w.play("bounce "+migrating), "deploy its spec again")
	w.do(put)
	require.Empty(t, w.live(migrating))
	w.succeed(2)
	require.Len(t, w.live(migrating), 2)
}

func TestBefore_IsNotRepeated(t *testing.T) {
	w, put := newBeforeWorld(t), "put "+specWithBefore(2, 2, "")
	w.do(put)
	require.NotContains(t, w.play(put, "fail over"), "run.active")
	w.succeed(2)
	for _, command := range []string{
		"put " + specWithBefore(2, 2, `,"retries":5`), "scale " + migrating + " 3", "bounce " + migrating,
		"restart " + migrating + "/0", "rollback " + migrating + " to=1",
	} {
		out := w.play(command, "settle "+migrating)
		require.Contains(t, out, `"changed":true`)
		require.NotContains(t, out, "run.active", command)
	}
}

func TestBefore_WaitsForThatOfASupersededDeploy(t *testing.T) {
	w := newBeforeWorld(t)
	w.play("put "+specWithBefore(2, 2, ""), "offer a2 cpus=8 mem=8192")
	first := w.live(migration)[0].Id
	require.Contains(t, w.play("update "+first+" RUNNING", "put "+specWithBefore(3, 2, "")), "waits for update.before")
	out := w.play("put "+specWithBefore(3, 2, "")+" supersede", "fail over", "offer a3 cpus=8 mem=8192")
	require.Contains(t, out, "KILL Task:"+first)
	require.NotContains(t, out, "LAUNCH")
	require.Contains(t, w.play("update "+first+" FINISHED"), "LAUNCH")
	require.True(t, w.deploy(3).AwaitsBefore())
	w.succeed(3)
}

func TestBefore_FailureAfterASupersededCanary(t *testing.T) {
	w := newBeforeWorld(t)
	w.play("put " + specWithBefore(2, 2, `,"strategy":"canary","steps":[{"instances":1,"manual":true}]`))
	require.Contains(t, w.play("deploy "+migrating+" promote"), "cannot be skipped")
	w.play("end "+migration+" FINISHED", "settle "+migrating,
		"put "+specWithBefore(3, 2, "")+" supersede", "end "+migration+" FAILED")
	w.play("settle " + migrating)
	require.Equal(t, deployFailed, w.deploy(3).State)
	require.Contains(t, w.deploy(3).Reason, "the instances are back on deploy 1")
	require.Len(t, w.live(migrating), 2)
	for _, task := range w.live(migrating) {
		require.EqualValues(t, 1, task.Deploy)
	}
}

func TestBefore_KeepsTheServiceRunningAndItsQuota(t *testing.T) {
	w := newBeforeWorld(t)
	w.play("quota web production=6", "put "+specWithBefore(2, 5, ""), "update "+w.live(migrating)[0].Id+" FAILED")
	require.EqualValues(t, 1, w.live(migrating)[1].Deploy, "a crashed instance restarts on its old spec")
	require.Contains(t, w.play(`put {"job":"web/prod/other","kind":"service","instances":2}`), "quota")
	w.do("scale " + migrating + " 3")
	w.succeed(2)
	require.Len(t, w.live(migrating), 3)
}

func TestBefore_OfAPausedJob(t *testing.T) {
	w := newBeforeWorld(t)
	w.play("pause "+migrating, "settle "+migrating, "put "+specWithBefore(2, 2, "")+" resume",
		"end "+migration+" FAILED", "put "+specWithBefore(3, 2, ""), "wait 1h")
	require.Equal(t, deployFailed, w.deploy(2).State)
	require.Empty(t, w.live(migration))
	w.do("resume " + migrating)
	require.Empty(t, w.live(migrating))
	w.succeed(3)
}

func TestBefore_InAGroup_AndRemoval(t *testing.T) {
	w := newBeforeWorld(t)
	group := "group " + specWithBefore(2, 2, "") + ` {"job":"web/prod/next","kind":"batch"}`
	out := w.play(group, "end "+migration+" FAILED")
	require.Contains(t, out, "deploy_group.rolled_back")
	require.NotContains(t, out, "job.created")
	require.Contains(t, w.play(group, "end "+migration+" FINISHED", "settle "+migrating), "deploy_group.succeeded")

	require.Contains(t, w.play("remove "+migration), "is deployed and removed with")
	w.play("fail over", "put "+specWithBefore(3, 2, ""), "remove "+migrating)
	require.NotContains(t, w.records, record.JobKey(migration))
}

func TestBefore_AnInterruptionCountsAgainstRetries(t *testing.T) {
	start := func(w beforeWorld) string {
		w.play("offer a2 cpus=8 mem=8192", "wait 3s") // a retry first waits for another agent
		id := w.live(migration)[0].Id
		w.play("update " + id + " RUNNING")
		return id
	}
	for name, interrupt := range map[string]func(w beforeWorld, id string){
		"lost": func(w beforeWorld, id string) { w.play("update " + id + " GONE by=agent") },
		"drained": func(w beforeWorld, id string) {
			w.play("drain "+w.live(migration)[0].Host+" deadline=1s repair", "wait 2s", "update "+id+" KILLED")
		},
	} {
		w := newBeforeWorld(t)
		w.play("put " + specWithBefore(2, 2, ""))
		interrupt(w, start(w))
		require.Equal(t, deployFailed, w.deploy(2).State, name)
		require.Contains(t, w.deploy(2).Reason, "its command was interrupted and may be half done: ", name)
		require.Empty(t, w.live(migration), name)
	}

	w := newBeforeWorld(t)
	w.play("put "+strings.Replace(specWithBefore(2, 2, ""), `"migrate"`, `"migrate","retries":1`, 1),
		"offer a2 cpus=8 mem=8192")
	w.play("update "+w.live(migration)[0].Id+" DROPPED by=agent", "wait 1m") // it never started
	w.play("update "+start(w)+" GONE by=agent", "wait 1m")
	require.False(t, w.deploy(2).State.Terminal())
	w.play("update " + start(w) + " GONE by=agent")
	require.Equal(t, deployFailed, w.deploy(2).State)
}

func TestBefore_TheReasonReportsAnInterruption(t *testing.T) {
	for _, command := range []string{
		"deploy " + migrating + " cancel", "rollback " + migrating, "put " + specWithBefore(3, 2, "") + " supersede",
	} {
		for _, isRunning := range []bool{false, true} {
			w := newBeforeWorld(t)
			w.play("fail over", "put "+specWithBefore(2, 2, ""))
			if isRunning {
				w.play("offer a2 cpus=8 mem=8192", "update "+w.live(migration)[0].Id+" RUNNING")
			}
			output := w.play(command)
			if strings.HasSuffix(command, "supersede") {
				require.Equal(t, isRunning, strings.Contains(output, "update.before of deploy 2 was interrupted"), output)
			}
			reason := w.deploy(2).Reason
			require.Equal(t, isRunning, strings.Contains(reason, "update.before was interrupted"), command+": "+reason)
		}
	}
}

func TestBefore_StartsForANewServiceThatIsNearItself(t *testing.T) {
	for near, wantsLaunch := range map[string]bool{migrating: true, "web/prod/cache": false} {
		w := newWorld(t)
		spec := fmt.Sprintf(`{"job":%q,"kind":"service","near":{%q:"host"},"update":{"before":{"command":"migrate"}}}`,
			migrating, near)
		w.play("lead", "put "+spec, "offer a1 cpus=4 mem=4096", "wait 10s")
		require.Equal(t, wantsLaunch, w.live(migration)[0].LaunchedAt != 0, "near %s", near)
	}
}

func TestBefore_OutlastsAMassOutage(t *testing.T) {
	c, _ := newPartitioned(t, allRacks, onEachHost)
	c.must(c.service(frontend, 2, onEachHost, `"update":{"before":{"command":"migrate"}}`))
	c.pass(15 * minute)
	c.failOver()
	c.run(5)
	c.pass(15 * minute)
	require.Equal(t, deployInProgress, c.latestOf(frontend).State, c.latestOf(frontend).Reason)

	c.partitionRacks(false, allRacks...)
	task := c.live(frontend + "--before")[0]
	c.end(c.agent(task.Agent), task.Id, MesosFinished)
	c.run(200)
	require.Equal(t, []uint32{2, 2, 2, 2, 2, 2}, c.servedDeploys(frontend))
}

func TestBefore_WaitsForAMassOutageOnlyIfALostAgentCouldRunIt(t *testing.T) {
	const before = `"update":{"before":{"command":"migrate"}}`
	c, _ := newPartitioned(t, allRacks, onEachHost)
	c.must(c.service(frontend, 2, before))
	c.pass(15 * minute)
	require.Equal(t, deployInProgress, c.latestOf(frontend).State)

	c, _ = newPartitioned(t, allRacks[1:], onEachHost)
	c.must(c.service(frontend, 2, fitsNoAgent, before))
	c.pass(11 * minute)
	require.Contains(t, c.latestOf(frontend).Reason, "update.before did not start within 10m")
}
