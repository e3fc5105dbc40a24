package model

import (
	"testing"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/stretchr/testify/require"
)

func TestTemplates_AreSharedUntilEvicted(t *testing.T) {
	t.Parallel()
	m := New(Options{})
	intern := func(id string, data []byte) *mesos.CommandInfo {
		info := testTask(id, id, mesos.AgentID{}).Executor
		info.Name, info.Source, info.Data = &id, new("source"), data
		got, _ := m.internExecutor(info)
		require.True(t, info.Equal(got))
		return got.Command
	}
	first := intern("a", nil)
	require.NotSame(t, first, intern("b", []byte("other")))
	require.Same(t, first, intern("c", nil))
	intern("d", make([]byte, maxTemplateBytes))
	require.NotSame(t, first, intern("e", nil))
}
