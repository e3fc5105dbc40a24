package serverset_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/discovery/serverset"
	"github.com/perigee-sched/perigee/scheduler/discovery/serverset/reader"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const web = "web/prod/hello"

// options returns options that announce below the test's own path.
func options(t testing.TB) (serverset.Options, *reader.Reader, string) {
	t.Helper()
	s := server.Server(t)
	chroot := server.Chroot(t)
	return serverset.Options{ZooKeeper: "zk://" + s.Address + chroot, Path: "/{team}/{stage}/{name}"}, connect(t,
		s.Address), chroot
}

// Ready instances are announced in the format of Aurora's announcer, for as long as they are ready.
func TestAnnounce(t *testing.T) {
	t.Parallel()
	o, r, chroot := options(t)
	c := newCluster(t)
	first := c.deploy(web, nil, false)
	before := c.start(web, first, 0)
	l := c.lead(1, o)
	set := chroot + "/" + web
	awaitMembers(t, r, set, before...)
	after := c.start(web, first, 1, 2)
	awaitMembers(t, r, set, append(before, after...)...)
	members, _, err := r.Members(set)
	require.NoError(t, err)
	require.Equal(t, int32(1), *members[1].Shard)
	admin := members[1].Additional["admin"]
	require.Equal(t, int32(32000), admin.Port)
	require.Equal(t, members[1].Service, members[1].Additional["http"])
	require.Equal(t, members[1].Service, members[1].Additional["aurora"], "the name that Aurora has for the first port")
	targets, err := r.Targets(chroot)
	require.NoError(t, err)
	require.ElementsMatch(t, append(before, after...), targets, "Prometheus takes nothing else for a member")
	require.Equal(t, serverset.Gauges{Announced: 3}, l.announcer.Gauges())

	// The path and port may change without a restart of tasks.
	c.deploy(web, &api.Announce{ServerSet: "/elsewhere", Port: "admin"}, true)
	awaitGone(t, r, set)
	require.NoError(t, r.Await(chroot+"/elsewhere", timeout, func(m []reader.Member) bool {
		return len(m) == 3 && m[1].Service == admin
	}))

	c.stop(web, 0)
	awaitMembers(t, r, chroot+"/elsewhere")
	_, _, err = r.Members(chroot + "/elsewhere")
	require.NoError(t, err, "a ServerSet without members stays, since readers wait there")
	c.remove(web)
	awaitGone(t, r, chroot+"/elsewhere")
	awaitGone(t, r, chroot)
}

// If a deploy waits for announcements, an instance becomes ready only once it is announced. Instances of
// other jobs are announced once they are ready.
func TestWait(t *testing.T) {
	t.Parallel()
	o, r, chroot := options(t)
	c := newCluster(t)
	n := c.deploy(web, &api.Announce{ServerSet: "/" + web}, false)
	c.start(web, n, 0)
	c.change(func() {
		t := c.task(web, n, 1)
		t.Ready, t.Proven = false, true
		c.tasks[web] = append(c.tasks[web], t)
	}, web)
	l := c.lead(1, o)
	awaitMembers(t, r, chroot+"/"+web, readyAddresses(c, web)...)
	ready := func() bool {
		all, _ := c.Reachable(c.Job(web))
		return all[1].Ready
	}
	require.Eventually(t, ready, timeout, time.Millisecond)
	members, _, err := r.Members(chroot + "/" + web)
	require.NoError(t, err)
	l.awaitIdle()
	now, _, err := r.Members(chroot + "/" + web)
	require.NoError(t, err)
	require.Equal(t, members, now, "it is the same member once it is ready")

	// The task may have to become ready again.
	c.change(func() {
		second := c.tasks[web][1].Copy()
		second.Ready, second.Proven = false, true
		c.tasks[web] = []*record.Task{c.tasks[web][0], second}
	}, web)
	require.Eventually(t, ready, timeout, time.Millisecond)
}

// A task that has started during a change in place stays when that is rolled back, and has to move with the others.
func TestRolledBackMove(t *testing.T) {
	t.Parallel()
	o, r, chroot := options(t)
	c := newCluster(t)
	first := c.deploy(web, nil, false)
	at := c.start(web, first, 0)
	c.lead(1, o)
	at = append(at, c.start(web, c.deploy(web, &api.Announce{ServerSet: "/moved"}, true), 1)...)
	awaitMembers(t, r, chroot+"/moved", at...)

	c.edit(web, func(job *record.Job) {
		job.Deploy = first
		job.Stable = first
	})
	awaitMembers(t, r, chroot+"/"+web, at...)
	awaitGone(t, r, chroot+"/moved")
}

func TestMoveThatWaits_KeepsTheOldSetUntilTheNewOneIsWritten(t *testing.T) {
	t.Parallel()
	o, r, chroot := options(t)
	c := newCluster(t)
	const otherTeams = "data/prod/other"
	c.deploy(otherTeams, &api.Announce{ServerSet: "/taken"}, false)
	at := c.start(web, c.deploy(web, nil, false), 0)
	c.lead(1, o)
	awaitMembers(t, r, chroot+"/"+web, at...)

	for _, unusable := range []string{"/taken", "zk://zk.invalid/zookeeper/reserved"} {
		c.deploy(web, &api.Announce{ServerSet: unusable}, true)
		at = append(at, c.start(web, 1, uint32(len(at)))...)
		awaitMembers(t, r, chroot+"/"+web, at...)
		require.EqualValues(t, 1, c.Job(web).Stable, "%s was reported as announced", unusable)
	}

	moved := c.deploy(web, &api.Announce{ServerSet: "/moved"}, true)
	awaitGone(t, r, chroot+"/"+web)
	members, _, err := r.Members(chroot + "/moved")
	require.NoError(t, err)
	require.Len(t, members, len(at))
	require.Equal(t, moved, c.Job(web).Stable)

	otherPort := c.deploy(web, &api.Announce{ServerSet: "/moved", Port: "http"}, true)
	require.Eventually(t, func() bool { return c.Job(web).Stable == otherPort }, timeout, time.Millisecond,
		"a change that needs no write is reported too")
}

func TestMoveBelowTheOldPath(t *testing.T) {
	t.Parallel()
	o, r, chroot := options(t)
	c := newCluster(t)
	at := c.start(web, c.deploy(web, &api.Announce{ServerSet: "/shop"}, false), 0)
	c.lead(1, o)
	awaitMembers(t, r, chroot+"/shop", at...)

	c.deploy(web, &api.Announce{ServerSet: "/shop/http"}, true)
	awaitMembers(t, r, chroot+"/shop/http", at...)
}

func TestMoveThatWaits_ReplacesInstancesInTheOldSet(t *testing.T) {
	t.Parallel()
	o, r, chroot := options(t)
	c := newCluster(t)
	c.deploy("data/prod/other", &api.Announce{ServerSet: "/taken"}, false)
	c.start(web, c.deploy(web, nil, false), 0)
	c.lead(1, o)
	move := c.deploy(web, &api.Announce{ServerSet: "/taken"}, true)

	c.change(func() {
		replacement := c.task(web, move, 0)
		replacement.Ready, replacement.Proven = false, true
		c.tasks[web] = []*record.Task{replacement}
	}, web)

	require.Eventually(t, func() bool {
		all, _ := c.Reachable(c.Job(web))
		return all[0].Ready
	}, timeout, time.Millisecond)
	awaitMembers(t, r, chroot+"/"+web, readyAddresses(c, web)...)
	require.NotEqual(t, move, c.Job(web).Stable, "the move still waits")
}
