package core

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// resultsAfter ends runs in order. By default, each succeeds, and was requested after the previous one ended.
func resultsAfter(all []*record.Run) *record.Results {
	s, j := &state{}, newJob(&record.Job{Key: "ci/prod/test"})
	for i, rec := range all {
		rec = rec.Copy()
		rec.Job, rec.Zone = j.rec.Key, "UTC"
		rec.Id = cmp.Or(rec.Id, fmt.Sprint("run", i))
		(&runs{state: s}).joinGroup(j, NewRun{Group: rec.Group, RerunOf: rec.RerunOf})
		rec.EndedAt = int64(10*i + 15)
		if rec.CreatedAt == 0 {
			rec.CreatedAt = rec.EndedAt - 5
		}
		if rec.State == 0 {
			rec.State = runSucceeded
		}
		s.recordResult(&run{entry: entryOf(rec), job: j})
	}
	return j.rec.Results
}

func TestResults_ResolveFailures(t *testing.T) {
	t.Parallel()
	manual := &record.Run{Id: "a", State: runFailed}
	scheduled := &record.Run{Id: "a", State: runFailed, Instant: 5}
	build := &record.Run{Id: "a", State: runFailed, Group: "g"}
	backfill := &record.Run{Id: "a", State: runFailed, Group: "g", Since: 4, Instant: 5}
	for name, c := range map[string]struct {
		runs []*record.Run
		want string
	}{
		"later run":             {[]*record.Run{manual, {}}, ""},
		"overlapping run":       {[]*record.Run{manual, {CreatedAt: 11}}, "a"},
		"cancelled and skipped": {[]*record.Run{manual, {State: runCancelled}, {State: runSkipped}}, "a"},
		"rerun of older run":    {[]*record.Run{manual, {Id: "b", State: runFailed}, {RerunOf: "a"}}, "b"},
		"rerun of newer run":    {[]*record.Run{manual, {Id: "b", State: runFailed}, {RerunOf: "b"}}, ""},
		"missed":                {[]*record.Run{{Id: "a", State: runMissed, Instant: 5}}, "a"},
		"later instant":         {[]*record.Run{scheduled, {Instant: 6}}, ""},
		"earlier instant":       {[]*record.Run{scheduled, {Instant: 4}}, "a"},
		"cron started by hand":  {[]*record.Run{scheduled, {}}, ""},
		"task of a workflow":    {[]*record.Run{{Id: "a", State: runFailed, Parent: &record.Parent{}}}, ""},
		"same build":            {[]*record.Run{build, {Group: "g"}}, "a"},
		"single test":           {[]*record.Run{build, {}}, "a"},
		"later build":           {[]*record.Run{build, {Group: "h"}}, ""},
		"earlier build":         {[]*record.Run{build, {Group: "h", CreatedAt: 1}}, "a"},
		"cancelled build":       {[]*record.Run{build, {Group: "h", State: runCancelled}, {Group: "h"}}, "a"},
		"failed rerun":          {[]*record.Run{build, {Id: "b", Group: "g", RerunOf: "a", State: runFailed}}, "b"},
		"cancelled rerun": {[]*record.Run{build, {Id: "b", Group: "g", RerunOf: "a", State: runCancelled},
			{Group: "g", RerunOf: "b"}}, ""},
		"another backfill":  {[]*record.Run{backfill, {Group: "h", Since: 5, Instant: 6}}, "a"},
		"repeated backfill": {[]*record.Run{backfill, {Group: "h", Since: 4, Instant: 5}}, ""},
	} {
		got := ""
		for _, set := range resultsAfter(c.runs).GetFailures() {
			for _, f := range set.Runs {
				got += f.Id
			}
		}
		require.Equal(t, c.want, got, name)
	}
}

func TestResults_AreBounded(t *testing.T) {
	t.Parallel()
	var failures, reruns []*record.Run
	for i := range 500 {
		id, group := fmt.Sprintf("%023d", i), fmt.Sprintf("%0255d", i/50)
		failures = append(failures, &record.Run{
			Id: id, Group: group, State: runFailed, Reason: strings.Repeat("x", 2000),
		})
		reruns = append(reruns, &record.Run{Group: group, RerunOf: id})
	}
	results := resultsAfter(failures)
	require.Len(t, results.Failures, maxFailedGroups)
	require.Equal(t, 50, results.FailuresOf(failures[499].Group).Count())
	require.Less(t, proto.Size(results), 12<<10)
	require.Equal(t, 1, resultsAfter(slices.Concat(failures, reruns[:499])).Failures[0].Count())
	require.Empty(t, resultsAfter(slices.Concat(failures, reruns)).Failures)
}
