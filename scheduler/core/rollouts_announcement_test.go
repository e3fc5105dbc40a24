package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/preflight"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	shortDeadline = `"update":{"deadline":"2m"}`
	bothSets      = `"update":{"strategy":"blue-green","deadline":"2m"}`
)

func announcedAt(path string) string {
	return `"ports":["http"],"announce":{"serverset":"` + path + `"}`
}

// announcedCluster has an announcer, which can write all ServerSets but one.
type announcedCluster struct {
	*routedCluster
	unwritable string
}

func newAnnouncedCluster(t *testing.T, fields ...string) *announcedCluster {
	c := &announcedCluster{routedCluster: newRoutedCluster(t)}
	c.submit(c.service(frontend, 1, append(fields, announcedAt("/old"))...))
	c.announce(20)
	require.Equal(t, deploySucceeded, c.latestOf(frontend).State)
	return c
}

// announce lets seconds pass, and reports what is written in each.
func (c *announcedCluster) announce(seconds int) {
	isWritable := func(s *api.Spec) bool { return s.Announce == nil || s.Announce.ServerSet != c.unwritable }
	for range seconds {
		j, written := c.core.jobByKey[frontend], Announced{Deploys: map[string]uint32{"web/prod/removed": 1}}
		for _, s := range j.slots {
			for _, t := range s.live {
				if t.rec.Proven && isWritable(routingOf(t)) {
					written.Tasks = append(written.Tasks, t.rec.Id)
				}
			}
		}
		if isWritable(j.target().class.spec) {
			written.Deploys[frontend] = j.rec.Deploy
		}
		c.waiting = append(c.waiting, written)
		c.run(1)
	}
}

func (c *cluster) isUntouched(tasks []*record.Task) bool {
	for _, t := range tasks {
		if c.core.taskByID[t.Id].stopping() {
			return false
		}
	}
	return true
}

func TestAnnouncement_KeepsTheOldTasksOfAFailingDeploy(t *testing.T) {
	for name, tc := range map[string]struct {
		cpus         float64
		update, path string
	}{
		"rolling":         {2, shortDeadline, "/old"},
		"blue-green":      {2, bothSets, "/old"},
		"rolling move":    {2, shortDeadline, "/new"},
		"blue-green move": {2, bothSets, "/new"},
		"move in place":   {1, shortDeadline, "/new"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newAnnouncedCluster(t, `"instances":3`, tc.update)
			old := c.ready(frontend)
			c.unwritable = tc.path
			c.submit(c.service(frontend, tc.cpus, `"instances":3`, tc.update, announcedAt(tc.path)))
			c.announce(30)
			c.failOver()
			c.announce(30)
			require.Equal(t, deployInProgress, c.latestOf(frontend).State)

			c.announce(150)
			d := c.latestOf(frontend)
			require.Equal(t, deployRolledBack, d.State)
			require.Contains(t, d.Failure.Diagnosis.Cause, "could not be announced")
			require.True(t, c.isUntouched(old))
			require.Zero(t, c.jobRecord(frontend).Switching)
		})
	}
}

func TestAnnouncement_LetsADeployGoOnOnceItIsWritten(t *testing.T) {
	for name, cpus := range map[string]float64{"blue-green": 2, "in place": 1} {
		t.Run(name, func(t *testing.T) {
			c := newAnnouncedCluster(t, bothSets)
			c.unwritable = "/new"
			c.submit(c.service(frontend, cpus, bothSets, announcedAt("/new")))
			c.announce(30)
			require.Contains(t, c.jobRecord(frontend).Wait.Describe(), "ServerSet has yet to be written")

			c.unwritable = ""
			c.announce(2)
			require.Equal(t, deploySucceeded, c.latestOf(frontend).State)
			require.Empty(t, c.jobRecord(frontend).Wait.Describe())
		})
	}
}

