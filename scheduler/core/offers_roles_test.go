package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

const (
	proxy    = "edge/prod/proxy"
	inPublic = `,"mesos_role":"slave_public"`
)

func TestRoles_KeepJobsAndReservationsApart(t *testing.T) {
	c := newSharedCluster(t)
	c.join("plain", 4, 0)
	c.join("public", 0, 4)
	c.serve(proxy, 2, 1, inPublic)
	c.serve("shop/prod/web", 5, 1, "")
	require.Equal(t, "public public", c.hosts(proxy))
	require.Equal(t, "plain plain plain", c.hosts("shop/prod/web"))
	require.Contains(t, c.whyPending("shop/prod/web"), "public is reserved for the role slave_public")
	require.True(t, c.suppressed[public], "it has no demand")
	require.False(t, c.suppressed[""])

	c.serve("edge/prod/large", 1, 3, inPublic)
	require.Contains(t, c.whyPending("edge/prod/large"), "insufficient cpus on 1")
	require.Contains(t, c.whyPending("edge/prod/large"), "plain has no reservation for that role")
}

func TestRoles_OwnRoleIsSuppressedWhileOnlyAnotherHasDemand(t *testing.T) {
	c := newSharedCluster(t)
	plain := c.join("plain", 4, 0)
	c.join("public", 0, 1)
	c.serve(proxy, 1, 2, inPublic)
	require.Equal(t, map[string]bool{"": true, public: false, "db": true}, c.suppressed)
	require.Empty(t, plain.taken, "other frameworks can have the agent")
}

func TestRoles_ShareAnAgentInAnyOrderOfMesos(t *testing.T) {
	for name, order := range map[string][]string{"further first": {public, ""}, "own first": {"", public}} {
		t.Run(name, func(t *testing.T) {
			c := newSharedCluster(t)
			c.order = order
			c.join("mixed", 6, 2)
			c.serve("edge/prod/stuck", 1, 20, inPublic)
			c.serve("shop/prod/stuck", 1, 20, "")

			c.serve("shop/prod/web", 1, 2, "")
			c.serve(proxy, 1, 3, inPublic) // more than the reservation
			require.Equal(t, "mixed", c.hosts("shop/prod/web"))
			require.Equal(t, "mixed", c.hosts(proxy))

			status := c.core.Observe().Agents[0]
			require.EqualValues(t, 8000, status.Total.CPUs)
			for _, role := range order {
				in := status.In(role)
				require.EqualValues(t, 2980, in.Total.CPUs-in.Used.CPUs, "left for %q", role)
			}
		})
	}
}

func TestRoles_NeedTheOperatorsPermission(t *testing.T) {
	c := newSharedCluster(t)
	for job, want := range map[string]string{
		`"job":"shop/prod/web","mesos_role":"slave_public"`: "add shop/prod/web=slave_public to mesos.roles",
		`"job":"edge/prod/proxy","mesos_role":"perigee"`:    "remove mesos_role",
	} {
		op := PutJob{Job: c.job([]byte(`{` + job + `,"kind":"service","command":"./serve"}`))}
		require.Contains(t, c.reply(op).Err.Fields[0].Message, want)
	}
}

func TestRoles_PerAgentServiceLeavesOutReservedAgents(t *testing.T) {
	c := newSharedCluster(t)
	c.join("plain", 4, 0)
	c.join("public", 0, 4)
	c.deploy(`{"job":"ops/prod/logs","kind":"service","command":"./ship","per_agent":true}`)
	c.deploy(`{"job":"edge/prod/logs","kind":"service","command":"./ship","per_agent":true` + inPublic + `}`)
	c.run(15)
	for job, host := range map[string]string{"ops/prod/logs": "plain", "edge/prod/logs": "public"} {
		require.Equal(t, host, c.hosts(job))
		require.EqualValues(t, 1, c.core.jobByKey[job].rec.Instances)
	}
}

