package core

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

const checkedJob = "web/prod/site"

func putChecked(version int, settings string) string {
	return fmt.Sprintf(`put {"job":%q,"kind":"service","instances":2,"env":{"V":"%d"},%s}`, checkedJob, version, settings)
}

func TestChecks_PortNumberKeepsTasksApart(t *testing.T) {
	for settings, isApart := range map[string]bool{
		`"ready":{"tcp":{"port":"8081"}}`:                      true,
		`"health":{"tcp":{"port":"8081"}},"limits":{"host":2}`: true,
		`"ready":{"command":{"command":"true"}}`:               false,
	} {
		w := newWorld(t)
		w.play("lead", putChecked(1, settings), "offer a1 cpus=8 mem=8192")
		tasks := w.live(checkedJob)
		require.Equal(t, "a1", tasks[0].Agent)
		require.Equal(t, isApart, tasks[1].Agent == "", settings)
	}
}

func TestChecks_OldTaskCannotAnswerForNewOne(t *testing.T) {
	const settings = `"ready":{"tcp":{"port":"8081"}}`
	w := newWorld(t)
	w.play("lead", putChecked(1, settings), "offer a1 cpus=8 mem=8192", "offer a2 cpus=8 mem=8192",
		"update abcd-000001 RUNNING ready", "update abcd-000002 RUNNING ready")
	require.NotContains(t, w.play(putChecked(2, settings), "offer a1 cpus=7 mem=7000"), "LAUNCH")
	require.Contains(t, w.play("offer a3 cpus=8 mem=8192"), "LAUNCH")
}

const commandCheck = `"ready":{"command":{"command":"true"}}`

// newUnreadyWorld has two instances, one of whose tasks has become unready.
func newUnreadyWorld(t *testing.T, task string) *world {
	w := newWorld(t)
	w.play("lead", putChecked(1, commandCheck), "offer a1 cpus=8 mem=8192",
		"update abcd-000001 RUNNING ready", "update abcd-000002 RUNNING ready",
		"update "+task+" RUNNING unready=refused", "wait 1s")
	return w
}

func TestRollback_DoesNotWaitForUntouchedUnreadyInstance(t *testing.T) {
	w := newUnreadyWorld(t, "abcd-000002")
	out := w.play(putChecked(2, commandCheck+`,"update":{"retries":0}`), "offer a1 cpus=6 mem=6000",
		"update abcd-000003 FAILED")
	require.Contains(t, out, "the instances are back on deploy 1")
	require.Contains(t, w.play(putChecked(3, commandCheck)), `"began":true`)
}

func TestRollback_InProgress(t *testing.T) {
	w := newUnreadyWorld(t, "abcd-000001")
	w.play(putChecked(2, commandCheck+`,"update":{"stop_first":true}`), "rollback "+checkedJob)
	require.Contains(t, w.play("deploy "+checkedJob+" cancel"), "is already rolling back to deploy 1")
	require.Contains(t, w.play("rollback "+checkedJob), `"deploy":2`)
}
