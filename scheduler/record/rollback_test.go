package record_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// historyOf returns a job with one deploy for each item of a list. An item is a spec's name, "back N" or "bounce",
// and then its state unless it has succeeded. The current one is the last that has succeeded or "stays".
func historyOf(list string) record.JobHistory {
	h := record.JobHistory{Job: &record.Job{Key: "a/b/c"},
		Tasks: slices.Values([]*record.Task{}), Instances: slices.Values([]*record.Instance{})}
	for i, item := range strings.Split(list, ", ") {
		words := strings.Fields(item)
		has := func(word string) bool { return slices.Contains(words, word) }
		d := &record.Deploy{Number: uint32(i + 1), Digest: words[0], From: h.Job.Deploy,
			State: record.DeployState_DEPLOY_STATE_SUCCEEDED}
		if n, _ := fmt.Sscanf(item, "back %d", &d.Of); n == 1 {
			d.Kind, d.Digest = record.DeployKind_DEPLOY_KIND_ROLLBACK, h.Deploys[d.Of-1].Digest
		}
		if has("bounce") {
			from := h.Deploys[d.From-1]
			d.Kind, d.Digest = record.DeployKind_DEPLOY_KIND_BOUNCE, from.Digest
			d.Of, d.Origin = from.Number, cmp.Or(from.Origin, from.Number)
		}
		for _, word := range words {
			if state, ok := record.DeployState_value["DEPLOY_STATE_"+strings.ToUpper(word)]; ok {
				d.State = record.DeployState(state)
			}
		}
		if has("cancelled") {
			d.EndedBy = "ann"
		}
		if has("before") {
			d.Before = &record.BeforeRun{State: record.RunState_RUN_STATE_FAILED}
		}
		if has("in_progress") {
			h.Rollout = &record.Rollout{Deploy: d.Number, Back: h.Job.Stable}
		}
		if has("keeping") {
			h.Rollout = &record.Rollout{Deploy: d.Number, Back: h.Job.Stable,
				Phase: record.RolloutPhase_ROLLOUT_PHASE_KEEPING}
		}
		if d.State == record.DeployState_DEPLOY_STATE_SUCCEEDED {
			h.Job.Deploy, h.Job.Stable = d.Number, d.Number
		} else if has("stays") || has("in_progress") {
			h.Job.Deploy = d.Number
		}
		h.Deploys = append(h.Deploys, d)
	}
	return h
}

func describe(r record.Rollback) string {
	verbs := []string{"redeploys", "reverses", "repeats", "under way", "completed"}
	return strings.TrimSuffix(fmt.Sprint(verbs[r.Action], " ", r.To), " 0")
}

func TestRollback_WithoutATarget(t *testing.T) {
	t.Parallel()
	for deploys, want := range map[string]string{
		"a":                               "redeploys",
		"a, b":                            "redeploys 1",
		"a, b, c rolled_back, d, bounce":  "redeploys 2",
		"a, b, bounce cancelled, bounce":  "redeploys 1",
		"a, b, c failed stays":            "redeploys 2",
		"a in_progress":                   "reverses",
		"a, b, c in_progress":             "reverses 2",
		"a, b keeping":                    "reverses 1",
		"a, b, back 1":                    "completed",
		"a, b, back 1 keeping":            "completed",
		"a, b, back 1, bounce, bounce":    "completed",
		"a, b, back 1, back 2 cancelled":  "completed",
		"a, b, c rolled_back":             "completed",
		"a, b, c rolled_back, bounce":     "completed",
		"a, b, c cancelled":               "completed",
		"a, b, c failed before":           "completed",
		"a, b, bounce rolled_back":        "completed",
		"a, b, c superseded, d cancelled": "completed",

		"a, b, back 1, c":                   "redeploys 3",
		"a, b, c, back 2, b":                "redeploys 1",
		"a, b, back 1, bounce in_progress":  "reverses 3",
		"a, b, back 1, bounce failed stays": "redeploys 3",
		"a, b, back 1 cancelled":            "redeploys 1",

		"a, b, back 1 in_progress":                      "under way",
		"a, b, back 1 failed stays, bounce in_progress": "under way",
		"a, b, c, back 1 failed stays":                  "repeats 1",
		"a, b, c, back 1 rolled_back":                   "repeats 1",
		"a, b, back 1 failed stays, c failed before":    "repeats 1",
		"a, b, c failed":                                "repeats 2",
		"a, b, c failed, bounce":                        "completed",
		"a, b failed stays, c failed before":            "redeploys 1",
	} {
		require.Equal(t, want, describe(historyOf(deploys).Rollback(0)), deploys)
	}
}

func TestRollback_ByName(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		deploys string
		to      uint32
		want    string
	}{
		{"a, b, back 1", 2, "redeploys 2"},
		{"a, b, back 1 in_progress", 2, "reverses 2"},
		{"a, b, back 1 in_progress", 1, "under way"},
		{"a, b, back 1 keeping", 2, "reverses 2"},
		{"a, b, c in_progress", 1, "redeploys 1"},
		{"a, b, back 1 failed stays", 1, "repeats 1"},
		{"a, b, back 1 failed stays", 2, "redeploys 2"},
	} {
		require.Equal(t, c.want, describe(historyOf(c.deploys).Rollback(c.to)), "%+v", c)
	}
}

func TestRollback_IsRefusedAfterAnHour(t *testing.T) {
	t.Parallel()
	r := historyOf("a, b, c, back 2").Rollback(0)
	require.False(t, r.IsRefused(time.Hour.Milliseconds()-1))
	require.True(t, r.IsRefused(time.Hour.Milliseconds()))
	require.Equal(t, "deploy 4 has already rolled a/b/c back to deploy 2: "+
		"to go further back, run `perigee rollback a/b/c --to 1`", r.Explain())
	require.Contains(t, historyOf("a, b, back 1").Rollback(0).Explain(), "--to NUMBER", "b is not on offer")
}

func TestRollback_FetchesInstancesThatWereLeftBehind(t *testing.T) {
	t.Parallel()
	h := historyOf("a, b, c rolled_back")
	h.Tasks = slices.Values([]*record.Task{{Deploy: 3, State: record.TaskState_TASK_STATE_RUNNING}})
	require.Equal(t, "redeploys 2", describe(h.Rollback(0)))

	h = historyOf("a, b, c rolled_back")
	h.Instances = slices.Values([]*record.Instance{{Generation: 3, Volumes: 3}})
	require.Equal(t, "redeploys 2", describe(h.Rollback(0)), "it is on the version that has opened its volumes")
}
