package group

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func deployedAs(state record.DeployState) func(*Member) {
	return func(m *Member) {
		m.Began, m.Changed, m.Deploy, m.Back = true, true, 2, 1
		m.Latest = Deploy{Number: 2, State: state, IsInterruptible: state == inProgress}
	}
}

// traits are the words that describe a member.
var traits = map[string]func(*Member){
	"waiting":   func(*Member) {},
	"running":   deployedAs(inProgress),
	"returning": deployedAs(rollingBack),
	"done":      deployedAs(succeeded),
	"failed":    deployedAs(rolledBack),
	"paused":    func(m *Member) { m.Latest.AwaitsResume = true },
	"scaled":    func(m *Member) { m.Began, m.Changed = true, true },
	"starting":  func(m *Member) { m.Scaling = &record.Scaling{State: inProgress} },
	"crashing":  func(m *Member) { m.Scaling = &record.Scaling{State: failed} },
	"hotfixed":  func(m *Member) { m.SupersededBy = "a deploy by bob" },
	"alike":     func(m *Member) { m.HasSpec = true },
	"unchanged": func(m *Member) { m.Unchanged = true },
	"created":   func(m *Member) { m.Created = true },
	"inherited": func(m *Member) { m.Inherited = true },
	"back":      func(m *Member) { m.IsBack = true },
	"stopped":   func(m *Member) { m.Latest.StaysFailed = true },
	"rollback":  func(m *Member) { m.Rollback = 3 },
	"stuck":     func(m *Member) { m.RollbackFailed = true },
	"upgraded":  func(m *Member) { m.KeepsData = true },
	"first":     func(m *Member) { m.Back = 0 },
}

func requireActions(t *testing.T, g *record.Group, examples map[string]Action) {
	t.Helper()
	for example, want := range examples {
		var members []Member
		for words := range strings.SplitSeq(example, ",") {
			m := Member{GroupMember: &record.GroupMember{}}
			for word := range strings.FieldsSeq(words) {
				traits[word](&m)
			}
			members = append(members, m)
		}
		got := Next(g, members)
		got.Reason = ""
		require.Equal(t, want, got, example)
	}
}

func TestNext_InProgress(t *testing.T) {
	requireActions(t, &record.Group{State: inProgress}, map[string]Action{
		"running, waiting":            {},
		"done, waiting":               {Kind: Begin, Member: 1},
		"running paused, waiting":     {Kind: Begin, Member: 1},
		"scaled crashing, waiting":    {Kind: Begin, Member: 1},
		"scaled crashing, done":       {Kind: End, State: failed},
		"scaled starting, done":       {},
		"done, done":                  {Kind: End, State: succeeded},
		"done, failed":                {Kind: RollBack, Member: 1},
		"running, hotfixed":           {},
		"done, waiting, hotfixed":     {Kind: End, State: superseded},
		"done hotfixed, done":         {Kind: End, State: superseded},
		"done hotfixed alike, failed": {Kind: End, State: superseded},
		"done, hotfixed alike":        {Kind: Skip, Member: 1},
		"done, hotfixed unchanged":    {Kind: Skip, Member: 1},
		"failed, hotfixed unchanged":  {Kind: RollBack},
	})
}

func TestNext_RollingBack(t *testing.T) {
	requireActions(t, &record.Group{State: rollingBack}, map[string]Action{
		"done, done, waiting":   {Kind: Redeploy, Member: 1},
		"done created":          {Kind: Remove},
		"scaled":                {Kind: RestoreScale},
		"running inherited":     {Kind: Cancel},
		"returning":             {},
		"returning, hotfixed":   {},
		"done first":            {Kind: Leave},
		"failed back":           {Kind: Leave},
		"failed stopped":        {Kind: Leave},
		"failed inherited":      {Kind: Redeploy},
		"failed back inherited": {Kind: RestoreScale},
		"done rollback":         {Kind: Leave},
		"failed rollback":       {Kind: GiveUp},
		"stuck":                 {Kind: End, State: failed},
		"waiting":               {Kind: End, State: rolledBack},
		"done, hotfixed":        {Kind: End, State: superseded},
	})
	requireActions(t, &record.Group{State: rollingBack, EndedBy: "ann"}, map[string]Action{
		"done, hotfixed":        {Kind: Redeploy},
		"done created hotfixed": {Kind: Leave},
		"done upgraded":         {Kind: Redeploy},
	})
	requireActions(t, &record.Group{State: rollingBack, EndedBy: "ann", FailedJob: "other"}, map[string]Action{
		"done upgraded":              {Kind: GiveUp},
		"running inherited upgraded": {Kind: GiveUp},
		"returning upgraded":         {},
	})
}

func TestNext_NamesWhatAStoppedRollbackLeaves(t *testing.T) {
	members := []Member{
		{GroupMember: &record.GroupMember{Job: "a", Changed: true, Deploy: 2}},
		{GroupMember: &record.GroupMember{Job: "b", Changed: true, Deploy: 2, Rollback: 3, SupersededBy: "a deploy"}},
	}
	require.Equal(t, "c failed; b has a newer change, a deploy, so the group stops and rolls nothing else back; "+
		"still on the group's version: a", Next(&record.Group{State: rollingBack, Reason: "c failed"}, members).Reason)
}
