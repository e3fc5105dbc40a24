package placement

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func slowClass(t *testing.T, job string) (*Requirements, *Class) {
	req, err := ParseRequirements(&api.Spec{Job: job, Kind: api.KindBatch, Constraints: []string{`host =~ "h7|x{990}"`}})
	require.NoError(t, err)
	return req, NewClass(req, Runtime{}, 1, Amounts{CPUs: 1}, NewSiblings())
}

func offerOn(p *Placer, host string) {
	p.AddOffers([]Offer{{ID: host, Agent: host, Host: host, Free: Amounts{CPUs: 1e6, Memory: 1e9}}})
}

func TestPass_SpreadsSlowMatchingOverPasses(t *testing.T) {
	p := New(nil)
	for i := range 20 {
		offerOn(p, fmt.Sprint("other", i))
		_, cl := slowClass(t, fmt.Sprint("a/b/j", i))
		task := &attempt{cl: cl,
			rec: &record.Task{Id: cl.Job, Job: cl.Job, State: record.TaskState_TASK_STATE_PENDING}}
		p.Track(task)
		p.Enqueue(task)
	}
	for again := true; again; again = p.RetryAt() != 0 {
		before := p.Visits
		require.Empty(t, p.Pass(nil))
		require.InDelta(t, passVisits, p.Visits-before, passVisits-1)
	}
	_, cl := slowClass(t, "a/b/c")
	require.Equal(t, 20*20*cl.constraints.cost, p.Visits, "each class is matched against each agent once")
}

func TestCountEligible_MatchesEachAgentOnce(t *testing.T) {
	p := New(nil)
	req, cl := slowClass(t, "a/b/c")
	offerOn(p, "h1")
	offerOn(p, "h7")
	require.Equal(t, 1, p.CountEligible(cl, req.MatchAgents([]Status{{ID: "h1", Host: "h1"}, {ID: "h7", Host: "h7"}})))
	require.Zero(t, p.Visits)
	for range 2 {
		require.Equal(t, 1, p.CountEligible(cl, nil))
		require.Equal(t, 2*cl.constraints.cost, p.Visits)
	}
	p.Remove("h1")
	require.Equal(t, 1, p.CountEligible(cl, nil), "h7 has taken the index of h1")
}

func TestPass_BoundsTheSearchForSeeds(t *testing.T) {
	p := New(nil)
	enqueue := func(team, job string, near map[string]string) {
		req, err := ParseRequirements(&api.Spec{Job: team + "/prod/" + job, Kind: api.KindBatch, Near: near})
		require.NoError(t, err)
		cl := NewClass(req, Runtime{}, 1, Amounts{CPUs: 1}, NewSiblings())
		cl.Team = team
		task := &attempt{cl: cl, rec: &record.Task{Id: cl.Job, Job: cl.Job, State: record.TaskState_TASK_STATE_PENDING}}
		p.Track(task)
		p.Enqueue(task)
	}
	for i := range 300 {
		enqueue("heavy", fmt.Sprint("j", i),
			map[string]string{fmt.Sprint("heavy/*/j", i+1): "host", "heavy/*/absent": "host"})
	}
	enqueue("light", "a", map[string]string{"light/prod/b*": "host"})
	enqueue("light", "b", map[string]string{"light/prod/a*": "host"})
	offerOn(p, "h1")
	var placed []string
	p.Pass(func(task Task, at Place) {
		task.Record().Agent, task.Record().Host = at.Agent, at.Host
		placed = append(placed, task.Record().Job)
	})
	require.ElementsMatch(t, []string{"light/prod/a", "light/prod/b"}, placed)
	require.Less(t, p.Visits, 3*passVisits)
	require.NotZero(t, p.RetryAt())
}