func TestAnnouncement_KeepsTheNewSetUntilARollbackIsWritten(t *testing.T) {
	c := newAnnouncedCluster(t, bothSets)
	c.submit(c.service(frontend, 2, bothSets, announcedAt("/old")))
	c.announce(30)
	listed := c.ready(frontend)
	require.EqualValues(t, 2, listed[0].Deploy)

	c.unwritable = "/old"
	c.submit(RollBack{Job: frontend})
	c.announce(200)
	require.Equal(t, deployRollingBack, c.latestOf(frontend).State)
	require.True(t, c.isUntouched(listed))

	c.unwritable = ""
	c.announce(2)
	require.Equal(t, deployRolledBack, c.latestOf(frontend).State)
	require.False(t, c.isUntouched(listed))
}

func TestAnnouncement_IsAwaitedIfTheSchedulerAnnouncesAllServices(t *testing.T) {
	c := &announcedCluster{routedCluster: newRoutedCluster(t)}
	c.core.cfg.AnnouncesAll = true
	c.deployFields(withoutBalancer)
	require.Empty(t, c.ready(frontend))

	c.announce(1)
	require.Len(t, c.ready(frontend), 1)
}

func TestAnnouncement_IsInheritedByALaterChangeInPlace(t *testing.T) {
	c := newAnnouncedCluster(t, shortDeadline)
	c.deployFields(shortDeadline, announcedAt("/new"))
	c.deployFields(shortDeadline, announcedAt("/new"), `"owners":["ann"]`)
	require.Equal(t, deployInProgress, c.latestOf(frontend).State)

	c.announce(1)
	c.submit(c.service(frontend, 1, shortDeadline, announcedAt("/new"), `"owners":["bob"]`))
	require.Equal(t, deploySucceeded, c.latestOf(frontend).State, "the settings are the same")
}

func TestAnnouncement_IsNoLongerAwaitedOnceTheJobHasNoServerSet(t *testing.T) {
	c := newAnnouncedCluster(t)
	c.crash(c.ready(frontend)[0])
	require.Empty(t, c.ready(frontend))

	c.must(c.service(frontend, 1, withoutBalancer))
	c.run(1)
	require.Len(t, c.ready(frontend), 1)
}

func TestAnnouncement_IsCheckedBeforeATaskStopsFirst(t *testing.T) {
	const stopFirst = `"update":{"stop_first":true}`
	c := newAnnouncedCluster(t, stopFirst)
	systems, old := withOtherSystems(c.cluster), c.ready(frontend)
	systems.fail("ZooKeeper is unavailable")
	c.submit(c.service(frontend, 2, stopFirst, announcedAt("/old")))
	c.announce(30)
	require.True(t, c.isUntouched(old))
	require.Contains(t, c.jobRecord(frontend).Dependency.Describe(), "ZooKeeper is unavailable")

	systems.result.Failures = nil
	c.announce(30)
	require.Equal(t, deploySucceeded, c.latestOf(frontend).State)
}

func TestSwitchBack_SharedTrafficWaitsForTheServerSet(t *testing.T) {
	const three = `"instances":3,"availability":{"min":3}`
	c := newAnnouncedCluster(t, bothSets, three)
	c.submit(c.service(frontend, 2, bothSets, three, announcedAt("/old")))
	c.announce(30)
	listed := c.ready(frontend)
	c.unwritable = "/old"
	c.submit(KillTask{Task: c.core.jobByKey[frontend].slot(0).onVersion(1).rec.Id})
	c.submit(RollBack{Job: frontend})
	c.announce(200)
	require.True(t, c.isUntouched(listed))
	c.unwritable = ""
	c.announce(30)
	require.Equal(t, deployRolledBack, c.latestOf(frontend).State)
}

func TestSwitchBack_IsNotReplacedWhileTheServerSetListsTheNewSet(t *testing.T) {
	c := newAnnouncedCluster(t, bothSets)
	c.submit(c.service(frontend, 2, bothSets, announcedAt("/old")))
	c.announce(30)
	listed := c.ready(frontend)
	c.unwritable = "/old"
	c.submit(RollBack{Job: frontend})
	c.announce(30)
	next := c.service(frontend, 3, bothSets, announcedAt("/old"))
	require.Contains(t, c.try(next), "its ServerSet still lists its tasks")
	c.announce(30)
	require.True(t, c.isUntouched(listed))
	c.unwritable = ""
	c.announce(60)
	require.Equal(t, deployRolledBack, c.latestOf(frontend).State)
	require.Len(t, c.core.jobByKey[frontend].slot(0).live, 1)
	require.Equal(t, 1, c.countServing())
}

