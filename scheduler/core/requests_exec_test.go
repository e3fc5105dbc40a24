package core

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Only a running task takes commands, and the audit log has each of them, without what looks like a secret.
func TestPermitExec(t *testing.T) {
	t.Parallel()
	a := newAuditor(t)
	a.do(`put {"job":"web/prod/site","kind":"service"}`)
	task := a.core.jobByKey["web/prod/site"].slot(0).newest().rec.Id
	op := PermitExec{Task: task, Command: []string{"mysql", "--password=hush", "-e", "select 1"}, Reason: "stuck"}
	rejected := func(reason string) {
		t.Helper()
		require.Empty(t, a.trail(op))
		require.Equal(t, Conflict, a.err.Kind)
		require.Equal(t, "task "+task+" "+reason, a.err.Detail)
	}
	rejected("is not running yet: it is pending")
	a.do("offer a1 cpus=4 mem=4000")
	rejected("is not running yet: it is launching")
	a.do("update " + task + " RUNNING")
	a.do("update " + task + " UNREACHABLE by=master")
	require.Empty(t, a.trail(op))
	require.Equal(t, "the agent of task "+task+", host-a1, is unreachable", a.err.Detail)
	a.do("update " + task + " RUNNING by=master silent")
	e, change := a.audited(op)
	require.Equal(t, "web/prod/site", e.Job)
	require.Equal(t, task, e.Task)
	require.Equal(t, `{} {"command":"mysql --password=*** -e 'select 1'","reason":"stuck"}`, change)
	_, change = a.audited(PermitExec{Task: task, Command: []string{"sh"}, Process: "proxy"})
	require.Equal(t, `{} {"command":"sh","process":"proxy"}`, change)
	a.do("update " + task + " FINISHED")
	rejected("has already ended: finished")
	op.Task = "abcd-999999"
	require.Empty(t, a.trail(op))
	require.Equal(t, NotFound, a.err.Kind)
}
