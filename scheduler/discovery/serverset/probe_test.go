package serverset_test

import (
	"testing"

	"github.com/go-zookeeper/zk"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/discovery/serverset"
)

func TestProbe(t *testing.T) {
	t.Parallel()
	o, r, chroot := options(t)
	proxy, set := newProxy(t), chroot+"/own"
	c := newCluster(t)
	below := c.deploy(web, &api.Announce{ServerSet: "zk://" + proxy.Address + set + "/not/yet"}, false)
	current := c.deploy(web, &api.Announce{ServerSet: "zk://" + proxy.Address + set}, false)
	at := c.start(web, current, 0)
	l := c.lead(1, o)
	awaitMembers(t, r, set, at...)
	other := newOtherClient(t)
	_, before, err := other.Children(set)
	require.NoError(t, err)

	require.NoError(t, l.announcer.Probe(t.Context(), web, current))
	require.NoError(t, l.announcer.Probe(t.Context(), web, below))
	_, after, err := other.Children(set)
	require.NoError(t, err)
	require.Equal(t, before, after, "clients notice nothing")

	_, err = other.SetACL(set, zk.WorldACL(zk.PermRead|zk.PermAdmin), -1)
	require.NoError(t, err)
	for _, deploy := range []uint32{current, below} {
		err := l.announcer.Probe(t.Context(), web, deploy)
		require.ErrorContains(t, err, "cannot be written")
		require.NotErrorIs(t, err, serverset.ErrUnavailable)
	}

	proxy.Cut(true)
	require.ErrorIs(t, l.announcer.Probe(t.Context(), web, current), serverset.ErrUnavailable)
}