func TestSwitchBack_ToFewerInstancesKeepsAllThatAreListed(t *testing.T) {
	c := newAnnouncedCluster(t, bothSets)
	c.submit(c.service(frontend, 2, bothSets, `"instances":5`, announcedAt("/old")))
	c.announce(30)
	listed := c.ready(frontend)
	c.unwritable = "/old"
	c.submit(RollBack{Job: frontend})
	c.announce(30)
	require.True(t, c.isUntouched(listed))
	c.unwritable = ""
	c.announce(60)
	require.Equal(t, deployRolledBack, c.latestOf(frontend).State)
	require.Len(t, c.core.jobByKey[frontend].slot(0).live, 1)
	require.Equal(t, 1, c.countServing())
}

func TestRollback_WaitsForAServerSetThatHasSwitchedAheadOfTheBalancer(t *testing.T) {
	// The ServerSet has switched; the load balancer has not answered. Then ZooKeeper fails, and the deploy is undone.
	const lb = `"balancer":{"groups":["main"],"path":"/shop"}`
	c := newAnnouncedCluster(t, bothSets, lb)
	respond := c.seen
	var unanswered []ChangeUpstreams
	c.seen = func(r Ready) { unanswered = append(unanswered, r.Upstreams...) }
	c.submit(c.service(frontend, 2, bothSets, lb, announcedAt("/old")))
	c.announce(20)
	j := c.core.jobByKey[frontend]
	require.True(t, j.rollout.rec.Announced)
	listed := []*record.Task{j.slot(0).onVersion(2).rec}
	c.unwritable = "/old"
	c.submit(RollBack{Job: frontend})
	c.seen = respond
	c.respond(unanswered[0])
	c.announce(5)
	require.True(t, c.isUntouched(listed))
	c.unwritable = ""
	c.announce(60)
	require.Equal(t, deployRolledBack, c.latestOf(frontend).State)
	require.Len(t, c.core.jobByKey[frontend].slot(0).live, 1)
	require.Equal(t, 1, c.countServing())
}

func TestStopFirst_KeepsATaskThatFlapsWhileZooKeeperIsDown(t *testing.T) {
	const sf = `"update":{"stop_first":true}`
	c := &announcedCluster{routedCluster: newRoutedCluster(t)}
	c.submit(c.put("service", frontend, 1, readyCheck, sf, announcedAt("/old")))
	c.announce(5)
	c.reportReady(1, true)
	c.announce(5)
	old := c.ready(frontend)
	require.Len(t, old, 1)
	c.unwritable = "/old"
	c.reportReady(1, false)
	c.reportReady(1, true)
	c.announce(120)
	c.cfg.Preflights, c.core.cfg.Preflights = true, true
	c.seen = func(r Ready) {
		for _, p := range r.Preflights {
			c.waiting = append(c.waiting, Request{Op: ReportPreflight{Preflight: p, Failures: []preflight.Failure{{Problem: "ZooKeeper is unavailable"}}}})
		}
	}
	c.submit(c.put("service", frontend, 2, readyCheck, sf, announcedAt("/old")))
	c.announce(30)
	require.True(t, c.isUntouched(old))
}

func TestSwitch_KeepsAListedTaskThatIsRestarted(t *testing.T) {
	for _, direction := range []string{"forward", "back"} {
		t.Run(direction, func(t *testing.T) {
			c := newAnnouncedCluster(t, bothSets)
			if direction == "forward" {
				c.unwritable = "/old"
			}
			listed := c.ready(frontend)
			c.submit(c.service(frontend, 2, bothSets, announcedAt("/old")))
			c.announce(20)
			if direction == "back" {
				listed, c.unwritable = c.ready(frontend), "/old"
				c.submit(RollBack{Job: frontend})
			}
			c.submit(HoldAgents{Hosts: []string{listed[0].Host}, Drain: true})
			c.announce(30)
			require.True(t, c.isUntouched(listed))
			c.unwritable = ""
			c.announce(90)
			require.True(t, c.latestOf(frontend).State.Terminal())
			require.False(t, c.isUntouched(listed))
			require.Equal(t, 1, c.countServing())
		})
	}
}
