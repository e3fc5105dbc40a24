package ui

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestProse_ShowsOnlyNamesAsCode(t *testing.T) {
	for text, want := range map[string]string{
		"No `rak`. Did you mean `rack`?": "No <code>rak</code>. Did you mean <code>rack</code>?",
		"`<b>` wrote <i>":                "<code>&lt;b&gt;</code> wrote &lt;i&gt;",
		"`a` and a stray ` <b>":          "<code>a</code> and a stray ` &lt;b&gt;",
	} {
		require.EqualValues(t, want, prose(text))
	}
}

func TestCauses_FoldOnlyRepetitions(t *testing.T) {
	c := &causes{}
	require.EqualValues(t, "exited with status 137", c.Once("exited with status 137"))
	require.Contains(t, c.Once("exited with status 137"), "See above")
	require.EqualValues(t, "exited with status 1", c.Once("exited with status 1"))
}

func TestJobPage_CountsInstancesOnceDuringADeploy(t *testing.T) {
	j := &jobPage{}
	j.Tasks.Listed = []api.Task{{Instance: new(0)}, {Instance: new(1)}, {Instance: new(0), Stopping: "replaced"}}
	require.Equal(t, 2, j.InstanceCount())
	require.Equal(t, 1, j.StoppingCount())
}
