package compose

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/migrate"
)

// Following each path through these services would take centuries.
func TestImport_OrdersServicesWithManyPaths(t *testing.T) {
	t.Parallel()
	text := "services:\n  s0: {image: i}\n  s1: {image: i, depends_on: [s0]}\n"
	for n := 2; n < 80; n++ {
		text += fmt.Sprintf("  s%d: {image: i, depends_on: [s%d, s%d]}\n", n, n-1, n-2)
	}
	require.Equal(t, 80, importText(t, text)["s79"].Rank)
}

func TestImport_NamesTheCauseOfAnError(t *testing.T) {
	t.Parallel()
	for want, text := range map[string]string{
		"compose.yaml:2:1: is indented with a tab": "services:\n\ta: {image: i}\n",
		"a no-break space":                         "services:\n  a:\n    image:\u00a0i\n    command: x\n",
		"the fence of a code block":                "```yaml\nservices: {a: {image: i}}\n```\n",
		`undefined service "b"`:                    "services: {a: {image: i, depends_on: [b]}}",
		"cycle detected: b -> c -> b": "services: {a: {image: i, depends_on: [b]}, b: {image: i, depends_on: [c]}, " +
			"c: {image: i, depends_on: [b]}}",
	} {
		_, err := importFiles(t, Options{}, map[string]string{"compose.yaml": text})
		require.ErrorContains(t, err, want)
	}
}

func TestMesosCompose_ReportsItsDefaultPull(t *testing.T) {
	t.Parallel()
	jobs := importText(t, "services: {a: {image: i, shell: true}, b: {image: i, pull_policy: missing}}")
	note := migrate.Note{Urgency: migrate.Changed, Subject: "pull_policy", Detail: defaultPullDetail}
	require.Contains(t, jobs["a"].Notes, note)
	require.NotContains(t, jobs["b"].Notes, note)
}

func TestMesosCompose_ReportsVariablesOfMesos(t *testing.T) {
	t.Parallel()
	jobs := importText(t, "services: {a: {image: i, shell: true, command: echo $MESOS_SLAVE_ID}}")
	require.Contains(t, issuesOf(jobs["a"]), "$MESOS_SLAVE_ID: Mesos set this variable")
}
