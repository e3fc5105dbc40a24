package core

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

const rotatedJob = "shop/prod/api"

// rotationWorld has a service whose deploys 1 and 2 have succeeded with version 1 of a secret.
type rotationWorld struct{ *budgetWorld }

func newRotationWorld(t *testing.T) rotationWorld {
	w := rotationWorld{newBudgetWorld(t, 100)}
	w.do("offer a1 cpus=40 mem=81920")
	w.rotate()
	for _, command := range []string{"one", "two"} {
		w.deployCommand(command, "rollback")
		w.succeed()
	}
	return w
}

func (w rotationWorld) deployCommand(command, onFailure string) {
	w.deploy(rotatedJob, "service", object{"command": command, "update": object{"on_failure": onFailure},
		"secrets": object{"DB": object{"from": "db#password", "on_change": "deploy"}}})
}

func (w rotationWorld) service() *job { return w.core.jobByKey[rotatedJob] }
func (w rotationWorld) rotate()       { w.do("secret set shop/db password") }
func (w rotationWorld) succeed()      { w.do("settle " + rotatedJob) }
func (w rotationWorld) timeOut()      { w.do("wait 11m") }

func (w rotationWorld) requireRuns(command string, version int) {
	w.t.Helper()
	w.succeed()
	d := w.service().target()
	require.Equal(w.t, deploySucceeded, d.rec.State)
	require.Equal(w.t, fmt.Sprint(command, version), fmt.Sprint(d.class.spec.Command, d.rec.Secrets["shop/db"]))
}

func TestRollBack_SkipsAFailedSecret(t *testing.T) {
	w := newRotationWorld(t)
	w.rotate()
	w.timeOut()
	require.Contains(t, w.must(RollBack{Job: rotatedJob, To: 1}).Warnings,
		"this uses version 1 of secret shop/db (deploy 3 with version 2 failed)")
	w.requireRuns("one", 1)
	w.rotate()
	w.requireRuns("one", 3)
}

func TestRollBack_SkipsASecretThatFailedUnderARelease(t *testing.T) {
	w := newRotationWorld(t)
	w.rotate()
	w.timeOut()
	job, d := proto.CloneOf(w.service().rec), proto.CloneOf(w.service().latest().rec)
	job.RejectedSecrets, d.Origin = nil, 0
	w.records[record.JobKey(rotatedJob)], w.records[record.KeyOf(d)] = job, d
	w.migrate()
	w.do("fail over")
	require.EqualValues(t, 4, w.must(RollBack{Job: rotatedJob, To: 1}).Deploy)
	w.requireRuns("one", 1)
}

func TestRollBack_UndoesASecretForGood(t *testing.T) {
	w := newRotationWorld(t)
	bounce := func(version int) {
		for range specsKept + 3 {
			w.must(Bounce{Job: rotatedJob})
			w.requireRuns("two", version)
		}
	}
	w.rotate()
	w.succeed()
	bounce(2)
	w.must(RollBack{Job: rotatedJob, To: 2})
	w.requireRuns("two", 1)
	w.do("fail over")
	bounce(1)
	w.deployCommand("three", "rollback")
	w.requireRuns("three", 1)
}

func TestRollBack_ToARevokedSecretIsLeftByName(t *testing.T) {
	w := newRotationWorld(t)
	w.rotate()
	w.succeed()
	w.must(RollBack{Job: rotatedJob, To: 2})
	w.timeOut()
	w.must(RollBack{Job: rotatedJob, To: 3})
	w.requireRuns("two", 2)
}

func TestRollBack_RepeatsAFailedOneWithItsSecrets(t *testing.T) {
	w := newRotationWorld(t)
	w.rotate()
	w.succeed()
	w.must(RollBack{Job: rotatedJob, To: 2})
	w.timeOut()
	require.True(t, w.must(RollBack{Job: rotatedJob}).Began)
	w.requireRuns("two", 1)
	require.False(t, w.must(RollBack{Job: rotatedJob}).Changed)
}

