package intent

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestCheck(t *testing.T) {
	const key, seen = "web/prod/shop", 100
	deployed := Submit(&record.Intent{}, Deploy, "ann", seen)
	missing := func(state record.DeployState, m *record.GroupMember) *record.Intent {
		m.Job, m.Created, m.BasedOn = key, true, seen
		g := &record.Group{State: state, Author: "ci", Members: []*record.GroupMember{m}}
		return Of(key, nil, slices.Values([]*record.Group{g}))
	}
	const active, ended = record.DeployState_DEPLOY_STATE_IN_PROGRESS, record.DeployState_DEPLOY_STATE_ROLLED_BACK
	by := func(submission string) Verdict { return Verdict{SupersededBy: submission} }
	for name, tt := range map[string]struct {
		current *record.Intent
		basedOn uint64
		want    Verdict
	}{
		"nothing happened":     {deployed, seen, Verdict{}},
		"a later deploy":       {Submit(deployed, Deploy, "bob", 200), seen, by("a deploy by bob")},
		"the clock went back":  {Submit(deployed, Rollback, "bob", 50), seen, by("a rollback by bob")},
		"a later scale":        {Scale(deployed), seen, Verdict{KeepsInstances: true}},
		"an earlier scale":     {Scale(deployed), seen + 1, Verdict{}},
		"a temporary scale":    {ScaleTemporarily(deployed), seen, Verdict{KeepsTemporaryScale: true}},
		"a later cancel":       {Cancel(deployed, "spec", "bob"), seen, by("a cancel by bob")},
		"an earlier cancel":    {Cancel(deployed, "spec", "bob"), seen + 1, Verdict{}},
		"another's cancel":     {Cancel(deployed, "other", "bob"), seen, Verdict{}},
		"created meanwhile":    {deployed, 0, by("a deploy by ann")},
		"restored":             {deployed, 200, by("a restore from a backup")},
		"of an old release":    {Of(key, &record.Job{CreatedAt: seen}, nil), seen, Verdict{}},
		"a group is newer":     {missing(active, &record.GroupMember{}), 0, by("a deploy group by ci")},
		"a group is older":     {missing(active, &record.GroupMember{}), seen, Verdict{}},
		"never created":        {missing(ended, &record.GroupMember{}), 0, Verdict{}},
		"its group removed it": {missing(ended, &record.GroupMember{Deploy: 1, Removed: true}), seen, Verdict{}},
		"a person removed it":  {missing(ended, &record.GroupMember{Deploy: 1}), seen, by("a removal")},
	} {
		require.Equal(t, tt.want, CheckSpec(tt.current, tt.basedOn, "spec"), name)
	}
}
