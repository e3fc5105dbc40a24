package hold

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	waiting = record.TurnState_TURN_STATE_WAITING
	started = record.TurnState_TURN_STATE_STARTED
	ended   = record.TurnState_TURN_STATE_ENDED
)

// given is a request of ann, and a machine's turn for it.
type given struct {
	kind            record.HoldKind
	state           record.TurnState
	reason, batch   string
	until, deadline int64
}

// summary is the comparable part of a State.
type summary struct {
	phase           Phase
	lead, bar       string
	until, deadline int64
	queue           string
	occupies        []string
}

func stateOf(drainedAt int64, all ...given) State {
	m := &record.HeldMachine{Host: "h", DrainedAt: drainedAt}
	requests := map[string]*record.HoldRequest{}
	for i, g := range all {
		number := uint64(i + 1)
		requests[record.HoldRequestKey("h", "", number)] = &record.HoldRequest{
			Kind: g.kind, By: "ann", Reason: g.reason, BatchId: g.batch, Until: g.until,
		}
		m.Turns = append(m.Turns, &record.HoldTurn{Number: number, State: g.state, Deadline: g.deadline})
	}
	return Effective(m, func(key string) *record.HoldRequest { return requests[key] })
}

func TestEffective(t *testing.T) {
	const frozen, drained, decommissioned = "frozen by ann", "drained by ann", "decommissioned by ann"
	for name, test := range map[string]struct {
		holds     []given
		drainedAt int64
		want      summary
	}{
		"no request":    {},
		"an ended turn": {holds: []given{{kind: Drain, state: ended}}},
		"the strongest kind": {
			holds: []given{
				{kind: Decommission, state: started}, {kind: Drain, state: started}, {kind: Freeze, state: started},
			},
			want: summary{phase: Draining, lead: decommissioned, bar: decommissioned},
		},
		"the latest expiry": {
			holds: []given{{kind: Freeze, state: started, until: 9}, {kind: Drain, state: started, until: 5}},
			want:  summary{phase: Draining, lead: drained, bar: drained, until: 9},
		},
		"no expiry if one has none": {
			holds: []given{
				{kind: Freeze, state: started, reason: "disk"}, {kind: Freeze, state: started, reason: "b", until: 5},
			},
			want: summary{phase: Frozen, lead: frozen + ": disk", bar: frozen + ": disk"},
		},
		"the newest reason": {
			holds: []given{
				{kind: Freeze, state: started, reason: "a"}, {kind: Freeze, state: started, reason: "b"},
				{kind: Freeze, state: started},
			},
			want: summary{phase: Frozen, lead: frozen + ": b", bar: frozen + ": b"},
		},
		"the newest deadline": {
			holds: []given{
				{kind: Drain, state: started, deadline: 3}, {kind: Drain, state: started, deadline: 7},
				{kind: Drain, state: started}, {kind: Maintenance, state: started, deadline: 5},
			},
			want: summary{phase: Draining, lead: drained, bar: drained, deadline: 7},
		},
		"the deadline of a maintenance": {
			holds: []given{
				{kind: Drain, state: started}, {kind: Maintenance, state: started, reason: "m", deadline: 5},
			},
			want: summary{phase: Draining, lead: drained, bar: drained, deadline: 5},
		},
		"waiting bars nothing": {
			holds: []given{{kind: Drain, state: waiting, batch: "1"}, {kind: Drain, state: waiting, batch: "2"}},
			want:  summary{phase: Waiting, lead: drained, queue: "2"},
		},
		"frozen while it waits": {
			holds: []given{{kind: Freeze, state: started}, {kind: Drain, state: waiting, batch: "1"}},
			want:  summary{phase: Waiting, lead: drained, bar: frozen, queue: "1"},
		},
		"a maintenance before its turn": {
			holds: []given{{kind: Decommission, state: waiting, batch: "1"}, {kind: Maintenance, state: started}},
			want:  summary{phase: Draining, lead: drained, bar: drained},
		},
		"empty in a batch": {
			holds: []given{{kind: Drain, state: started, batch: "1"}}, drainedAt: 4,
			want: summary{phase: Drained, lead: drained, bar: drained, occupies: []string{"1"}},
		},
		"empty for good": {
			holds: []given{
				{kind: Drain, state: started, batch: "1"}, {kind: Decommission, state: started},
			},
			drainedAt: 4,
			want:      summary{phase: Drained, lead: decommissioned, bar: decommissioned},
		},
	} {
		s := stateOf(test.drainedAt, test.holds...)
		got := summary{s.Phase, Describe(s.Lead), s.BarReason(), s.Until, s.Deadline, s.Queue.GetBatchId(),
			s.OccupiedBatches()}
		require.Equal(t, test.want, got, name)
	}
}

func TestOfArea_LeavesOutDecommissions(t *testing.T) {
	decommission := &record.HoldRequest{Kind: Decommission, Number: 2}
	require.Equal(t, Active, OfArea([]*record.HoldRequest{decommission}).Phase)
	require.Equal(t, Frozen, OfArea([]*record.HoldRequest{{Kind: Freeze, Number: 1}, decommission}).Phase)
}

func TestRepeats(t *testing.T) {
	earlier := &record.HoldRequest{Kind: Drain, By: "ann", At: 1, Reason: "kernel", Until: 10, DrainTimeout: 5}
	for name, test := range map[string]struct {
		change func(*record.HoldRequest)
		want   bool
	}{
		"later":          {func(r *record.HoldRequest) { r.At, r.Until = 2, 11 }, true},
		"shorter":        {func(r *record.HoldRequest) { r.Until = 9 }, false},
		"without an end": {func(r *record.HoldRequest) { r.Until = 0 }, false},
		"another author": {func(r *record.HoldRequest) { r.By = "bob" }, false},
		"another kind":   {func(r *record.HoldRequest) { r.Kind = Freeze }, false},
		"no deadline":    {func(r *record.HoldRequest) { r.DrainTimeout = 0 }, false},
	} {
		r := proto.CloneOf(earlier)
		test.change(r)
		require.Equal(t, test.want, Repeats(r, earlier), name)
	}
	require.False(t, Repeats(&record.HoldRequest{Until: 5}, &record.HoldRequest{}), "a timed one after a permanent one")
}