func TestRollBack_ToASecretThatIsGone(t *testing.T) {
	w := newRotationWorld(t)
	w.do("secret remove shop/db force")
	w.rotate()
	w.succeed()
	w.request(RollBack{Job: rotatedJob, To: 2})
	require.ErrorContains(t, w.reply.Err, "version 1 of secret shop/db, which is no longer kept")
}

func TestSecret_WaitsForAStoppedDeploy(t *testing.T) {
	w := newRotationWorld(t)
	w.deployCommand("three", "stop")
	w.timeOut()
	w.rotate()
	require.EqualValues(t, 3, w.service().rec.LastDeploy)
	require.Contains(t, w.service().rec.SecretWait, "version 2 of secret shop/db waits, since deploy 3 failed")
	w.must(RollBack{Job: rotatedJob})
	w.requireRuns("two", 2)
	require.Empty(t, w.service().rec.SecretWait)
}

// The secret's deploy takes the place of the paused job's deploy, and its failure returns to an older spec.
func TestSecret_OfAPausedJobIsTriedOnce(t *testing.T) {
	w := newRotationWorld(t)
	w.do("pause " + rotatedJob)
	w.deployCommand("three", "rollback")
	w.rotate()
	w.must(SteerDeploy{Job: rotatedJob, Action: SteerCancel})
	require.EqualValues(t, 4, w.service().rec.LastDeploy)
}

func TestRollBack_FailuresDisplaceNoTarget(t *testing.T) {
	w := newRotationWorld(t)
	for i := range deploysKept {
		w.deployCommand(fmt.Sprint("bad", i), "rollback")
		w.timeOut()
	}
	w.must(RollBack{Job: rotatedJob, To: 1})
	w.timeOut()
	w.must(RollBack{Job: rotatedJob})
	w.requireRuns("one", 1)
	require.LessOrEqual(t, len(w.service().deploys), specsKept+3)
}

// The instances that a deploy has not replaced yet, and its rollback, still need the secrets of the old spec.
func TestSecret_IsInUseUntilTheDeployThatDropsItHasSucceeded(t *testing.T) {
	w := newRotationWorld(t)
	w.deploy(rotatedJob, "service", object{"command": "three"})
	for _, request := range []string{"secret remove shop/db", "secret set shop/db user -password"} {
		w.do(request)
		require.NotNil(t, w.reply.Err, request)
		require.ErrorContains(t, w.reply.Err, "deploy 2 of shop/prod/api still uses the field password")
	}
	for range versionsKept {
		w.rotate()
	}
	require.NotNil(t, SecretVersion(w.core.findSecret("shop/db"), 1), "deploy 2 is pinned to it")
	w.succeed()
	w.must(RemoveSecret{Name: "shop/db"})
}

// A workflow keeps its old deploys, and with them those of its tasks. Only its unfinished runs still start these.
func TestSecret_IsInUseUntilTheWorkflowRunsThatNeedItHaveEnded(t *testing.T) {
	const workflow = "shop/prod/flow"
	w := newBudgetWorld(t, 100)
	w.do("secret set shop/db password")
	deploy := func(load object) {
		w.deploy(workflow, "workflow", object{"tasks": object{"extract": object{"command": "extract"}, "load": load}})
	}
	needs := []string{"extract"}
	deploy(object{"command": "load", "needs": needs, "secrets": object{"DB": object{"from": "db#password"}}})
	runs := w.start(workflow, 1)
	deploy(object{"command": "load", "needs": needs})
	w.request(RemoveSecret{Name: "shop/db"})
	require.NotNil(t, w.reply.Err)
	require.ErrorContains(t, w.reply.Err, "still uses the field password")
	w.must(CancelRun{Job: workflow, Run: runs[0]})
	w.do("wait 1s")
	w.must(RemoveSecret{Name: "shop/db"})
}
