package core

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	model = "analytics/prod/model"
	asks  = `,"dedicated":true`
)

func forAnalytics(selectors ...string) DedicateAgents {
	return DedicateAgents{Selectors: selectors, Jobs: []string{"analytics/*/*"}}
}

func TestDedications_AdmitOnlyListedJobsThatAsk(t *testing.T) {
	for name, test := range map[string]struct{ job, fields, hosts, why string }{
		"asks":               {model, asks, "ml", "open is not dedicated"},
		"by attribute":       {model, `,"constraints":["pool = ml"]`, "ml", "must meet pool = ml"},
		"by host":            {model, `,"constraints":["host = ml"]`, "ml", "must meet host = ml"},
		"does not ask":       {model, "", "open", "does not ask for that"},
		"negated constraint": {model, `,"constraints":["pool != web"]`, "open", "does not ask for that"},
		"another team":       {"shop/devel/web", "", "open", "ml is dedicated to other jobs"},
		"another team asks":  {"shop/devel/web", asks, "", "ml is dedicated to other jobs"},
		"claims it":          {"shop/devel/web", `,"constraints":["pool = ml"]`, "", "ml is dedicated to other jobs"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newSharedCluster(t)
			c.submit(forAnalytics("pool=ml"))
			c.join("open", 4, 0)
			c.join("ml", 4, 0, "pool=ml")
			c.failOver()
			c.serve(test.job, 2, 3, test.fields)
			require.Equal(t, test.hosts, c.hosts(test.job))
			require.Contains(t, c.whyPending(test.job), test.why)
		})
	}
}

func TestDedications_AurorasAttributeIsADefault(t *testing.T) {
	c := newSharedCluster(t)
	c.join("ml", 4, 0, "dedicated=analytics/ml")
	c.serve("shop/devel/web", 1, 1, `,"constraints":["dedicated = analytics/ml"]`)
	c.serve(model, 1, 1, `,"constraints":["dedicated = analytics/ml"]`)
	require.Empty(t, c.hosts("shop/devel/web"))
	require.Equal(t, "ml", c.hosts(model))

	require.True(t, c.reply(UndedicateAgents{[]string{"dedicated=analytics/ml"}}).Result.Changed)
	require.False(t, c.reply(UndedicateAgents{[]string{"dedicated=analytics/ml"}}).Result.Changed)
	c.run(5)
	require.Equal(t, "ml", c.hosts("shop/devel/web"))
	c.failOver()
	require.Empty(t, c.core.Observe().Agents[0].Dedications)
}

func TestDedications_AurorasConstraintAsksForAHostThatIsDedicatedByName(t *testing.T) {
	c := newSharedCluster(t)
	c.join("ml", 4, 0, "dedicated=analytics/ml")
	c.submit(forAnalytics("ml"))
	c.serve(model, 1, 1, `,"constraints":["dedicated = analytics/ml"]`)
	require.Equal(t, "ml", c.hosts(model))
}

func TestDedications_JobsFromBeforeTheUpgradeNeedNotAsk(t *testing.T) {
	const selector, other = "dedicated=analytics/ml", "analytics/prod/other"
	c := newSharedCluster(t)
	c.join("ml", 4, 0, selector, "gpu=yes")
	c.core.placer.SetDedication(selector, &record.Dedication{Selector: selector, EarlierJobs: []string{model}})
	c.submit(forAnalytics(selector))
	c.failOver()
	for _, job := range []string{model, other} {
		c.serve(job, 1, 1, `,"constraints":["gpu = yes"]`)
	}
	require.Equal(t, "ml", c.hosts(model))
	require.Empty(t, c.hosts(other))
}

func TestDedications_EarlierTasksStayUntilARebalance(t *testing.T) {
	const web = "shop/prod/web"
	c := newSharedCluster(t)
	c.join("ml", 4, 0)
	c.serve(web, 2, 1, "")
	c.submit(forAnalytics("ml"))
	c.run(60)
	require.Len(t, c.core.Observe().Agents[0].Intruders, 2)
	result := c.reply(Rebalance{Jobs: []string{web}}).Result
	require.False(t, result.Changed)
	require.Contains(t, result.Moves[0].Reason, "no other can take it")

	c.join("open", 4, 0)
	require.Len(t, c.reply(Rebalance{Jobs: []string{web}, Plan: true}).Result.Moves, 2)
	c.run(60)
	require.Equal(t, "ml ml", c.hosts(web))
	require.True(t, c.reply(Rebalance{Jobs: []string{web}}).Result.Changed)
	c.failOver()
	c.run(60)
	require.Equal(t, "open open", c.hosts(web))
	require.Empty(t, c.core.Observe().Agents[0].Intruders)
}

