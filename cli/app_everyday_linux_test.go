package cli_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func TestDeploy_PrintsEachWarningOfThePlanOnce(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		a, b := w.jobFile("a", service), w.jobFile("b", service)
		w.must("deploy", a, b)
		smaller := strings.Replace(service, "instances: 4", "instances: 2", 1) + "env: {A: $(PORT)}\n"
		r := w.run("deploy", w.jobFile("a", smaller), "--yes")
		require.Equal(t, 1, strings.Count(r.stderr, "warning: scales down from 4 to 2 instances"), r.stderr)
		require.Equal(t, 1, strings.Count(r.stderr, "move it to env_templates"), r.stderr)

		r = w.run("deploy", a, w.jobFile("b", smaller), "--yes")
		require.Contains(t, r.stderr, "warning: shop/test/b: scales down from 4 to 2 instances")
		require.Equal(t, 1, strings.Count(r.stderr, "move it to env_templates"), r.stderr)
	})
}

func TestCommands_HandleTheNamesOfJobsAlike(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.must("deploy", w.jobFile("web", service), w.jobFile("other", service))
		events := w.must("event", "list", "shop/test/web")
		require.Contains(t, events, "shop/test/web")
		require.NotContains(t, events, "shop/test/other/0")
		require.Contains(t, w.run("logs", "web").stderr, "write its full name, such as shop/test/web")
		require.Equal(t, 4, w.run("volume", "list", "shop/test/typo").code)
		require.Contains(t, w.must("volume", "list", "shop/test/web"), "No volumes")
		require.Contains(t, w.must("volume", "list", "shop/*/typo"), "No volumes")
	})
}

func TestQueue_WorksWhileAllAgentsAreFrozen(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.must("deploy", w.jobFile("web", service))
		tasks, err := w.Tasks(t.Context(), client.TaskFilter{})
		require.NoError(t, err)
		w.must("agent", "freeze", tasks.Items[0].Host, "--reason", "move")
		require.Contains(t, w.must("queue"), "No tasks are waiting.")
	})
}
