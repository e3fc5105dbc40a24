package core

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const roomyOffer = "offer a1 cpus=64 mem=65536"

// newCheckedWorld returns a world in which both instances of checkedJob serve.
func newCheckedWorld(t *testing.T) *world {
	w := newUnreadyWorld(t, "abcd-000001")
	w.play("update abcd-000001 RUNNING ready")
	return w
}

// deploysOf returns the deploys of the tasks that an instance of checkedJob keeps, oldest first.
func (w *world) deploysOf(instance uint32) (deploys []uint32) {
	for _, t := range w.core.jobByKey[checkedJob].slot(instance).live {
		if !t.stopping() {
			deploys = append(deploys, t.rec.Deploy)
		}
	}
	return deploys
}

func TestFailedDeploy_NewTasksGetTheVersionThatWorked(t *testing.T) {
	w := newCheckedWorld(t)
	out := w.play(putChecked(2, commandCheck+`,"update":{"retries":0,"on_failure":"stop"}`), roomyOffer,
		"update abcd-000003 FAILED")
	require.Contains(t, out, "deploy.failed")
	w.play("update abcd-000002 FAILED", "scale "+checkedJob+" 3")
	for instance := range uint32(3) {
		require.Equal(t, []uint32{1}, w.deploysOf(instance), "instance %d", instance)
	}
}

func TestFailedRollback_RestartsTheTaskThatServed(t *testing.T) {
	w := newCheckedWorld(t)
	canary := `,"update":{"deadline":"1m","strategy":"canary","steps":[{"instances":1,"manual":true}]}`
	out := w.play(putChecked(2, commandCheck+canary), roomyOffer, "update abcd-000003 RUNNING ready",
		"update abcd-000001 KILLED", "rollback "+checkedJob, roomyOffer,
		"update abcd-000004 RUNNING unready=refused", "wait 61s")
	require.Contains(t, out, "has stopped: it has skipped 1 instance: instance 0")
	w.play("update abcd-000003 FAILED")
	require.Contains(t, w.deploysOf(0), uint32(2))
	require.Contains(t, w.play("rollback "+checkedJob), `"began":true`)
}

func TestInPlace_DoesNotWaitForAnUnreadyInstance(t *testing.T) {
	w := newUnreadyWorld(t, "abcd-000002")
	require.Contains(t, w.play(putChecked(1, commandCheck+`,"owners":["bob"]`)), "deploy.succeeded")
}

func TestMarkedTask_RecordsWhyItWaits(t *testing.T) {
	w := newUnreadyWorld(t, "abcd-000002")
	w.play("restart "+checkedJob+"/0", "offer a1 cpus=0.1 mem=1", "wait 10s")
	require.Contains(t, w.core.taskByID["abcd-000001"].rec.GetReplaceWait(), "too few instances are ready")
}