func TestDedications_StrandAServiceThatHasNoOtherAgent(t *testing.T) {
	const web = "shop/prod/web"
	c := newSharedCluster(t)
	c.join("ml", 4, 0)
	c.serve(web, 1, 1, "")
	require.Empty(t, c.core.Observe().Stranded)
	c.submit(forAnalytics("ml"))
	require.Equal(t, "The job needs an agent that is open to it, but ml is dedicated to other jobs.",
		c.core.Observe().Stranded[web].Cause)
	c.join("open", 4, 0)
	require.Empty(t, c.core.Observe().Stranded)
}

func TestDedications_SpreadServiceUsesAnAgentThatIsOpenedAgain(t *testing.T) {
	const web = "shop/prod/web"
	c := newSharedCluster(t)
	c.join("ml", 4, 0)
	c.join("open", 4, 0)
	c.submit(forAnalytics("ml"))
	c.serve(web, 2, 1, `,"spread":"host"`)
	c.run(60)
	require.Equal(t, "open open", c.hosts(web))
	c.submit(UndedicateAgents{[]string{"ml"}})
	c.run(60)
	require.Equal(t, "ml open", c.hosts(web))
}

func TestDedications_PerAgentServicesNeedOnlyAdmission(t *testing.T) {
	c := newSharedCluster(t)
	c.join("ml", 4, 0)
	c.join("open", 4, 0)
	perAgent := func(job, command string) {
		c.deploy(fmt.Sprintf(`{"job":%q,"kind":"service","command":%q,"per_agent":true}`, job, command))
		c.run(30)
	}
	perAgent("shop/prod/cache", "./v1")
	c.submit(DedicateAgents{Selectors: []string{"ml"}, Jobs: []string{"analytics/*/*", "ops/prod/logs"}})
	perAgent("ops/prod/logs", "./v1")
	require.Equal(t, "ml open", c.hosts("ops/prod/logs"))
	require.Equal(t, "ml open", c.hosts("shop/prod/cache"), "it was there before")

	perAgent("shop/prod/cache", "./v2")
	require.Equal(t, "open", c.hosts("shop/prod/cache"))
	require.Empty(t, c.core.Observe().Pending)
}

func TestDedications_ProductionPreemptsNobodyThere(t *testing.T) {
	c := newSharedCluster(t)
	c.cfg.PreemptAfter = 1000
	c.failOver()
	c.join("ml", 4, 0, "dedicated=analytics")
	c.serve("analytics/devel/model", 1, 3, asks)
	c.serve("shop/prod/web", 1, 3, "")
	c.run(60)
	require.Equal(t, "ml", c.hosts("analytics/devel/model"))
	require.NotContains(t, c.whyPending("shop/prod/web"), "may be stopped")
}

func TestDedications_AnInstanceRestartsOnItsVolume(t *testing.T) {
	c := newStorageCluster(t, 1)
	c.deploy(`{"job":"` + database + `","kind":"service","command":"./db",` +
		`"volumes":[{"name":"data","path":"data","size":"1GiB"}]}`)
	c.run(20)
	v := c.volumes()[0]
	c.must(forAnalytics(v.Host))
	c.end(c.agent(v.Agent), v.Task, MesosFailed)
	c.run(30)
	next := c.core.taskByID[c.volumes()[0].Task].rec
	require.NotEqual(t, v.Task, next.Id)
	require.Equal(t, taskRunning, next.State)
	require.Equal(t, v.Host, next.Host)
}

func TestDedications_HaveALimit(t *testing.T) {
	c := newSharedCluster(t)
	op := forAnalytics()
	for i := range api.MaxDedications + 1 {
		op.Selectors = append(op.Selectors, fmt.Sprint("h", i))
	}
	require.Contains(t, c.reply(op).Err.Detail, "the limit is 100000")
	require.Zero(t, c.core.placer.NumDedications())
}

func TestWarnings_SayWhyNoAgentSuitsAJob(t *testing.T) {
	c := newSharedCluster(t)
	c.join("a1", 4, 0)
	warnings := func(job, fields string) []string {
		op := PutJob{Job: c.job([]byte(`{"job":"` + job + `","kind":"service","command":"./serve"` + fields + `}`))}
		return c.reply(op).Result.Warnings
	}
	require.Contains(t, warnings(model, asks),
		"the only known agent cannot run this: needs an agent that is dedicated to this job, but a1 is not dedicated")
	c.submit(HoldAgents{Hosts: []string{"a1"}, Reason: "bad disk"})
	require.Contains(t, warnings("shop/prod/web", ""), "the only known agent cannot run this: those that suit it get "+
		"no new tasks, such as a1, which is frozen by ann: bad disk")
}