func TestRoles_RemovedOneStaysSubscribedWhileUsed(t *testing.T) {
	c := newSharedCluster(t)
	c.join("public", 0, 4)
	c.serve(proxy, 1, 1, inPublic)
	c.cfg.Roles.Grants = nil
	c.failOver()
	c.run(90)
	require.Equal(t, []string{public}, c.subscribed)
	require.Equal(t, "public", c.hosts(proxy))
	require.Contains(t, c.core.Observe().Stranded[proxy].Cause, "add edge/prod/proxy=slave_public to mesos.roles")

	c.submit(RemoveJob{Job: proxy})
	c.run(60)
	require.Empty(t, c.subscribed)
}

func TestRoles_RefusedSubscriptionFallsBack(t *testing.T) {
	c := newSharedCluster(t)
	c.join("plain", 4, 0)
	c.join("public", 0, 4)
	c.cfg.Roles.Grants = append(c.cfg.Roles.Grants, placement.RoleGrant{Jobs: "*/*/*", Role: "db"})

	c.forbidden, c.attempts = []string{"db"}, nil
	c.failOver()
	require.Equal(t, []string{"db+slave_public", public}, c.attempts)
	require.Equal(t, RoleRefusal{[]string{"db"}, "Not authorized"}, c.core.Observe().RoleRefusal)

	c.forbidden, c.attempts = []string{"db", public}, nil
	c.failOver()
	require.Equal(t, []string{"db+slave_public", public, ""}, c.attempts)
	c.serve("shop/prod/web", 1, 1, "")
	c.serve(proxy, 1, 1, inPublic)
	require.Equal(t, "plain", c.hosts("shop/prod/web"))
	require.Contains(t, c.whyPending(proxy), "refused by Mesos")

	c.forbidden, c.attempts = nil, nil
	c.run(45)
	require.Empty(t, c.attempts, "the subscription stays")
	require.Zero(t, c.core.Observe().RoleRefusal)
	require.Equal(t, "public", c.hosts(proxy))
}

func TestRoles_PreemptionStaysWithinARole(t *testing.T) {
	c := newSharedCluster(t)
	c.cfg.PreemptAfter = 1000
	c.failOver()
	c.join("mixed", 2, 4)
	c.serve("edge/devel/proxy", 1, 3, inPublic)
	c.serve("shop/prod/base", 1, 1, "")
	c.serve("shop/prod/web", 1, 1.5, "")
	c.run(60)
	require.Equal(t, "mixed", c.hosts("edge/devel/proxy"), "its end would not help")

	c.serve(proxy, 1, 3, inPublic)
	c.run(60)
	require.Equal(t, "mixed", c.hosts(proxy))
	require.Empty(t, c.hosts("edge/devel/proxy"))
}

func TestNeighbors_NewLeaderListsThemBeforeItEndsADrain(t *testing.T) {
	c := newSharedCluster(t)
	c.join("shared", 4, 0).neighbors.Used.CPUs = 1000
	c.run(1)
	var reasons []string
	c.seen = func(r Ready) {
		for _, e := range r.Events {
			if e.Type == "agent.drained" {
				reasons = append(reasons, e.Reason)
			}
		}
	}
	c.intercept = func(Call) {} // no list arrives
	c.submit(HoldAgents{Hosts: []string{"shared"}, Drain: true})
	c.load()
	c.play(Elected{Scheduler: "s3", Incarnation: "efgh"})
	c.pass(1000)
	require.Empty(t, reasons)

	c.intercept = c.handle
	c.play(Connecting{})
	c.run(5)
	require.Len(t, reasons, 1)
	require.Contains(t, reasons[0], "other frameworks have tasks")
}

func TestNeighbors_RepeatedDrainListsThemAgain(t *testing.T) {
	c := newSharedCluster(t)
	shared := c.join("shared", 4, 0)
	c.run(1)
	var reasons []string
	c.seen = func(r Ready) {
		for _, e := range r.Events {
			if e.Type == "agent.drained" {
				reasons = append(reasons, e.Reason)
			}
		}
	}
	for _, cpus := range []int64{0, 1000} {
		shared.neighbors.Used.CPUs = cpus
		c.submit(HoldAgents{Hosts: []string{"shared"}, Drain: true})
		c.run(3)
	}
	require.Len(t, reasons, 2)
	require.Empty(t, reasons[0])
	require.Contains(t, reasons[1], "other frameworks have tasks")
}
