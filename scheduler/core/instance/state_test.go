package instance

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const v1, v2, v3 Version = 1, 2, 3

// versions are those that an instance starts on. The stable version is v1.
type versions struct {
	afterFailure  Version // of v2, with on_failure: stop
	afterRollback Version // to v1, which has failed
	inRollback    Version // until v1 is ready
	beforeItsTurn Version // in a deploy of v3
}

func TestState(t *testing.T) {
	crashed := func(v Version) Event { return Left{Version: v, Exit: Crashed} }
	madeWay := func(v Version) Event { return Left{Version: v, Exit: MadeWay} }
	upgraded := Left{Version: v2, HasVolumes: true, Exit: Stopped}
	rolledBack := Moved{To: v1, IsStable: true}
	restarted := Stays{On: v2, Basis: Restarting}
	for _, e := range []struct {
		name   string
		events []Event
		want   versions
	}{
		{"a new instance gets the stable version",
			nil, versions{v1, v1, none, v1}},
		{"so does one that the deploy has not reached",
			[]Event{crashed(v1)}, versions{v1, v1, none, v1}},
		{"one that the new version has served stays on it, unless the job has returned",
			[]Event{crashed(v2)}, versions{v2, v1, none, v2}},
		{"one that has only made way goes back if the version is abandoned",
			[]Event{madeWay(v1), Moved{To: v2}}, versions{v2, v1, none, v1}},
		{"but not once that version has opened its volumes",
			[]Event{madeWay(v1), Moved{To: v2}, OpenedVolumes{Version: v2}, Ended{}}, versions{v2, v2, none, v2}},
		{"nor after a scale to 0",
			[]Event{upgraded, ScaledAway{}}, versions{v2, v2, none, v2}},
		{"a rollback may open them with the earlier version",
			[]Event{upgraded, rolledBack}, versions{v2, v1, none, v2}},
		{"and then they are that version's",
			[]Event{upgraded, rolledBack, OpenedVolumes{Version: v1}}, versions{v1, v1, none, v1}},
		{"a complete rollback also covers instances without a task",
			[]Event{upgraded, Settled{Through: v2}}, versions{v1, v1, none, v1}},
		{"an earlier success does not",
			[]Event{upgraded, Settled{Through: v1}}, versions{v2, v2, none, v2}},
		{"a rollback that has taken an instance down does not return to what it undoes",
			[]Event{madeWay(v2), rolledBack}, versions{v1, v1, none, v1}},
		{"a restart keeps the version",
			[]Event{madeWay(v2), restarted, Ended{WasStopped: true}}, versions{v2, v2, none, v2}},
		{"for one attempt",
			[]Event{madeWay(v2), restarted, Ended{}}, versions{v2, v1, none, v2}},
		{"a task that served beside its unready replacement restarts in a rollback",
			[]Event{crashed(v2), Stays{On: v2, Basis: AwaitsRollback}, Ended{}}, versions{v2, v1, v2, v2}},
		{"until it makes way",
			[]Event{crashed(v2), Stays{On: v2, Basis: AwaitsRollback}, rolledBack}, versions{v1, v1, none, v1}},
	} {
		s := State{}.After(e.events...)
		got := versions{s.WithoutDeploy(v2, v1), s.WithoutDeploy(v1, v1), s.InRollback(), s.BeforeItsTurn(v1)}
		require.Equal(t, e.want, got, e.name)
	}
}

func TestState_WithoutAStableVersion(t *testing.T) {
	require.Equal(t, v3, State{}.WithoutDeploy(v3, none))
	require.Equal(t, v2, Serving(v2, false).WithoutDeploy(v3, none))
}

func TestState_ScaledAwayLeavesNothingOfTheStableVersion(t *testing.T) {
	left := Left{Version: v1, HasVolumes: true, Exit: Stopped, At: 5}
	require.Zero(t, State{}.After(left, Ended{Deploy: 1}, ScaledAway{}, Settled{Through: v1}))
}
