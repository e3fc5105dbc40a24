package serverset_test

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/discovery/serverset"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Announced members outlive their leader, and the next one applies changes from the time without a
// leader.
func TestChangeOfLeader(t *testing.T) {
	t.Parallel()
	o, r, chroot := options(t)
	c := newCluster(t)
	const renamed, moved, plain = "web/prod/hi", "web/prod/moved", "web/prod/plain"
	for _, job := range []string{web, moved, plain} {
		c.start(job, c.deploy(job, nil, false), 0, 1)
	}
	l := c.lead(1, o)
	for _, job := range []string{web, moved, plain} {
		awaitMembers(t, r, chroot+"/"+job, readyAddresses(c, job)...)
	}
	prev, _, err := r.Members(chroot + "/" + plain)
	require.NoError(t, err)
	l.depose()
	l.end()
	awaitMembers(t, r, chroot+"/"+plain, readyAddresses(c, plain)...)

	c.remove(web)
	c.start(renamed, c.deploy(renamed, nil, false), 0)
	c.deploy(moved, &api.Announce{ServerSet: "/new/place"}, true)
	c.start(plain, 1, 2)
	c.lead(2, o)
	awaitMembers(t, r, chroot+"/"+renamed, readyAddresses(c, renamed)...)
	awaitMembers(t, r, chroot+"/new/place", readyAddresses(c, moved)...)
	awaitMembers(t, r, chroot+"/"+plain, readyAddresses(c, plain)...)
	awaitGone(t, r, chroot+"/"+web)
	awaitGone(t, r, chroot+"/"+moved)
	current, _, err := r.Members(chroot + "/" + plain)
	require.NoError(t, err)
	require.Equal(t, prev, current[:2], "those that stayed are as they were")
}

// A leader that hangs and does not notice its successor can no longer change anything.
func TestDeposedLeader(t *testing.T) {
	t.Parallel()
	o, r, chroot := options(t)
	stale := newCluster(t)
	stale.start(web, stale.deploy(web, nil, false), 0)
	old := stale.lead(1, o)
	awaitMembers(t, r, chroot+"/"+web, readyAddresses(stale, web)...)

	c := newCluster(t)
	c.whole = stale.whole
	c.number = 100
	c.start(web, c.deploy(web, nil, false), 0, 1)
	next := c.lead(2, o)
	awaitMembers(t, r, chroot+"/"+web, readyAddresses(c, web)...)

	stale.start(web, 1, 1, 2)
	stale.start("web/prod/other", stale.deploy("web/prod/other", nil, false), 0)
	old.awaitLog("another scheduler announces instances now")
	awaitMembers(t, r, chroot+"/"+web, readyAddresses(c, web)...)
	awaitGone(t, r, chroot+"/web/prod/other")

	c.start(web, 1, 2)
	awaitMembers(t, r, chroot+"/"+web, readyAddresses(c, web)...)
	old.end()
	require.NotContains(t, next.log.String(), "another scheduler")

	second := stale.lead(1, o)
	second.awaitLog("another scheduler announces instances now")
	awaitMembers(t, r, chroot+"/"+web, readyAddresses(c, web)...)
}

// A leader creates a registry only with a valid lease, so it has to try again after a lapse.
func TestLapsedLease(t *testing.T) {
	t.Parallel()
	o, r, chroot := options(t)
	c := newCluster(t)
	l := c.lead(1, serverset.Options{})
	var isRenewed atomic.Bool
	l.deposed = func() bool { return !isRenewed.Swap(true) }
	at := c.start(web, c.deploy(web, &api.Announce{ServerSet: o.ZooKeeper + "/own"}, false), 0)
	awaitMembers(t, r, chroot+"/own", at...)
}

// A cluster restored from a backup keeps its members, although its epochs start again.
func TestRestored(t *testing.T) {
	t.Parallel()
	o, r, chroot := options(t)
	c := newCluster(t)
	c.start(web, c.deploy(web, nil, false), 0, 1)
	l := c.lead(7, o)
	awaitMembers(t, r, chroot+"/"+web, readyAddresses(c, web)...)
	l.end()
	before := c.whole
	c.whole = proto.CloneOf(before)
	c.whole.Incarnation, c.whole.Restores = "next", []*record.Restored{{Incarnation: before.Incarnation, At: c.clock}}
	c.stop(web, 0)
	c.start(web, 1, 5)
	c.lead(1, o)
	awaitMembers(t, r, chroot+"/"+web, readyAddresses(c, web)...)
	old := newCluster(t)
	old.whole = before
	old.lead(8, o).awaitLog("another scheduler announces instances now")
	awaitMembers(t, r, chroot+"/"+web, readyAddresses(c, web)...)
}
