package core

import (
	"cmp"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/generated"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestCauses_AreDocumented(t *testing.T) {
	t.Parallel()
	generated.Block(t, "../../docs/reference/task-reasons.md", "reasons",
		generated.Table([]string{"Reason", "Meaning", "Caused by", "A failure", "Next attempt"}, causeRows()))
}

func causeRows() (rows [][]string) {
	order := []Initiator{ByJob, ByCluster, ByOperator, ByPerigee, ByUnknown}
	names := slices.SortedFunc(maps.Keys(Causes), func(a, b string) int {
		return cmp.Or(cmp.Compare(slices.Index(order, Causes[a].By), slices.Index(order, Causes[b].By)),
			cmp.Compare(a, b))
	})
	for _, name := range names {
		cause := Causes[name]
		by, counts, next := string(cause.By), "no", "anywhere"
		if cause.UnlessStarted {
			by += ", or the cluster before the executor has reported anything"
		}
		if cause.IsFailure {
			counts, next = "yes", "anywhere, if there is one"
		}
		if cause.AvoidAgent || cause.UnlessStarted {
			next = "on another agent if possible"
		}
		if cause.By == ByUnknown || cause.By == ByPerigee {
			counts, next = "-", "-"
		}
		rows = append(rows, []string{"`" + name + "`", cause.Description, by, counts, next})
	}
	return rows
}

// Mesos's own containerizer reports an OOM kill, so there is nothing to guess.
func TestCauses_SuspectMemoryOnlyInDocker(t *testing.T) {
	t.Parallel()
	exited := &Update{State: MesosFailed, Source: SourceAgent, Reason: "EXECUTOR_TERMINATED"}
	require.Equal(t, "its executor exited", causeOf(exited, &record.Task{}, true).Description)
	require.Equal(t, "its executor exited (out of memory?)",
		causeOf(exited, &record.Task{Docker: true}, true).Description)
}
