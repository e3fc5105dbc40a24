package core

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestBalancerSettings_AreSentUntilTheyAreConfirmed(t *testing.T) {
	agents := newStorageCluster(t, 1)
	c := withOtherSystems(agents.cluster)
	routedPath := ""
	respond := c.seen
	c.seen = func(r Ready) {
		respond(r)
		for _, u := range r.Upstreams {
			if !c.refuses {
				routedPath = u.Service.Path
			}
		}
	}
	problem := func() string { return c.core.jobByKey[frontend].upstreams.rec.Problem(0) }
	c.submit(c.service(frontend, 1, behindBalancer))
	agents.run(40)
	require.Equal(t, "/shop", routedPath)

	c.refuses = true
	c.submit(c.service(frontend, 1, strings.Replace(behindBalancer, "/shop", "/new", 1), `"update":{"retries":10}`))
	agents.run(20)
	problemDuringOutage := problem()

	c.refuses = false
	agents.run(90)
	require.Equal(t, "/new", routedPath)
	require.Contains(t, problemDuringOutage, "load balancer has not confirmed the last change")
	require.Empty(t, problem())
}

func TestBalancerSettings_FailAStopFirstDeployIfTheyAreRejected(t *testing.T) {
	for name, isDown := range map[string]bool{"rejected": false, "the API is down": true} {
		t.Run(name, func(t *testing.T) {
			const stopFirst = `"update":{"stop_first":true}`
			agents := newStorageCluster(t, 1)
			c := withOtherSystems(agents.cluster)
			c.submit(c.service(frontend, 1, behindBalancer, stopFirst))
			agents.run(40)
			serving := c.ready(frontend)[0].Id

			respond := c.seen
			c.seen = func(r Ready) {
				c.refuses = isDown || len(r.Upstreams) > 0 && r.Upstreams[0].Service.Path == "/taken"
				respond(r)
			}
			if isDown {
				c.fail("the load balancer is unavailable")
			}
			c.submit(c.service(frontend, 2, strings.Replace(behindBalancer, "/shop", "/taken", 1), stopFirst))
			agents.run(40)
			c.elapse(30)
			require.Equal(t, !isDown, c.latestOf(frontend).State == deployRolledBack)
			require.Equal(t, isDown, c.core.jobByKey[frontend].upstreams.rec.IsFailing())
			require.Equal(t, serving, c.ready(frontend)[0].Id)
		})
	}
}

// routedCluster has a load balancer that rejects every request for the path /taken, and notes what it has applied.
type routedCluster struct {
	*storageCluster
	isSilent  bool
	path      string
	upstreams map[string]bool // by group and address
}

func newRoutedCluster(t *testing.T) *routedCluster {
	c := &routedCluster{storageCluster: newStorageCluster(t, 1), upstreams: map[string]bool{}}
	c.seen = func(r Ready) {
		for _, u := range r.Upstreams {
			c.respond(u)
		}
	}
	return c
}

func (c *routedCluster) respond(u ChangeUpstreams) {
	if c.isSilent {
		return
	}
	if u.Service.Path == "/taken" {
		c.waiting = append(c.waiting, UpstreamsChanged{Job: u.Job, Request: u.Request, Message: "the path is taken"})
		return
	}
	c.path = u.Service.Path
	for _, removed := range u.Remove {
		delete(c.upstreams, removed.Group+removed.Address)
	}
	for _, added := range u.Add {
		c.upstreams[added.Group+added.Address] = true
	}
	c.waiting = append(c.waiting, UpstreamsChanged{Job: u.Job, Request: u.Request, Done: true})
}

func (c *routedCluster) deployFields(fields ...string) {
	c.submit(c.service(frontend, 1, fields...))
	c.run(40)
}

const withoutBalancer = `"ports":["http"]`

func balancedAt(path string) string { return strings.Replace(behindBalancer, "/shop", path, 1) }

func TestBalancerSettings_DecideTheOutcomeOfAChangeInPlace(t *testing.T) {
	const takenGroup = `"ports":["http"],"balancer":{"groups":["main"],"path":"/taken","upstream_group":"new"}`
	const tolerant = `,"update":{"failures":"100%"}`
	for name, tc := range map[string]struct {
		before, after string
		state         record.DeployState
		path          string
	}{
		"confirmed":            {behindBalancer, balancedAt("/new"), deploySucceeded, "/new"},
		"rejected":             {behindBalancer, balancedAt("/taken"), deployRolledBack, "/shop"},
		"added":                {withoutBalancer, behindBalancer, deploySucceeded, "/shop"},
		"added and rejected":   {withoutBalancer, balancedAt("/taken"), deployRolledBack, ""},
		"rejected in a group":  {behindBalancer, takenGroup, deployRolledBack, "/shop"},
		"rejections tolerated": {behindBalancer, takenGroup + tolerant, deployRolledBack, "/shop"},
		"without instances":    {behindBalancer, balancedAt("/taken") + `,"instances":0`, deploySucceeded, "/shop"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newRoutedCluster(t)
			c.deployFields(tc.before)
			c.deployFields(tc.after)
			d := c.latestOf(frontend)
			require.True(t, d.IsInPlace())
			require.Equal(t, tc.state, d.State, d.Reason)
			require.Equal(t, tc.path, c.path)
			if tc.state == deployRolledBack {
				require.Contains(t, d.Reason, "the path is taken")
			}
		})
	}
}

func TestBalancerSettings_AreAwaitedUntilTheDeadline(t *testing.T) {
	c := newRoutedCluster(t)
	c.deployFields(behindBalancer)
	c.isSilent = true
	c.deployFields(behindBalancer, `"owners":["ann"]`)
	require.Equal(t, deploySucceeded, c.latestOf(frontend).State, "the settings are the same")

	const deadline = `"update":{"deadline":"2m"}`
	c.deployFields(balancedAt("/new"), deadline)
	c.deployFields(balancedAt("/new"), deadline, `"owners":["bob"]`)
	c.failOver()
	c.run(10)
	require.Equal(t, deployInProgress, c.latestOf(frontend).State)
	require.Contains(t, c.jobRecord(frontend).Wait.Describe(), "load balancer has yet to confirm")
	c.run(150)
	require.Equal(t, deployRolledBack, c.latestOf(frontend).State)

	c.isSilent = false
	c.failOver()
	c.run(10)
	require.Equal(t, "/shop", c.path)
	require.Empty(t, c.jobRecord(frontend).Wait.Describe())
}

func TestBalancerSettings_ThatWereRejectedHoldUpNoRemoval(t *testing.T) {
	for name, leave := range map[string]func(*routedCluster) Op{
		"the balancer is dropped": func(c *routedCluster) Op { return c.service(frontend, 1, withoutBalancer) },
		"with new tasks":          func(c *routedCluster) Op { return c.service(frontend, 2, withoutBalancer) },
		"the job is removed":      func(*routedCluster) Op { return RemoveJob{Job: frontend} },
	} {
		t.Run(name, func(t *testing.T) {
			c := newRoutedCluster(t)
			c.deployFields(behindBalancer)
			c.deployFields(balancedAt("/taken"), `"update":{"on_failure":"stop"}`)
			c.run(400)
			require.GreaterOrEqual(t, int(c.core.jobByKey[frontend].upstreams.rec.Failures), maxBalancerAttempts)
			c.submit(leave(c))
			c.run(120)
			require.Empty(t, c.upstreams)
		})
	}
}
