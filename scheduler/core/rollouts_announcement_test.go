package core

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func announcedAt(path, wait string) string {
	return `"ports":["http"],"update":{"deadline":"2m"},"announce":{"serverset":"` + path + `","wait":` + wait + `}`
}

// movingService returns a cluster in which a service has been moving to another ServerSet for a while.
func movingService(t *testing.T, wait string) *routedCluster {
	c := newRoutedCluster(t)
	c.deployFields(announcedAt("/old", "false"))
	c.deployFields(announcedAt("/new", wait))
	require.True(t, c.latestOf(frontend).IsInPlace())
	return c
}

func (c *routedCluster) announceDeploy(number uint32) {
	c.waiting = append(c.waiting, Announced{Deploys: map[string]uint32{frontend: number, "web/prod/removed": 1}})
	c.run(10)
}

func TestAnnouncement_IsAwaitedByAChangeInPlace(t *testing.T) {
	c := movingService(t, "true")
	c.failOver()
	c.announceDeploy(1)
	require.Equal(t, deployInProgress, c.latestOf(frontend).State)
	require.Contains(t, c.jobRecord(frontend).StopWait, "ServerSet has yet to get")

	c.announceDeploy(2)
	require.Equal(t, deploySucceeded, c.latestOf(frontend).State)
	require.Empty(t, c.jobRecord(frontend).StopWait)

	c.submit(c.service(frontend, 1, announcedAt("/new", "true"), `"owners":["ann"]`))
	require.Equal(t, deploySucceeded, c.latestOf(frontend).State, "the settings are the same")
}

func TestAnnouncement_FailsAChangeInPlaceAtTheDeadline(t *testing.T) {
	c := movingService(t, "true")
	c.deployFields(announcedAt("/new", "true"), `"owners":["ann"]`)
	require.Equal(t, deployInProgress, c.latestOf(frontend).State, "it has inherited the move")

	c.run(150)
	d := c.latestOf(frontend)
	require.Equal(t, deployRolledBack, d.State)
	require.Contains(t, d.Reason, "not announced with the new settings within 2m")
	require.EqualValues(t, 1, c.jobRecord(frontend).Deploy)
}

func TestAnnouncement_IsNotAwaitedByDefault(t *testing.T) {
	require.Equal(t, deploySucceeded, movingService(t, "false").latestOf(frontend).State)
}

func TestAnnouncement_IsNoLongerAwaitedByATaskOnceTheJobStopsWaiting(t *testing.T) {
	for name, op := range map[string]func(*routedCluster) Op{
		"rolled back": func(*routedCluster) Op { return RollBack{Job: frontend} },
		"replaced":    func(c *routedCluster) Op { return c.service(frontend, 1, announcedAt("/new", "false")) },
	} {
		t.Run(name, func(t *testing.T) {
			c := movingService(t, "true")
			c.crash(c.ready(frontend)[0])
			require.Empty(t, c.ready(frontend))

			c.must(op(c))
			c.run(1)
			require.Len(t, c.ready(frontend), 1)
		})
	}
}

func TestAnnouncement_IsNoLongerAwaitedByATaskAfterAChangeInPlace(t *testing.T) {
	c := movingService(t, "true")
	c.announceDeploy(2)
	c.crash(c.ready(frontend)[0])
	require.Empty(t, c.ready(frontend))

	c.must(c.service(frontend, 1, announcedAt("/new", "false")))
	c.run(1)
	require.Len(t, c.ready(frontend), 1)
}

// Tasks of the stable version are then announced with the stable settings, so nothing would report them.
func TestAnnouncement_OfAMoveIsNotAwaitedOnceNewTasksSupersedeIt(t *testing.T) {
	const two = `"instances":2`
	const canary = `"ports":["http"],"update":{"strategy":"canary","steps":[{"instances":1,"manual":true}]}`
	for name, crashesFirst := range map[string]bool{"crash before": true, "crash after": false} {
		t.Run(name, func(t *testing.T) {
			c := newRoutedCluster(t)
			c.deployFields(two, announcedAt("/old", "false"))
			c.deployFields(two, announcedAt("/new", "true"))
			if crashesFirst {
				c.crash(c.ready(frontend)[1])
			}
			c.must(c.service(frontend, 0.5, two, canary))
			c.run(20)
			if !crashesFirst {
				c.crash(c.ready(frontend)[1])
			}
			require.Equal(t, deployInProgress, c.latestOf(frontend).State)
			require.Len(t, c.ready(frontend), 2)
		})
	}
}
