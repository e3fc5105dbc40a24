package core

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFirstList_WaitsForLaunchesInALargeCluster(t *testing.T) {
	t.Parallel()
	for agents, wantDelay := range map[int]int64{manyAgents - 1: 0, manyAgents: 200} {
		w := newWorld(t)
		w.step(Elected{Scheduler: "s1", Incarnation: "abcd"}, Connecting{}, Subscribed{FrameworkID: "f1"})
		w.step(agentList(agents))
		w.load()
		calls := w.step(Elected{Scheduler: "s2"}, Connecting{}).Calls
		require.Equal(t, []Call{Subscribe{FrameworkID: "f1", Suppressed: true, ListAfter: wantDelay}}, calls)
		w.step(Subscribed{FrameworkID: "f1"})
		listsFor := func(job, fields string) bool {
			op := PutJob{Job: w.job([]byte(`{"job":"web/prod/` + job + `","kind":"service"` + fields + `}`))}
			w.requests++
			for _, call := range w.step(Request{ID: w.requests, Actor: "ann", Op: op}).Calls {
				if _, ok := call.(ListAgents); ok {
					return true
				}
			}
			return false
		}
		const image = `,"image":"registry.example.com/site:1"`
		require.False(t, listsFor("plain", ""))
		require.Equal(t, wantDelay > 0, listsFor("image", image), "it needs the flags of an agent")
		require.False(t, listsFor("another", image), "once is enough")

		w.step(agentList(agents))
		require.Equal(t, []Call{Subscribe{FrameworkID: "f1"}}, w.step(Connecting{}).Calls, "only the first list waits")
	}
}
